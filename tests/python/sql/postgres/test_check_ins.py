"""[check-in-tasks] [backlog-history] Concurrent check-ins, open transactions and costs."""

import json
import random
from collections.abc import Iterable
from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.python.helpers.postgres_costs import Session
from tests.python.helpers.waiting import until

pytestmark = pytest.mark.slow

CHECK_IN = "SELECT alkstore.check_in('w', 'q', 1)"
OTHER_CHECK_IN = "SELECT alkstore.check_in('other', 'q', 1)"
SAMPLES = "SELECT ready FROM alkstore.backlog_history"


def report(names: Iterable[object], queue: str = "q") -> str:
    tasks = json.dumps([{"task": str(name), "done": 1, "took": {"5": 1}} for name in names])
    return f"SELECT alkstore.check_in_tasks('{queue}', '{tasks}')"


def test_concurrent_reports_and_merges_lose_nothing(session: Session) -> None:
    def work(number: int) -> None:
        chance = random.Random(number)
        with Session(session.url) as worker:
            for _ in range(20):
                worker.advance(50_000)
                worker.run(report(chance.sample(range(12), 5), f"q/tenant={number}"))
                worker.run(f"SELECT alkstore.check_in('{number}', 'q', 1)")

    with ThreadPoolExecutor(4) as pool:
        list(pool.map(work, range(4)))
    sums = "SELECT sum(runs), sum(took_ms), sum((took -> '5')::int) FROM alkstore.task_activity"
    assert session.run(sums) == [(400, 2000, 400)]


def test_only_one_session_takes_the_last_place_for_a_name(session: Session) -> None:
    session.run(report(range(199)))
    with Session(session.url) as other, ThreadPoolExecutor(1) as pool:
        blockers = f"SELECT unnest(pg_blocking_pids({other.connection.info.backend_pid}))"
        with session.connection.transaction():
            session.run(report(["first"]))
            second = pool.submit(other.run, report(["second"]))
            until(lambda: session.run(blockers))
        second.result()
    names = "SELECT task FROM alkstore.task_activity WHERE task ~ '[a-z]' ORDER BY 1"
    assert session.run(names) == [("(other)",), ("first",)]


def test_an_open_check_in_that_merges_and_samples_blocks_no_worker(session: Session) -> None:
    session.run("SET lock_timeout = '5s'")
    session.run(report("a"))
    session.run(CHECK_IN)
    with Session(session.url) as holder:
        session.advance(9 * 86400)
        holder.advance(9 * 86400)
        with holder.connection.transaction():
            holder.run(OTHER_CHECK_IN)
            session.run(CHECK_IN)
            session.run(report("a"))
    assert session.run(SAMPLES) == [(0,)]
    assert session.run("SELECT sum(runs) FROM alkstore.task_activity") == [(2,)]


def test_a_locked_job_table_postpones_the_sample(session: Session) -> None:
    session.run("SET lock_timeout = '1min'; SET statement_timeout = '20s'")
    session.run("SELECT alkstore.enqueue('q', '1')")
    with Session(session.url) as holder, holder.connection.transaction():
        holder.run("LOCK alkstore._job")
        session.run(CHECK_IN)
        assert session.run(SAMPLES) == []
    with session.connection.transaction():
        session.run(CHECK_IN)
        assert session.run("SHOW lock_timeout") == [("1min",)]
    assert session.run(SAMPLES) == [(1,)]


@pytest.mark.parametrize("level", ["REPEATABLE READ", "SERIALIZABLE"])
def test_a_sample_after_the_snapshot_does_not_fail_a_check_in(session: Session, level: str) -> None:
    with Session(session.url) as other, session.connection.transaction():
        session.run(f"SET TRANSACTION ISOLATION LEVEL {level}; SELECT 1")
        other.run(OTHER_CHECK_IN)
        session.run(CHECK_IN)
    assert session.run(SAMPLES) == [(0,)]


def test_check_ins_for_many_queues_hold_a_bounded_number_of_locks(session: Session) -> None:
    with session.connection.transaction():
        session.run("SELECT alkstore.check_in('w', 'q' || n, 1) FROM generate_series(1, 1000) n")
        [(locks,)] = session.run("SELECT count(*) FROM pg_locks WHERE pid = pg_backend_pid()")
    assert locks < 300
    assert len(session.run(SAMPLES)) == 1000
