"""[waits] An open transaction blocks neither claims nor enqueues, whichever call it has made.

The exceptions are a claim and a change of limits on a limited queue (test_limit_waits.py).
"""

import psycopg
import pytest

import alkstore
from tests.python.helpers.postgres_costs import CLAIM, Session
from tests.python.helpers.sample_calls import BEFORE, SAMPLES
from tests.python.helpers.waiting import until

pytestmark = pytest.mark.slow

CALLS = [call for sample in SAMPLES.values() if sample.writes for call in sample.calls]


def test_claims_and_enqueues_wait_for_no_open_transaction(session: Session) -> None:
    # The holder never ends by itself, so any wait for it runs into this timeout.
    session.run("SET lock_timeout = '5s'")
    with Session(session.url) as holder:
        for call in CALLS:
            session.run(BEFORE)
            session.advance(2)
            holder.advance(2)
            with holder.connection.transaction(force_rollback=True):
                holder.run(f"SELECT alkstore.{call}")
                session.run("""
                    SELECT alkstore.enqueue('q', '"plain"'), alkstore.outbox_enqueue('o', '"out"'),
                      alkstore.enqueue('q', '"unique"', unique_key => 'other'),
                      alkstore.enqueue_batch('q', '["serial"]', serial_key => 'd'),
                      alkstore.publish('s', '0'), alkstore.check_in('other', 'q', 1);
                    SELECT alkstore.enqueue('q', '0', serial_key => key)
                    FROM unnest('{a,b,c}'::text[]) key""")
                claimed = session.run("""
                    SELECT payload FROM alkstore.claim('q', 'other', 100)
                    UNION ALL SELECT payload FROM alkstore.outbox_claim('o', 'other', 100)""")
                assert {("plain",), ("unique",), ("serial",), ("out",)} <= set(claimed), call
                session.run("SELECT alkstore.sweep_expired('q'), alkstore.fire_schedules()")


def test_cancel_batch_waits_for_no_call_on_a_child(session: Session) -> None:
    """[cancel-batch]"""
    session.run("SET lock_timeout = '5s'")
    session.run(BEFORE)
    session.run("""
        SELECT alkstore.enqueue('p', '0');
        UPDATE alkstore._job SET id = 0 WHERE queue = 'p';
        SELECT alkstore.add_children('p', 0, 'q', '{1, 2, 4, 7, 9, 10, 11, 13}')""")
    with Session(session.url) as holder:
        session.advance(2)
        holder.advance(2)
        for call in (call for call in CALLS if not call.startswith("add_children")):
            with holder.connection.transaction(force_rollback=True):
                holder.run(f"SELECT alkstore.{call}")
                with session.connection.transaction(force_rollback=True):
                    [(cancelled, done)] = session.run("SELECT * FROM alkstore.cancel_batch('p', 0)")
                assert done == (cancelled == 9), call


def test_settle_batch_waits_for_no_call(session: Session) -> None:
    """[settle-batch]"""
    session.run("SET lock_timeout = '5s'")
    with Session(session.url) as holder:
        for call in CALLS:
            session.run(BEFORE)
            session.advance(2)
            holder.advance(2)
            with holder.connection.transaction(force_rollback=True):
                holder.run(f"SELECT alkstore.{call}")
                [(job_id,)] = session.run("SELECT alkstore.enqueue('q', '0', priority => 1)")
                assert session.run(CLAIM)[0][0] == job_id, call
                for outcome in ("ack", "retry", "fail", "release", "heartbeat"):
                    with session.connection.transaction(force_rollback=True):
                        results = session.run(f"""
                            SELECT result FROM alkstore.settle_batch(
                              'q', ARRAY[1, 4, 7, {job_id}], ARRAY[1, 1, 1, 1],
                              ARRAY{[outcome] * 4})""")
                    assert results[-1] == ("accepted",), (call, outcome)


def test_find_claims_gives_up_on_an_uncommitted_claim(session: Session) -> None:
    """[find-claims]"""
    find = "SELECT job_id FROM alkstore.find_claims('q', 'i', 1)"
    session.run("SELECT alkstore.enqueue('q', '1'); SET statement_timeout = '60s'")
    with Session(session.url) as holder, holder.connection.transaction():
        holder.run("SELECT alkstore.claim_with_capacity('q', 'w', instance => 'i', request => 1)")
        with pytest.raises(psycopg.errors.LockNotAvailable):
            session.run(find)
    assert session.run(find) == [(1,)]
    assert session.run("SHOW lock_timeout") == [("0",)]


def test_claims_on_a_limited_queue_do_not_wait_for_other_calls(session: Session) -> None:
    """[limit-wait]"""
    session.run("SET lock_timeout = '5s'; SELECT alkstore.set_limit('q', 1000, 1000000)")
    with Session(session.url) as holder:
        for call in CALLS:
            if call.startswith(("claim", "set_limit", "set_shared_limit")):
                continue
            session.run(BEFORE)
            session.advance(2)
            holder.advance(2)
            with holder.connection.transaction(force_rollback=True):
                holder.run(f"SELECT alkstore.{call}")
                session.run("""SELECT alkstore.enqueue('q', '"plain"')""")
                claimed = session.run("SELECT payload FROM alkstore.claim('q', 'other', 100)")
                assert ("plain",) in claimed, call


def test_a_worker_continues_while_one_ack_waits_for_an_uncommitted_cancel(pg_url: str) -> None:
    stop, done = alkstore.StopToken(), []

    with alkstore.open(pg_url) as store, psycopg.connect(pg_url) as canceller:
        queue = store.queue("q")
        first, successor, _ = queue.enqueue_batch(["first", "successor", "third"], serial_key="k")
        queue.cancel(successor, tx=canceller)

        def handle(job):
            done.append(job.payload)
            if job.payload in ("first", "other"):
                queue.enqueue("other" if job.payload == "first" else "last")
            elif job.payload == "last":
                assert queue.get_job(first).state == "processing"
                canceller.commit()
                until(lambda: queue.get_job(first) is None)
            else:
                stop.set()

        alkstore.Worker(store, {"q": handle}, stop=stop).run()
    assert done == ["first", "other", "last", "third"]
