"""[shared-limit] Locks, snapshots and notifications under a shared limit."""

from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest

from tests.python.helpers.postgres_costs import Session
from tests.python.helpers.waiting import until

pytestmark = pytest.mark.slow

A, B = "q/tenant=a", "q/tenant=b"


@pytest.fixture
def other(session: Session) -> Iterator[Session]:
    """A second session. A, B and "q" have three jobs each, and share three slots."""
    session.run("SELECT alkstore.set_shared_limit('q', 3)")
    for queue in (A, B, "q"):
        session.run(f"SELECT alkstore.enqueue('{queue}', '1') FROM generate_series(1, 3)")
    with Session(session.url) as other:
        other.run("SET statement_timeout = '60s'")
        yield other


def claim(session: Session, queue: str, n: int = 9) -> list[int | str]:
    """The IDs of the claimed jobs, followed by any `stopped_by`."""
    call = f"alkstore.claim_with_capacity('{queue}', 'w', {n})"
    return [job or stop for job, stop in session.run(f"SELECT job_id, stopped_by FROM {call}")]


def test_a_transaction_that_has_the_turn_can_claim_from_every_tenant(
    session: Session, other: Session
) -> None:
    session.run("SELECT alkstore.set_limit('q/tenant=', 3)")
    other.run("BEGIN")
    with session.connection.transaction(force_rollback=True):
        assert claim(session, A, 1) == [1]
        assert claim(other, B) == claim(other, "q") == ["locked"]
        assert other.run(f"SELECT job_id FROM alkstore.claim('{B}', 'w')") == []
        assert other.run("SELECT alkstore.set_shared_limit('q', 3)") == [(False,)]
        assert claim(session, B) == [4, 5, "shared_limit"]
    assert claim(other, B) == [4, 5, 6, "shared_limit"]


def test_a_claim_that_can_take_nothing_writes_and_locks_nothing(
    session: Session, other: Session
) -> None:
    session.run(f"SELECT alkstore.set_limit('{A}', 1)")
    assert claim(session, A) == [1, "limit"]
    other.run("BEGIN")
    assert (claim(other, A), claim(other, "q/tenant=idle")) == (["limit"], [])
    assert claim(session, B) == [4, 5, "shared_limit"]
    assert claim(other, B) == ["shared_limit"]
    advisory = "SELECT 1 FROM pg_locks WHERE pid = pg_backend_pid() AND locktype = 'advisory'"
    assert other.run(advisory) == []
    assert other.run("SELECT pg_current_xact_id_if_assigned()") == [(None,)]


def test_an_uncommitted_heartbeat_keeps_its_slot_and_a_later_one_fails(
    session: Session, other: Session
) -> None:
    """The heartbeats read the clock before the deadline, and the claim reads it afterward."""
    assert claim(other, A, 3) == [1, 2, 3]
    other.run("BEGIN")
    assert other.run(f"SELECT alkstore.heartbeat('{A}', 1, 1, 900)") == [(True,)]
    session.advance(301)
    assert claim(session, B) == [4, 5, "shared_limit"]
    assert other.run(f"SELECT alkstore.heartbeat('{A}', 2, 1, 900)") == [(False,)]


@pytest.mark.parametrize(
    ("change", "jobs"),
    [
        ("set_shared_limit('q', 2)", 1),
        ("set_shared_limit('q')", 3),
        (f"set_limit('{B}', 1)", 1),
        (f"claim('{A}', 'w', 2)", 0),
    ],
)
def test_a_claim_sees_the_changes_that_it_waited_for(
    session: Session, other: Session, change: str, jobs: int
) -> None:
    session.run("ALTER FUNCTION alkstore._wait_for_turn SET lock_timeout = 0")
    blockers = f"SELECT unnest(pg_blocking_pids({other.connection.info.backend_pid}))"
    with ThreadPoolExecutor() as pool, session.connection.transaction():
        assert claim(session, A, 1) == [1]
        claimed = pool.submit(other.run, f"SELECT count(*) FROM alkstore.claim('{B}', 'w', 9)")
        until(lambda: session.run(blockers))
        session.run(f"SELECT alkstore.{change}")
    assert claimed.result() == [(jobs,)]


def test_an_old_snapshot_cannot_exempt_the_base_queue(session: Session, other: Session) -> None:
    session.run("SELECT alkstore.set_limit('p', 1)")
    other.run("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1")
    session.run("SELECT alkstore.set_shared_limit('p', 1)")
    with pytest.raises(psycopg.errors.SerializationFailure):
        other.run("SELECT alkstore.set_limit('p')")


def test_every_call_that_frees_a_slot_notifies_the_base_queue(
    session: Session, other: Session
) -> None:
    def notified(call: str) -> list[str]:
        channels.clear()
        other.run(f"SELECT alkstore.{call}")
        other.run("SELECT 1")
        return sorted(channels)

    channels: list[str] = []
    other.connection.add_notify_handler(lambda message: channels.append(message.channel))
    other.run(f"""LISTEN q; LISTEN "{A}"; SELECT alkstore.wake_channel('q')""")
    assert notified(f"enqueue('{A}', '1') FROM generate_series(1, 9)") == [A]
    for call, arguments in [
        *((call, "{0}, {1}") for call in ("ack", "fail", "retry", "release")),
        *((call, "ARRAY[{0}], ARRAY[{1}]") for call in ("ack_batch", "settle_batch")),
        ("ack_with_results", "ARRAY[{0}], ARRAY[{1}], ARRAY[alkstore.set_history('q', 60)::text]"),
        ("settle_batch", "ARRAY[{0}, 0, 0], ARRAY[{1}, 1, 1], ARRAY['retry', 'retry', 'retry']"),
        ("cancel", "{0}"),
    ]:
        (job,) = session.run(f"SELECT job_id, attempt FROM alkstore.claim('{A}', 'w')")
        assert notified(f"{call}('{A}', {arguments.format(*job)})") == ["q", A], call
    assert notified("set_shared_limit('q', rate => 9)") == ["q"]
    (job_id,) = claim(session, A, 1)
    assert notified(f"release('{A}', {job_id}, 1)") == [A]
