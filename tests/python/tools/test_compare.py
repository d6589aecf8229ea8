"""Smoke test of bench/compare.py with only alkstore, and tests of the page that it writes."""

from __future__ import annotations

import sys
from pathlib import Path
from xml.etree import ElementTree

import pytest

from bench.compare import EXERCISES, main
from bench.comparison import page
from bench.comparison.chart import chart
from bench.comparison.contestant import Contestant, Size
from bench.comparison.figures import HELD, KINDS, ONE, WAKE, Figures
from bench.harness.databases import Postgres, Sqlite
from bench.peers import PEERS, installing
from tests.harness.server import Server

RESULTS = {
    "SQLite 3.53.0": {
        ONE: {"alkstore": Figures([12345, 9000, 20000]), "huey": Figures([20000])},
        WAKE: {"alkstore": Figures([1.234])},
    }
}


@pytest.mark.parametrize("name", ["PostgreSQL", "SQLite"])
def test_each_exercise_gives_its_figures(
    name: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(installing, "PYTHON", sys.executable)
    [peer] = [peer for peer in PEERS if (peer.package, peer.database) == ("alkstore", name)]
    size = Size(seconds=0.1, jobs=20_000, backlog=20_000, wakes=1)
    with Server() as server:
        database = Postgres(server) if name == "PostgreSQL" else Sqlite(tmp_path)
        contestant = Contestant(peer, database, size)
        figures = dict(figure for exercise in EXERCISES for figure in exercise(contestant))
    assert set(figures) == set(KINDS) - ({HELD} if name == "SQLite" else set())
    assert min(figures.values()) > 0


def test_the_page_says_who_is_better() -> None:
    told = page.markdown(RESULTS, 3, {"alkstore": "0.2.0", "huey": "3.5.5"}, ["a note"])
    assert told.partition("## ")[2].splitlines() == [
        "On SQLite 3.53.0",
        "",
        "| | single enqueue, jobs/s | wake-up latency, ms |",
        "|---|--:|--:|",
        "| alkstore 0.2.0 | 12,300<br>9,000 to 20,000 | 1.23<br>1.23 to 1.23 |",
        "| huey 3.5.5 | 20,000<br>20,000 to 20,000 | - |",
        "",
        "- Faster than alkstore at “single enqueue”: huey 1.6 times",
        "",
        "- a note",
    ]


def test_the_chart_is_svg() -> None:
    texts = [text.text for text in ElementTree.fromstring(chart(RESULTS)).iter() if text.text]
    assert "single enqueue, jobs/s" in texts
    assert "12,300" in texts


def test_a_peer_that_is_not_known_is_refused(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(sys, "argv", ["compare.py", "--quick", "huey", "graphile"])
    with pytest.raises(SystemExit, match="2"):
        main()
    assert (
        "error: no graphile; there are alkstore, awa-pg, graphile-worker" in capsys.readouterr().err
    )
