"""Smoke test of the comparison's exercises with only alkstore, and tests of its report."""

from __future__ import annotations

import sys
from pathlib import Path
from xml.etree import ElementTree

import pytest

from bench.comparison import installation, metrics, page
from bench.comparison.chart import chart
from bench.comparison.contestant import EXERCISES, Contestant, Size
from bench.comparison.program import PeerError, Program
from bench.harness.databases import Postgres, Sqlite
from bench.harness.rounds import Figures
from bench.peers import PEERS
from tests.harness.server import Server

ON_SQLITE = {peer.name: peer for peer in PEERS if peer.engine == "SQLite"}
ALKSTORE, TASKS, HUEY, LITEQUEUE = (
    ON_SQLITE[name] for name in ("alkstore", "alkstore tasks", "huey", "litequeue")
)
RESULTS = {
    metrics.SINGLE: {
        ALKSTORE: Figures([12345, 9000, 20000]),
        TASKS: Figures([10000]),
        HUEY: Figures([20000]),
        LITEQUEUE: Figures([11000]),
    },
    metrics.WAKE_UP: {ALKSTORE: Figures([3]), HUEY: Figures([4]), LITEQUEUE: Figures([2])},
    metrics.CLAIMED: {LITEQUEUE: Figures([1])},
}


@pytest.fixture(autouse=True)
def use_this_interpreter(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(installation, "PYTHON", Path(sys.executable))


@pytest.mark.parametrize("engine", ["PostgreSQL", "SQLite"])
def test_every_metric_is_measured(engine: str, tmp_path: Path) -> None:
    [peer] = [peer for peer in PEERS if (peer.name, peer.engine) == ("alkstore", engine)]
    size = Size(seconds=0.1, jobs=20_000, large_backlog=20_000, wake_ups=1)
    expected = {*metrics.BASICS, *metrics.WORKLOADS, metrics.CLAIMED}
    with Server() as server:
        database = Postgres(server) if engine == "PostgreSQL" else Sqlite(tmp_path)
        contestant = Contestant(peer, database, size)
        values = dict(value for exercise in EXERCISES for value in exercise(contestant))
    assert set(values) == expected - ({metrics.SNAPSHOT} if engine == "SQLite" else set())
    del values[metrics.CLAIMED], values[metrics.CPU]  # so short a sample can be 0
    assert min(values.values()) > 0


def test_a_peers_error_is_reported(tmp_path: Path) -> None:
    program = Program(TASKS, str(tmp_path / "missing" / "app.db"))
    with program, pytest.raises(PeerError, match=r"^install: .*missing"):
        program.request("install")


def test_the_tables_show_medians_ranges_and_held_jobs() -> None:
    versions = {"alkstore": "0.2.0", "huey": "3.5.5", "litequeue": "0.14"}
    lines = page.markdown({"SQLite 3.53.0": RESULTS}, 3, versions).splitlines()
    assert "| | single enqueue, jobs/s | wake-up latency, ms |" in lines
    assert "| alkstore 0.2.0 | 12,300<br>9,000 to 20,000 | 3 |" in lines
    assert "| alkstore tasks 0.2.0 | 10,000 | - |" in lines
    assert "| litequeue | 1 running | 1 |" in lines


def test_losses_compare_tasks_only_with_other_task_layers() -> None:
    assert page.losses(RESULTS) == [
        "- alkstore, single enqueue: huey 1.62",
        "- alkstore, wake-up latency: litequeue 1.50",
        "- alkstore tasks, single enqueue: huey 2.00",
    ]


def test_the_chart_is_svg() -> None:
    texts = [element.text for element in ElementTree.fromstring(chart({"SQLite": RESULTS})).iter()]
    assert "single enqueue, jobs/s" in texts
    assert "12,300" in texts
