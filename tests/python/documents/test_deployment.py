"""The examples of docs/operations/deployment.md do what the page says."""

from __future__ import annotations

import argparse
import inspect
import re
import shlex
import subprocess
import sys
from pathlib import Path

import alkstore
from alkstore.runner.options import add_options, read_options
from tests.python.documents.guides import (
    read,
)
from tests.python.documents.test_readme import (
    blocks,
)
from tests.python.helpers.waiting import until

PAGE = read("operations/deployment", "sh", "python", "ini", "yaml")
[WORKER] = blocks(PAGE, "python")


def test_the_worker_runs_jobs_and_exits_cleanly_on_sigterm(tmp_path: Path) -> None:
    (tmp_path / "app").mkdir()
    (tmp_path / "app" / "worker.py").write_text(WORKER)
    with alkstore.open(tmp_path / "app.db") as store:
        emails = store.queue("emails")
        job_id = emails.enqueue({"to": 7})
        with subprocess.Popen([sys.executable, "-m", "app.worker"], cwd=tmp_path) as process:
            try:
                until(lambda: emails.get_job(job_id) is None)
            finally:
                process.terminate()
    assert process.returncode == 0


def test_the_worker_commands_have_valid_options() -> None:
    parser = argparse.ArgumentParser()
    add_options(parser)
    commands = re.findall(r"alkstore worker shop:app (.*)", re.sub(r'[",\]]', "", PAGE))
    options = [read_options(vars(parser.parse_args(shlex.split(each)))) for each in commands]
    assert [each.processes for each in options] == [None, 4, 4]
    assert {each.drain_s for each in options} == {25}


def test_the_grace_periods_are_longer_than_the_drain() -> None:
    drain_s = inspect.signature(alkstore.Worker).parameters["drain_s"].default
    assert f"drain_s={drain_s:g}," in WORKER
    for block in blocks(PAGE, "ini") + blocks(PAGE, "yaml"):
        (seconds,) = re.findall(r"(?:StopSec=|GracePeriodSeconds: )(\d+)", block)
        assert int(seconds) >= drain_s + 10
