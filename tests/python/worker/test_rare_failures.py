"""Worker and consume() under rare failures, such as unprintable exceptions and full disks."""

import logging
import sqlite3
import threading
import time
from collections import Counter
from pathlib import Path
from typing import Any

import psycopg
import pytest
from psycopg.sql import SQL, Identifier

import alkstore
from alkstore import Fail, JobHandle, Retry, StopToken, Store, Unavailable
from alkstore._engines.interface import Session
from alkstore._engines.sqlite import engine as sqlite
from alkstore._engines.sqlite.connections import switch_to_wal
from alkstore._engines.sqlite.engine import SqliteSession
from alkstore.worker.in_flight import InFlight
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import (
    is_gone,
    locked,
    outcomes_of,
    record,
    running,
    settled,
    until_heartbeat,
    warnings,
)

pytestmark = pytest.mark.slow

# -- what a handler raises or returns -------------------------------------------------------------


class NotesRaise(Exception):
    __notes__ = property(lambda self: 1 / 0)


class FailWhoseTextExits(Fail):
    def __str__(self) -> str:
        raise SystemExit


class RetryWhoseTextInterrupts(Retry):
    def __str__(self) -> str:
        raise KeyboardInterrupt


UNPRINTABLE: list[tuple[BaseException, str]] = [
    (NotesRaise(), "NotesRaise"),
    (SyntaxError("bad", ("f", 1, "no offset", "text")), "SyntaxError"),  # type: ignore[arg-type]
    (FailWhoseTextExits(), "FailWhoseTextExits"),
    (RetryWhoseTextInterrupts(delay_s=1000), "RetryWhoseTextInterrupts"),
]


def test_an_unprintable_exception_does_not_kill_the_handler_thread(
    store: Store, caplog: pytest.LogCaptureFixture
) -> None:
    queue = store.queue("q", backoff_base_s=1000)

    def handle(job: JobHandle) -> None:
        raise UNPRINTABLE[job.payload][0]

    with caplog.at_level(logging.INFO, "alkstore"):
        jobs = queue.enqueue_batch(range(len(UNPRINTABLE)))
        with running(store, {"q": handle}):
            until(lambda: all(settled(queue, job_id)() for job_id in jobs))
    told = [(job := record(queue, job_id)).last_error or job.retry_error for job_id in jobs]
    for text, (_, name) in zip(told, UNPRINTABLE, strict=True):
        assert name in (text or "")  # newer Python versions add details to the name
    states = [record(queue, job_id).state for job_id in jobs]
    assert states == ["pending", "pending", "dead", "pending"]


class Unbound:
    """Behaves like a lazy proxy that is not bound to an object."""

    __class__ = property(lambda self: 1 / 0)


def test_a_handler_may_return_an_object_whose_class_lookup_raises(store: Store) -> None:
    queue = store.queue("q")
    job_id = queue.enqueue(1)
    with running(store, {"q": lambda job: Unbound()}):
        until(settled(queue, job_id))
    assert queue.get_job(job_id) is None


# -- databases that cannot be written for a while -------------------------------------------------


