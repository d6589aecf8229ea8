"""[limit-wait] How long a claim on a limited queue waits, and what it does before the wait."""

from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest

from tests.model.drivers import Postgres
from tests.python.helpers.postgres_costs import CLAIM, READY, Session
from tests.python.helpers.waiting import until

pytestmark = pytest.mark.slow

# Counts the sessions that have waited for a lock for longer than a claim waits for its turn.
STILL_WAITING = """
    SELECT count(*) FROM pg_locks
    WHERE pid = %s AND NOT granted AND waitstart < clock_timestamp() - interval '400 ms'"""


@pytest.fixture
def holder(pg_url: str) -> Iterator[Postgres]:
    """A session in an open transaction. Queues "q" and "p" have three jobs and three slots each."""
    with closing(Postgres(pg_url)) as holder:
        for queue in ("q", "p"):
            holder.enqueue_batch(queue, ["0"] * 3, {"priority": None})
            holder.set_limit(queue, 3, None, None)
        holder.run("BEGIN")
        yield holder


@pytest.fixture
def claimer(pg_url: str) -> Iterator[Postgres]:
    with closing(Postgres(pg_url, options="-c statement_timeout=60s")) as claimer:
        yield claimer


def claim(session: Postgres, queue: str = "q", n: int = 1) -> list[int]:
    return [job[0] for job in session.claim(queue, "w", n)]


@pytest.mark.parametrize("lock_timeout", ["0", "1ms", "1h"])
def test_a_claim_gives_up_without_an_error(
    holder: Postgres, claimer: Postgres, lock_timeout: str
) -> None:
    assert claim(holder) == [1]
    claimer.run("BEGIN")
    claimer.run(f"SET LOCAL lock_timeout = '{lock_timeout}'")
    assert claim(claimer) == []
    assert claimer.run("SHOW lock_timeout") == [(lock_timeout,)]
    assert claimer.run("SELECT pg_current_xact_id_if_assigned()") == [(None,)]
    holder.run("COMMIT")
    assert claim(holder) == [2]  # The claim that gave up holds no lock.
    assert claim(claimer, n=9) == [3]


def test_transactions_that_claim_in_opposite_orders_do_not_deadlock(
    holder: Postgres, claimer: Postgres
) -> None:
    claimer.run("BEGIN")
    for session in (holder, claimer):
        session.run("SET deadlock_timeout = '100ms'")
    assert (claim(holder, "q"), claim(claimer, "p")) == ([1], [4])
    with ThreadPoolExecutor() as pool:
        assert list(pool.map(claim, (holder, claimer), ("p", "q"))) == [[], []]


def test_a_claim_waits_for_a_table_lock_as_on_any_other_queue(
    holder: Postgres, claimer: Postgres
) -> None:
    """An upgrade holds such a lock."""
    pid = claimer.connection.info.backend_pid
    with ThreadPoolExecutor() as pool:
        holder.run("LOCK TABLE alkstore._job")
        claimed = pool.submit(claim, claimer)
        until(lambda: claimed.done() or holder.run(STILL_WAITING, pid) == [(1,)])
        holder.run("COMMIT")
        assert claimed.result() == [1]


def test_the_check_for_a_due_job_does_not_read_deleted_jobs(session: Session) -> None:
    """An old snapshot keeps their entries at the front of the ready index."""
    session.run("SELECT alkstore.set_limit('q', rate => 1000)")
    session.store(READY, 10_100)
    with Session(session.url) as reader:
        reader.run("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT FROM alkstore._queue_limit")
        before = session.cost(CLAIM)
        session.run("DELETE FROM alkstore._job WHERE id <= 10000")
        assert session.cost(CLAIM) < before + 20
