"""Workers on PostgreSQL: connection counts, lost connections and rows locked by handlers."""

import threading
import time
from collections import Counter
from collections.abc import Iterator
from contextlib import closing
from functools import partial
from typing import Any

import psycopg
import pytest
from psycopg.sql import SQL, Identifier

import alkstore
from alkstore import JobHandle, Store, Unavailable
from alkstore._calls import postgres as calls
from alkstore._consume import maintenance
from tests.harness.server import Server
from tests.python.helpers.roles import Roles
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import (
    LONG_S,
    Gate,
    Running,
    handlers_alive,
    is_gone,
    is_waiting_for_jobs,
    outcomes_of,
    record,
    running,
    settled,
    until_heartbeat,
    warnings,
)

pytestmark = pytest.mark.slow


@pytest.fixture
def pg_store(pg_url: str) -> Iterator[Store]:
    with alkstore.open(pg_url) as store:
        yield store


@pytest.fixture
def watcher(pg_url: str) -> Iterator[psycopg.Connection]:
    with psycopg.connect(pg_url, autocommit=True) as connection:
        yield connection


# -- connections ----------------------------------------------------------------------------------


@pytest.mark.parametrize("pool_size", [1, 2])
def test_handlers_may_use_up_the_pool(pg_url: str, pool_size: int) -> None:
    with alkstore.open(pg_url, pool_size=pool_size) as store:
        queue = store.queue("q", visibility_timeout_s=1)

        def handle(job: JobHandle) -> None:
            with store.transaction() as tx:
                tx.connection.execute("SELECT pg_sleep(0.05)")
                assert job.ack(tx=tx)

        jobs = queue.enqueue_batch(range(40))
        with running(store, {"q": handle}, concurrency=4):
            until(lambda: is_gone(queue, *jobs))


@pytest.mark.usefixtures("silent")  # a check-in during a claim takes another connection
def test_a_worker_uses_three_connections_outside_the_pool(
    pg_url: str, watcher: psycopg.Connection, gate: Gate
) -> None:
    url = pg_url + "?application_name=worker"
    with alkstore.open(url) as store, alkstore.open(pg_url) as other:
        queue = other.queue("q", visibility_timeout_s=1)
        jobs = queue.enqueue_batch(range(50))
        with running(store, {"q": gate, "p": print}, concurrency=8):
            until(lambda: len(gate.begun) == 8)
            until(lambda: len(backends(watcher, "worker")) == 3)
            gate.open()
            until(lambda: is_gone(queue, *jobs))
            assert len(backends(watcher, "worker")) == 3
        until(lambda: backends(watcher, "worker") == {})


