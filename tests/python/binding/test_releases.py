"""Compatibility between this release and the packages and schemas of earlier releases."""

from __future__ import annotations

import inspect
import os
import subprocess
import sys
from pathlib import Path

import pytest

import alkstore
from tests.harness.releases import ROOT, releases, unpacked
from tests.python.helpers.releases import SAMPLED_RELEASES
from tests.torture.upgrade import Outcome, upgrade

PUBLIC_CALLS = ROOT / "tests/releases/public_calls.py"
OBEYS_LIMIT = ROOT / "tests/releases/obeys_limit.py"
# 0.1.0 opens no schema but its own.
COMPATIBLE = [version for version in releases() if version != "0.1.0"]


ENGINES = pytest.mark.parametrize("engine", ["sqlite", "postgres"])


@pytest.fixture
def empty(engine: str, request: pytest.FixtureRequest) -> str:
    """A database without alkstore."""
    return str(request.getfixturevalue("sqlite_path" if engine == "sqlite" else "empty_pg_url"))


def run(package: Path, *arguments: str | Path) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        [sys.executable, *arguments],
        env={**os.environ, "PYTHONPATH": str(package)},
        capture_output=True,
        text=True,
    )


@ENGINES
@pytest.mark.parametrize("version", [*COMPATIBLE, alkstore.__version__])
def test_it_makes_every_call(empty: str, version: str) -> None:
    alkstore.install(empty)
    package = ROOT / "python" if version == alkstore.__version__ else unpacked(version)
    installs = run(package, "-m", "alkstore", "install", empty)
    assert installs.stdout.startswith(f"alkstore {alkstore.__version__} is already installed")
    told = run(package, PUBLIC_CALLS, empty)
    assert (told.returncode, told.stderr, told.stdout) == (0, "", f"{version}\n")


@pytest.mark.parametrize("release", releases())
def test_this_package_makes_every_call_on_an_earlier_schema_or_none(
    empty_pg_url: str, release: str
) -> None:
    installs = run(unpacked(release), "-m", "alkstore", "install", empty_pg_url)
    assert installs.returncode == 0
    try:
        alkstore.open(empty_pg_url).close()
    except alkstore.VersionMismatch:
        return
    assert run(ROOT / "python", PUBLIC_CALLS, empty_pg_url).stdout == f"{alkstore.__version__}\n"


@ENGINES
@pytest.mark.parametrize("release", SAMPLED_RELEASES)
def test_its_processes_work_on_through_an_upgrade(empty: str, release: str) -> None:
    outcome, _ = upgrade(empty, release, jobs=100, processes=3)
    kept = 100 + 20 + 4  # live jobs, dead ones, schedules and locks
    assert outcome == Outcome(kept, outcome.acked, changed=0, lost=0, twice=0, refused=0, errors=[])
    assert outcome.acked >= 6  # by three processes of either release


@ENGINES
@pytest.mark.parametrize("release", ["0.4.1", "0.7.0"])
def test_an_open_store_obeys_a_limit_after_the_upgrade(empty: str, release: str) -> None:
    assert run(unpacked(release), "-m", "alkstore", "install", empty).returncode == 0
    with subprocess.Popen(
        [sys.executable, OBEYS_LIMIT, empty],
        env={**os.environ, "PYTHONPATH": str(unpacked(release))},
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
    ) as old:
        assert old.stdout is not None
        assert old.stdout.readline() == f"{release} holds 2 claims\n"
        assert alkstore.install(empty)
        with alkstore.open(empty) as store:
            assert store.queue("q").set_limit(concurrency=3)
        assert old.communicate("\n", timeout=60) == ("done\n", None)
    assert old.returncode == 0


def test_the_story_has_every_public_call() -> None:
    story = PUBLIC_CALLS.read_text()
    holders = (
        *(alkstore.Store, alkstore.Queue, alkstore.Outbox, alkstore.Stream),
        alkstore.JobHandle,
    )
    calls = {
        name
        for holder in holders
        for name, call in inspect.getmembers(holder, callable)
        if not name.startswith("_")
    }
    assert {call for call in calls if f".{call}(" not in story} == {"close"}