def test_a_connection_opened_while_the_file_was_read_only_is_reopened(
    sqlite_path: Path, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    read_only = True

    def switch(connection: sqlite3.Connection, busy_timeout_s: float) -> None:
        switch_to_wal(connection, busy_timeout_s)
        if read_only:  # root ignores file modes; this gives the same error code
            connection.execute("PRAGMA query_only = ON")

    begun: Counter[int] = Counter()

    def handle(job: JobHandle) -> None:
        nonlocal read_only
        begun[job.id] += 1
        until(lambda: any("queue 'q': heartbeat failed" in text for text in warnings(caplog)))
        read_only = False
        until_heartbeat(queue, job.id)

    with alkstore.open(sqlite_path) as store:
        queue = store.queue("q", visibility_timeout_s=10)
        monkeypatch.setattr(sqlite, "switch_to_wal", switch)
        job_id = queue.enqueue(1)
        with running(store, {"q": handle}):
            until(lambda: is_gone(queue, job_id))
    assert begun == {job_id: 1}


NO_SPACE = """
    CREATE FUNCTION public.no_space() RETURNS trigger LANGUAGE plpgsql AS $$
    BEGIN RAISE EXCEPTION 'could not extend file' USING ERRCODE = 'disk_full'; END $$;
    CREATE TRIGGER no_space BEFORE DELETE ON alkstore._job
    FOR EACH ROW EXECUTE FUNCTION public.no_space()"""


def test_heartbeats_keep_the_lease_while_a_full_disk_blocks_the_ack(
    pg_url: str, caplog: pytest.LogCaptureFixture
) -> None:
    begun: Counter[int] = Counter()

    def handle(job: JobHandle) -> None:
        begun[job.id] += 1

    with (
        alkstore.open(pg_url) as store,
        psycopg.connect(pg_url, autocommit=True) as connection,
    ):
        connection.execute(NO_SPACE)
        queue = store.queue("q", visibility_timeout_s=10)
        job_id = queue.enqueue(1)
        with running(store, {"q": handle}):
            until(lambda: any("queue 'q': ack failed" in text for text in warnings(caplog)))
            until_heartbeat(queue, job_id)
            connection.execute("DROP TRIGGER no_space ON alkstore._job")
            until(lambda: is_gone(queue, job_id))
    assert begun == {job_id: 1}
    assert {text for text in warnings(caplog) if "heartbeats" not in text} == {
        "queue 'q': ack failed: PostgreSQL cannot be used: could not extend file; sending it again"
    }


def test_a_read_only_server_raises_unavailable_and_the_scheduler_recovers(
    pg_url: str, caplog: pytest.LogCaptureFixture
) -> None:
    with (
        alkstore.open(pg_url) as store,
        psycopg.connect(pg_url, autocommit=True) as connection,
    ):
        store.schedule("s", "@every 1s", "q", 1)
        database = SQL("ALTER DATABASE {} ").format(Identifier(connection.info.dbname))
        connection.execute(database + SQL("SET default_transaction_read_only = on"))
        refused = "PostgreSQL cannot be used: cannot execute {} in a read-only transaction"
        with alkstore.open(pg_url) as later, pytest.raises(Unavailable) as raised:
            later.queue("q").enqueue(1)
        assert str(raised.value) == refused.format("setval()")  # a first enqueue checks the IDs
        stop = StopToken()
        runner = threading.Thread(target=store.run_schedules, args=(stop,))
        runner.start()
        logged = f"scheduler: {refused.format('INSERT')}; trying again in 0.1 s"
        until(lambda: logged in warnings(caplog))
        connection.execute(database + SQL("RESET default_transaction_read_only"))
        until(lambda: store.queue("q").next_due())
        stop.set()
        runner.join(30)
        assert not runner.is_alive()


@pytest.fixture
def claims_ahead(monkeypatch: pytest.MonkeyPatch) -> None:
    """Force full prefetching, as after a series of fast jobs on an unloaded machine."""
    monkeypatch.setattr(InFlight, "_prefetch_target", lambda in_flight: 100)


@pytest.mark.usefixtures("claims_ahead")
@pytest.mark.parametrize("stops", [False, True])
@pytest.mark.sampled
def test_a_failed_release_is_retried(
    target: str, engine: str, monkeypatch: pytest.MonkeyPatch, stops: bool
) -> None:
    tried: list[str] = []
    kind = SqliteSession if engine == "sqlite" else Session
    run_round = kind.run_round

    def watched(session: Any, work: Any) -> Any:
        try:
            return run_round(session, work)
        finally:
            tried.extend(outcomes_of(work))

    def handle(job: JobHandle) -> None:
        if job.payload == "long":  # all others are claimed already
            with locked(target):
                if stops:
                    worker.stop.set()
                until(lambda: "release" in tried)
            until(lambda: all(record(queue, job_id).released for job_id in behind))

    monkeypatch.setattr(kind, "run_round", watched)
    with alkstore.open(target, busy_timeout_s=0.1) as store, alkstore.open(target) as observer:
        queue = observer.queue("q")
        with running(store, {"q": handle}) as worker:
            with observer.transaction() as tx:  # the handler needs these names
                long, *behind = queue.enqueue_batch(["long", *range(20)], tx=tx)
            until(lambda: is_gone(queue, long))


# -- prefetched jobs behind unexpectedly slow handlers ---------------------------------------------


@pytest.mark.usefixtures("claims_ahead")
def test_jobs_prefetched_for_a_second_are_released_even_behind_shorter_jobs(store: Store) -> None:
    queue = store.queue("q")
    slow = queue.enqueue_batch(range(12))
    with running(store, {"q": lambda job: time.sleep(0.4)}):
        until(lambda: any((job := queue.get_job(id)) and job.released for id in slow))
        until(lambda: is_gone(queue, *slow))