def test_check_ins_need_no_extra_connection(
    pg_url: str, watcher: psycopg.Connection, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(maintenance, "_INITIAL_DELAY_S", 3.0)  # after the worker's first claim
    monkeypatch.setattr(maintenance, "_CHECK_IN_INTERVAL_S", 0.01)
    with (
        alkstore.open(pg_url + "?application_name=worker") as store,
        running(store, {f"q{n}": print for n in range(20)}, poll_s=600),
    ):
        until(lambda: watcher.execute("SELECT count(*) FROM alkstore.workers").fetchone() == (20,))
        assert len(backends(watcher, "worker")) == 2  # one claims, one listens


def backends(watcher: psycopg.Connection, application: str) -> dict[int, str]:
    """The last statement of each session of an application, by its process id."""
    sql = "SELECT pid, query FROM pg_stat_activity WHERE application_name = %s"
    return dict(watcher.execute(sql, (application,)).fetchall())


@pytest.mark.parametrize("whose", ["LISTEN", "heartbeats", "claims"])
def test_a_terminated_backend_neither_loses_nor_repeats_a_job(
    whose: str,
    pg_url: str,
    watcher: psycopg.Connection,
    gate: Gate,
    caplog: pytest.LogCaptureFixture,
) -> None:
    begun: Counter[int] = Counter()

    def handle(job: JobHandle) -> None:
        begun[job.id] += 1
        if job.payload == "long":
            gate(job)

    with (
        alkstore.open(pg_url + "?application_name=worker") as store,
        alkstore.open(pg_url) as other,
        running(store, {"q": handle}, concurrency=2, poll_s=600),
    ):
        queue = other.queue("q", visibility_timeout_s=2)
        long = queue.enqueue("long")
        until(lambda: gate.begun)
        for _ in range(4):
            pid = until(partial(find, watcher, whose))
            short = queue.enqueue("short")
            assert watcher.execute("SELECT pg_terminate_backend(%s, 5000)", (pid,)).fetchone()
            until(partial(is_gone, queue, short))
        until_heartbeat(queue, long)
        gate.open()
        until(lambda: is_gone(queue, long))
    assert set(begun.values()) == {1}
    assert [text for text in warnings(caplog) if text.startswith("job ")] == []


def find(watcher: psycopg.Connection, whose: str) -> int | None:
    """The process of a worker's session, by the call that it makes."""
    sessions = backends(watcher, "worker")
    calls = {
        "LISTEN": ("LISTEN", ".wake_channel(", "pg_snapshot_xip"),
        "heartbeats": (".settle_batch(",),  # the session that claims may match too, after an ack
        "claims": (".claim_with_capacity(", ".next_due(", ".check_in("),
    }
    matches = (pid for pid, query in sessions.items() if any(c in query for c in calls[whose]))
    return max(matches, default=None)  # the heartbeats connect last


def test_a_restart_of_the_server_loses_nothing(
    caplog: pytest.LogCaptureFixture, gate: Gate
) -> None:
    begun: Counter[int] = Counter()

    def handle(job: JobHandle) -> None:
        begun[job.id] += 1
        if job.payload == "long":
            gate(job)

    with Server(durable=True) as server:
        alkstore.install(server.url)
        with alkstore.open(server.url) as store:
            queue = store.queue("q", visibility_timeout_s=30)
            with running(store, {"q": handle}, concurrency=4, poll_s=600):
                for mode in ("fast", "immediate"):  # idle
                    until(lambda: is_waiting_for_jobs(store, {"q"}))
                    server.stop(mode)
                    server.start()
                    until(partial(is_gone, queue, enqueue(server)))

                longs = queue.enqueue_batch(["long"] * 3)  # these finish while the server is down
                until(lambda: len(gate.begun) == 3)
                server.stop("fast")
                gate.open()
                until(lambda: any("queue 'q': ack failed" in text for text in warnings(caplog)))
                server.start()
                until(lambda: server.psql("SELECT count(*) FROM alkstore.jobs") == "0")
                assert set(begun.values()) == {1}
                assert set(longs) <= set(begun)

                server.stop("fast")  # the worker shuts down while the server is down
                until(lambda: any("Connection refused" in text for text in warnings(caplog)))
    assert [text for text in warnings(caplog) if text.startswith("job ")] == []


def enqueue(server: Server) -> int:
    return int(server.psql("SELECT alkstore.enqueue('q', '1')"))


@pytest.mark.parametrize("payloads", [["ack"], ["retry", "ack"]])
def test_an_outcome_whose_reply_was_lost_is_resent_without_a_job_warning(
    pg_store: Store,
    caplog: pytest.LogCaptureFixture,
    monkeypatch: pytest.MonkeyPatch,
    payloads: list[str],
) -> None:
    sent: Counter[str] = Counter()
    run_round = calls.run_round

    def losing_replies(execute: Any, work: Any) -> Any:
        result = run_round(execute, work)
        sent.update(names := set(outcomes_of(work)))
        if any(sent[name] == 1 for name in names):
            raise Unavailable("the connection was lost")
        return result

    monkeypatch.setattr(calls, "run_round", losing_replies)
    queue = pg_store.queue("q")

    def handle(job: JobHandle) -> None:
        if job.payload == "retry":
            raise alkstore.Retry("not now", delay_s=600)

    jobs = queue.enqueue_batch(payloads)
    with running(pg_store, {"q": handle}, concurrency=2):
        until(lambda: sent == dict.fromkeys(payloads, 2))
    assert is_gone(queue, jobs[-1])
    assert all(record(queue, retried).attempts == 1 for retried in jobs[:-1])
    assert [text for text in warnings(caplog) if text.startswith("job ")] == []


# -- rows that are locked -------------------------------------------------------------------------


def test_handlers_that_hold_their_rows_do_not_hold_up_other_heartbeats(pg_url: str) -> None:
    with alkstore.open(pg_url, pool_size=12) as store:
        queue = store.queue("q", visibility_timeout_s=2)
        begun: Counter[int] = Counter()

        def handle(job: JobHandle) -> None:
            begun[job.id] += 1
            if job.payload == "holds":
                with store.transaction() as tx:
                    assert job.ack(tx=tx)
                    time.sleep(4.5)
            else:
                time.sleep(4.5)

        jobs = queue.enqueue_batch(["holds"] * 8 + ["works"] * 4)
        with (
            alkstore.open(pg_url) as other,
            running(store, {"q": handle}, concurrency=12, poll_s=0.1),
        ):
            until(lambda: len(begun) == 12)
            with running(other, {"q": handle}, concurrency=12, poll_s=0.1):
                until(lambda: is_gone(queue, *jobs))
        assert set(begun.values()) == {1}


def test_a_row_that_is_locked_holds_up_no_other_ack_or_release(
    pg_store: Store, watcher: psycopg.Connection, gate: Gate
) -> None:
    queue = pg_store.queue("q", visibility_timeout_s=60)
    finish = threading.Event()

    def handle(job: JobHandle) -> None:
        if job.payload == "acked":
            finish.wait(LONG_S)
        else:
            gate(job)

    locked, ack, first, release, last = queue.enqueue_batch(
        ["acked", "acked", "released", "released", "released"]
    )
    worker = Running(pg_store, {"q": handle}, concurrency=5, drain_s=1)
    until(lambda: len(gate.begun) == 3)
    with watcher.transaction():
        lock = "SELECT FROM alkstore._job WHERE id = ANY (%s) FOR UPDATE"
        watcher.execute(lock, ([locked, release],))
        finish.set()
        until(lambda: is_gone(queue, ack))
        worker.stop.set()
        worker.join()
    assert worker.error is None
    states = {job_id: record(queue, job_id).state for job_id in (locked, first, release, last)}
    assert states == {
        locked: "processing",
        first: "pending",
        release: "processing",
        last: "pending",
    }


def test_a_locked_job_is_acked_when_its_lock_is_released(
    pg_store: Store, watcher: psycopg.Connection, gate: Gate
) -> None:
    queue = pg_store.queue("q", visibility_timeout_s=60)
    job_id = queue.enqueue(1)
    with running(pg_store, {"q": gate}):
        until(lambda: gate.begun)
        with watcher.transaction():
            watcher.execute("SELECT FROM alkstore._job WHERE id = %s FOR UPDATE", (job_id,))
            gate.open()
            other = queue.enqueue(2)
            until(lambda: is_gone(queue, other))
            assert record(queue, job_id).state == "processing"
        until(lambda: is_gone(queue, job_id))


def test_a_hanging_check_in_does_not_block_jobs(
    pg_store: Store, watcher: psycopg.Connection, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(maintenance, "_INITIAL_DELAY_S", 0.0)
    watcher.execute("""
        CREATE FUNCTION hang() RETURNS trigger LANGUAGE plpgsql
        AS 'BEGIN PERFORM pg_sleep(3600); RETURN NEW; END';
        CREATE TRIGGER hang BEFORE INSERT ON alkstore._activity
        FOR EACH ROW EXECUTE FUNCTION hang()""")
    hangs = "SELECT 1 FROM pg_stat_activity WHERE wait_event = 'PgSleep' AND query ~ 'check_in'"
    queue = pg_store.queue("q", visibility_timeout_s=2)
    with running(pg_store, {"q": lambda job: until_heartbeat(queue, job.id)}, poll_s=600):
        until(lambda: watcher.execute(hangs).fetchall() and is_waiting_for_jobs(pg_store, {"q"}))
        job_id = queue.enqueue(1)
        until(lambda: is_gone(queue, job_id))
    assert watcher.execute(hangs).fetchall() == [(1,)]


# -- privileges ------------------------------------------------------------------------------------


def test_grant_worker_is_enough_to_run_a_worker(
    pg_store: Store, pg_url: str, caplog: pytest.LogCaptureFixture
) -> None:
    queue = pg_store.queue("q", visibility_timeout_s=2)
    ends = [None, alkstore.Fail("never"), alkstore.Retry("later", delay_s=600)]

    def handle(job: JobHandle) -> None:
        until_heartbeat(queue, job.id)
        if error := ends[job.payload]:
            raise error

    jobs = acked, failed, retried = queue.enqueue_batch(range(3))
    with closing(Roles(pg_url)) as roles:
        with (
            alkstore.open(roles.create("worker")) as store,
            running(store, {"q": handle}, concurrency=3),
        ):
            until(lambda: all(settled(queue, job_id)() for job_id in jobs))
        assert is_gone(queue, acked)
        assert record(queue, failed).last_error == "never"
        assert record(queue, retried).retry_error == "later"
        assert ["failed permanently" in text for text in warnings(caplog)] == [True]


def test_a_worker_retries_until_its_role_is_granted_access(
    pg_store: Store, pg_url: str, caplog: pytest.LogCaptureFixture
) -> None:
    queue = pg_store.queue("q")
    job_id = queue.enqueue(1)
    with closing(Roles(pg_url)) as roles:
        url = roles.create("producer")
        with alkstore.open(url) as store, running(store, {"q": lambda job: None}, poll_s=600):
            until(lambda: any("permission denied" in text for text in warnings(caplog)))
            with psycopg.connect(url) as connection:
                name = connection.info.user
            roles.owner.execute("SELECT alkstore.grant_worker(%s)", (name,))
            until(lambda: is_gone(queue, job_id))


def test_a_denied_check_in_is_logged_once_and_jobs_still_run(
    pg_store: Store, pg_url: str, caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    """As after an upgrade, which grants nothing new."""
    monkeypatch.setattr(maintenance, "_INITIAL_DELAY_S", 0.0)
    monkeypatch.setattr(maintenance, "_REFUSED_INTERVAL_S", 0.01)
    queue = pg_store.queue("q")
    with closing(Roles(pg_url)) as roles:
        url = roles.create("worker")
        with psycopg.connect(url) as connection:
            name = connection.info.user
        revoke = "REVOKE EXECUTE ON FUNCTION alkstore.check_in FROM {}"
        roles.owner.execute(SQL(revoke).format(Identifier(name)))
        with alkstore.open(url) as store, running(store, {"q": lambda job: None}, worker_id="w"):
            until(lambda: warnings(caplog))
            job_id = queue.enqueue(1)
            until(lambda: is_gone(queue, job_id))
            roles.owner.execute("SELECT alkstore.grant_worker(%s)", (name,))
            workers = "SELECT worker_id FROM alkstore.workers"
            until(lambda: roles.owner.execute(workers).fetchall() == [("w",)])
    denied = "permission denied for function check_in"
    denied += "; grant the role access with alkstore.grant_worker"
    assert warnings(caplog) == [f"queue 'q': check-in failed: {denied}; jobs are not affected"]


def test_a_worker_reconnects_when_the_server_is_read_only(
    pg_url: str, watcher: psycopg.Connection, caplog: pytest.LogCaptureFixture
) -> None:
    """As after a failover, with several hosts in the URL; here a new connection is writable."""
    database = watcher.info.dbname
    with alkstore.open(pg_url) as store:
        job_id = store.queue("q").enqueue(1)
        watcher.execute(f'ALTER DATABASE "{database}" SET default_transaction_read_only = on')
        with running(store, {"q": lambda job: None}, poll_s=600):
            until(lambda: "cannot execute" in caplog.text)
            watcher.execute(f'ALTER DATABASE "{database}" RESET default_transaction_read_only')
            until(lambda: is_gone(store.queue("q"), job_id))


def test_a_worker_runs_in_a_custom_schema(empty_pg_url: str) -> None:
    alkstore.install(empty_pg_url, schema="Jobs-2")
    with alkstore.open(empty_pg_url, schema="Jobs-2") as store:
        queue = store.queue("q", visibility_timeout_s=2)

        def handle(job: JobHandle) -> None:
            until_heartbeat(queue, job.id)

        with running(store, {"q": handle}, poll_s=600):
            until(lambda: is_waiting_for_jobs(store, {"q"}))
            job_id = queue.enqueue(1)
            until(lambda: is_gone(queue, job_id))


def test_shutdown_finishes_while_the_server_is_down(
    caplog: pytest.LogCaptureFixture, gate: Gate
) -> None:
    with Server() as server:
        alkstore.install(server.url)
        with alkstore.open(server.url) as store:
            store.queue("q").enqueue(1)
            worker = Running(store, {"q": gate}, drain_s=1)
            until(lambda: gate.begun)
            server.stop("fast")
            gate.open()
            until(lambda: any("queue 'q': ack failed" in text for text in warnings(caplog)))
            began = time.monotonic()
            worker.stop.set()
            worker.join()
            assert worker.error is None
            assert time.monotonic() - began < 40
    assert "job 1 in queue 'q': the ack could not be sent; the job may run again" in warnings(
        caplog
    )
    until(lambda: not handlers_alive())


def test_acks_are_sent_in_job_id_order() -> None:
    acks = [(*claim, "ack", None, None) for claim in [(10, 1), (9, 2), (11, 3)]]
    [batch] = calls._settle_batches("q", acks)
    assert batch == {"queue": "q", "job_ids": "{9,10,11}", "attempts": "{2,1,3}"}


@pytest.mark.parametrize(
    "privilege",
    [
        "SELECT ON alkstore.limit_usage",
        "SELECT ON alkstore._postponed_parents",
        "EXECUTE ON FUNCTION alkstore.claim_with_capacity",
        "EXECUTE ON FUNCTION alkstore.settle_batch",
        "EXECUTE ON FUNCTION alkstore.next_due",
        "EXECUTE ON FUNCTION alkstore.active_tenants",
    ],
)
def test_a_burst_worker_raises_a_permission_error(pg_url, roles, privilege):
    with alkstore.open(pg_url) as owner:
        owner.queue("q").enqueue("ready")
        owner.queue("q").enqueue("delayed", delay_s=600)
    url = roles.create("worker")
    role = psycopg.conninfo.conninfo_to_dict(url)["user"]
    roles.owner.execute(f'REVOKE {privilege} FROM "{role}"')
    with alkstore.open(url) as store:
        worker = alkstore.Worker(store, {"q": lambda job: None}, burst=True, tenants=True)
        with pytest.raises(psycopg.errors.InsufficientPrivilege, match=privilege.split(".")[1]):
            worker.run()
