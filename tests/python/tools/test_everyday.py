"""Smoke tests of `bench everyday` with only alkstore, and tests of its scores and its report."""

import sys
from contextlib import ExitStack
from pathlib import Path

import pytest

import alkstore
from bench import everyday
from bench.comparison import arrivals, deployment, installation, metrics, mixed
from bench.comparison.contestant import Contestant, Size
from bench.comparison.deployment import Deployment, Site
from bench.comparison.mixed import Call, Job
from bench.comparison.program import request_all
from bench.harness import report
from bench.harness.databases import Postgres, Sqlite
from bench.peers import PEERS
from tests.harness.server import Server
from tests.python.helpers.platforms import needs_linux

pytestmark = [pytest.mark.slow, pytest.mark.matrix, needs_linux("/proc")]

BY_NAME = {str(peer): peer for peer in PEERS}
TASKS, HUEY, LITEQUEUE = (
    BY_NAME[f"{name} on SQLite"] for name in ("alkstore tasks", "huey", "litequeue")
)
SIZE = Size(seconds=0.1, jobs=1, large_backlog=0, wake_ups=0)
LOAD = arrivals.Load(rate=50, workers=1, warm_up_s=0.02, seconds=0.1)
WORKER_METRICS = {metrics.WORKER_CPU, metrics.LATENCY, metrics.P95_LATENCY}


@pytest.fixture(autouse=True)
def use_this_interpreter(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(installation, "PYTHON", Path(sys.executable))
    monkeypatch.setattr(installation, "create_environment", lambda python: None)


@pytest.fixture
def site(tmp_path: Path) -> Site:
    alkstore.install(str(tmp_path / "app.db"))
    return Site(TASKS, Sqlite(tmp_path), "app.db")


def test_arrivals_are_measured_beside_an_old_snapshot() -> None:
    peer = BY_NAME["alkstore tasks on PostgreSQL"]
    with Server() as server:
        database = Postgres(server)
        with Contestant(peer, database, SIZE, []).old_snapshot(10) as name:
            values = arrivals.measure([Site(peer, database, name)], LOAD)[peer]
    assert set(values) == {*WORKER_METRICS, metrics.SERVER_CPU}


def test_the_busy_application_commits_to_the_file_of_the_queue(site: Site) -> None:
    assert set(arrivals.measure([site], LOAD._replace(commits=100))[TASKS]) == WORKER_METRICS
    with site.database.connect(site.name) as connection:
        assert connection.execute("SELECT count(*) FROM visits").fetchone() == (12,)


def test_the_warm_up_reaches_every_worker_and_is_not_measured(site: Site) -> None:
    with ExitStack() as stack:
        running = Deployment(site, stack, workers=2, handlers=1)
        running.start()
        assert min(request_all(running.workers, "handled")) >= deployment.WARM_UP_JOBS
        jobs = mixed.run(running, [Call(-0.01, [0.001]), Call(0, [0.02, 0]), Call(0.01, [0.01])])
    assert [job.seconds for job in jobs] == [0.02, 0, 0.01]
    assert all(job.enqueued_at < job.started_at for job in jobs)


def test_a_job_is_late_only_if_a_handler_could_have_started_it() -> None:
    jobs = [Job(10, 2, started_at=10), Job(10, 2, started_at=12)]
    assert mixed.score(jobs, 1) == {
        metrics.MEAN_WAIT: 1000,
        metrics.IDEAL_WAIT: 1000,
        metrics.LATE: 0,
    }
    assert mixed.score(jobs, 2) == {
        metrics.MEAN_WAIT: 1000,
        metrics.IDEAL_WAIT: 0,
        metrics.LATE: 50,
    }


def test_the_jobs_of_a_scenario_depend_only_on_the_seed() -> None:
    for section in everyday.SECTIONS.values():
        if isinstance(scenario := section.load, mixed.Scenario):
            assert scenario.calls(1) == scenario.calls(1) != scenario.calls(2)


def test_the_everyday_summary_shows_the_best_rival_and_where_alkstore_trails() -> None:
    results = {
        metrics.WORKER_CPU: {TASKS: {0: 2}, LITEQUEUE: {0: 4}, HUEY: {0: 1}},
        metrics.LATENCY: {TASKS: {0: 2, 1: 4}, HUEY: {0: 80, 1: 80}},
    }
    assert list(everyday.summary_rows(results)) == [
        ["worker CPU, % of a core", "2", "huey: 1", "**0.50 (one round)**", 1],
        ["p50 latency, ms", "3", "huey: 80", "30.00 (20.00 to 40.00)", 2],
    ]


@pytest.mark.parametrize(("best", "is_bold"), [(0.99, True), (0.999, False), (1.2, False)])
def test_a_ratio_is_bold_only_if_its_whole_range_is_below_one(best: float, is_bold: bool) -> None:
    rates = {TASKS: {0: 0.5, 1: 0.5, 2: best}, HUEY: {0: 1, 1: 1, 2: 1}}
    [row] = everyday.summary_rows({metrics.SHORT_RATE: rates})
    assert str(row[3]).startswith("**") == is_bold


def test_separately_measured_sections_are_published_together(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    empty = report.BEGIN.format("everyday") + report.END
    monkeypatch.setattr(report, "DETAILS", tmp_path / "page")
    report.DETAILS.write_text(empty)
    sections = {name: everyday.Section(name, None, ("SQLite",)) for name in ("first", "second")}
    values = {TASKS: {metrics.LATE: 0}, HUEY: {metrics.LATE: 5}}
    monkeypatch.setattr(report, "RESULTS", tmp_path)
    monkeypatch.setattr(installation, "install", lambda peer: "1.0")
    monkeypatch.setattr(everyday, "SECTIONS", sections)
    monkeypatch.setattr(everyday, "Contestant", lambda *_: None)
    monkeypatch.setattr(everyday.Runner, "rounds", lambda self, section, count: [values] * count)

    def run(*arguments: str) -> None:
        monkeypatch.setattr(sys, "argv", ["everyday", *arguments])
        everyday.main()

    run("second")
    run("first", "--quick")
    with pytest.raises(SystemExit, match=r"No saved results for first on SQLite\."):
        run("--publish")
    run("first", "--rounds", "1")
    assert report.DETAILS.read_text() == empty
    run("--publish")
    assert report.DETAILS.read_text().splitlines()[3:5] == [
        "| first | late jobs, % | 0 | huey: 5 | - | 1 |",
        "| second | late jobs, % | 0 | huey: 5 | - | 7 |",
    ]
    assert "| huey 1.0 | 5<br>5 to 5 |" in report.DETAILS.read_text()
