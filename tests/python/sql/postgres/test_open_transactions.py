"""[waits] An open transaction blocks neither claims nor enqueues, whichever call it has made.

The exceptions are a claim and a change of limits on a limited queue (test_limit_waits.py).
"""

import psycopg
import pytest

import alkstore
from tests.python.helpers.postgres_costs import CLAIM, Session
from tests.python.helpers.waiting import until

# Jobs 1 to 3 of serial key "a": 1 has lapsed on its last attempt. Jobs 4 to 6 of key "b": 4 runs.
# Job 7 runs. Job 8 of key "c" is dead. Then, in claim order: 9 has expired, 10 has a unique_key,
# 11 and 12 are of key "c", and 13 is due. Job 14 is in an outbox.
BEFORE = """
    TRUNCATE alkstore._job, alkstore._dead_job, alkstore._keyed_job, alkstore._child,
      alkstore._batch, alkstore._batch_tally RESTART IDENTITY;
    SELECT alkstore.enqueue_batch(
      'q', '[1, 2, 3]', serial_key => 'a', max_attempts => 1, visibility_timeout_s => 1);
    SELECT alkstore.enqueue_batch('q', '[4, 5, 6]', serial_key => 'b');
    SELECT alkstore.enqueue('q', '7'), alkstore.enqueue('q', '8', serial_key => 'c');
    SELECT alkstore.claim('q', 'w', 4);
    SELECT alkstore.fail('q', 8, 1), alkstore.enqueue('q', '9', expires_s => 1);
    SELECT alkstore.enqueue('q', '10', unique_key => 'u');
    SELECT alkstore.enqueue('q', n, serial_key => 'c') FROM generate_series(11, 12) n;
    SELECT alkstore.enqueue('q', '13', delay_s => 1), alkstore.outbox_enqueue('o', '14');
    SELECT alkstore.schedule('s', '@every 1s', 'q', '0', serial_key => 'b');
    SELECT alkstore.acquire_lock('l', 'w', 60), alkstore.lead_schedules('w', 60);
    SELECT alkstore.publish('s', '0'), alkstore.subscribe('s', 'c'), alkstore.check_in('w', 'q', 1);
    SELECT alkstore.pause('paused'), alkstore.enqueue('other/tenant=t', '15')"""
CALLS = [
    "enqueue('q', '0')",
    "enqueue('q', '0', unique_key => 'u')",
    "enqueue('q', '0', unique_key => 'v', serial_key => 'a')",
    "enqueue_batch('q', '[0, 0]', serial_key => 'b')",
    "claim('q', 'holder')",
    "claim('q', 'holder', 100)",
    *(f"{call}('q', {job}, 1)" for call in ("ack", "retry", "release", "fail") for job in (4, 7)),
    "release('q', 4, 1, 60)",
    "heartbeat('q', 4, 1)",
    "set_progress('q', 4, 1, '0')",
    "set_result('q', 7, 1, '0') WHERE alkstore.set_history('q', 60)",
    "claim_with_capacity('q', 'holder', 100, 0)",
    "claim_with_key_prefetch('q', 'holder', 100, 0)",
    "claim_with_capacity('q', 'holder', 100, 1, true, 'holder', 1)",
    "find_claims('q', 'holder', 1)",
    "settle_batch('q', '{1, 4, 7}', '{1, 1, 1}', '{release, ack, fail}')",
    "ack_batch('q', '{4, 7}')",
    *(f"cancel('q', {job})" for job in (1, 2, 3, 4, 5, 7, 9, 10, 11, 12, 13)),
    *(f"reschedule('q', {job}, 0)" for job in (2, 5, 10, 11, 13)),
    "replace_job('q', 'u', '0', 60)",
    "replace_job('q', 'u', '0', 0, 0)",
    "add_children('q', 10, 'q', '{11, 12, 13}')",
    "cancel_batch('q', 4)",
    "set_history('q', 60)",
    "set_dead_notice('q', 'q')",
    "revive('q', 8)",
    "discard('q', 8)",
    "sweep_expired('q')",
    "pause('q')",
    "resume('paused')",
    "set_limit('q', 1, 1)",
    "set_shared_limit('q', 1, 1)",
    "erase_tenant('t')",
    "purge_history('q', 0)",
    "outbox_enqueue('o', '0')",
    "outbox_claim('o', 'holder')",
    "outbox_claim_with_capacity('o', 'holder')",
    "outbox_claim_with_key_prefetch('o', 'holder')",
    "outbox_cancel('o', 14)",
    "outbox_sweep_expired('o')",
    "schedule('s', '@every 2s', 'q', '0')",
    "set_schedule('s', 'c', 'q', '0', '{2100-01-01}')",
    "extend_calendar('s', 'c', '{2100-01-01}')",
    "trigger_schedule('s')",
    "trigger_run('s', '2000-01-01')",
    "pause_schedule('s')",
    "resume_schedule('s')",
    "unschedule('s')",
    "fire_schedules()",
    "lead_schedules('w', 90)",
    "resign_schedules('w')",
    "acquire_lock('m', 'w', 60)",
    "renew_lock('l', 'w', 90)",
    "release_lock('l', 'w')",
    "publish('s', '0')",
    "publish_batch('s', '[0]')",
    "subscribe('s', 'd')",
    "save_offset('s', 'c', 0)",
    "unsubscribe('s', 'c')",
    "trim_stream('s', 1000000)",
    "notify('n', '0')",
    "check_in('w', 'q', 1)",
    """check_in_tasks('q', '[{"task": "t", "done": 1}]')""",
    "check_out('w')",
    "set_payload_limit(100000000)",
    "set_notify_default('always')",
]
WRITE_NO_ROW = {
    *("get_job", "outbox_get_job", "next_due", "read_stream", "last_offset", "payload_limit"),
    *("version", "wake_channel", "mute", "notify_default", "get_history", "active_tenants"),
    *("is_notice", "get_batch", "get_parent", "get_status", "get_child_results"),
}


def test_every_writing_call_is_listed(session: Session) -> None:
    public = """
        SELECT proname FROM pg_proc
        WHERE pronamespace = 'alkstore'::regnamespace AND proname !~ '^(_|grant_|revoke_all)'"""
    listed = {call.partition("(")[0] for call in CALLS} | WRITE_NO_ROW
    assert listed == {name for (name,) in session.run(public)}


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
