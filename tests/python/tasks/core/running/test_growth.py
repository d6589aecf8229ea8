"""A worker holds no more threads, descriptors, sessions or objects after 4N jobs than after N."""

import json
import os
import subprocess
import sys
from collections import Counter
from itertools import pairwise
from pathlib import Path

import pytest

from tests.harness.pythons import ROOT

pytestmark = pytest.mark.slow

CONCURRENCY = 4
POOL_SIZE = 10  # the default, which Django's worker also uses
ROUNDS = 20  # N jobs are this many of each ending, so a leak in only one ending adds 60 items
# Pools grow on demand, so load decides whether they reach their size before or after N jobs.
SPARE = CONCURRENCY + POOL_SIZE
DESCRIPTORS_EACH = 3  # of a SQLite connection or an event loop
OBJECTS_EACH = 20  # of one type, for each descriptor that a pool has added

KINDS = ["plain", "threads", "coroutines", "django", "processes"]


@pytest.fixture
def run_worker(tmp_path, monkeypatch):
    """A function that returns a worker's reports after N, 2N, 3N and 4N jobs."""
    monkeypatch.setenv("PYTHONPATH", os.pathsep.join([str(ROOT / "python"), str(ROOT)]))
    project = Path(__file__).with_name("growth_project.py")

    def run(target, kind):
        command = [
            sys.executable,
            project,
            target,
            kind,
            *map(str, (CONCURRENCY, POOL_SIZE, ROUNDS)),
        ]
        output = subprocess.check_output(command, cwd=tmp_path, timeout=540)
        reports = [json.loads(line) for line in output.splitlines()]
        # Two endings leave a dead job, and so does a timeout.
        dead = ROUNDS * (3 if kind in ("coroutines", "django-async") else 2)
        assert [report["dead"] for report in reports] == [dead, 2 * dead, 3 * dead, 4 * dead]
        return reports

    return run


def growth(reports):
    """Return each count that has grown by more than the pools explain, with its four values."""
    found = exceeding(reports, sessions=SPARE)
    for process in reports[0].keys() & {"worker", "child"}:
        samples = [report[process] for report in reports]
        assert len({sample["pid"] for sample in samples}) == 1, f"the {process} was replaced"
        counts = exceeding(samples, threads=SPARE, descriptors=DESCRIPTORS_EACH * SPARE)
        for name, values in (counts | leaked_objects(samples)).items():
            found[f"{name} in the {process}"] = values
    return found


def exceeding(samples, **limits):
    return {
        name: [sample[name] for sample in samples]
        for name, limit in limits.items()
        if samples[-1][name] - samples[0][name] > limit
    }


def leaked_objects(samples):
    """A leak adds objects with every N jobs, unlike a cache that fills or a call in progress."""
    opened = max(0, samples[-1]["descriptors"] - samples[0]["descriptors"])
    objects = [Counter(sample["objects"]) for sample in samples]
    return {
        f"{name} objects": [each[name] for each in objects]
        for name, gained in (objects[-1] - objects[0]).items()
        if gained > 2 * ROUNDS + OBJECTS_EACH * opened
        and all(after[name] - before[name] > ROUNDS / 2 for before, after in pairwise(objects))
    }


@pytest.mark.parametrize(
    "engine", [pytest.param("sqlite", marks=pytest.mark.matrix), "postgres"], indirect=True
)
def test_async_django_tasks_reuse_threads_and_connections(run_worker, installed_target):
    reports = run_worker(installed_target, "django-async")
    found = growth(reports)
    if reports[-1]["task_threads"] > CONCURRENCY:
        found["threads that ran tasks"] = [report["task_threads"] for report in reports]
    assert not found, f"after N, 2N, 3N and 4N jobs: {found}"


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.sampled
def test_worker_does_not_grow(run_worker, installed_target, kind):
    found = growth(run_worker(installed_target, kind))
    assert not found, f"after N, 2N, 3N and 4N jobs: {found}"
