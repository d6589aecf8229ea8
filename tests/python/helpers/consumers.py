"""Runs queue and stream consumers in threads, and observes their activity."""

import logging
import threading
from collections.abc import Callable
from contextlib import closing
from datetime import timedelta
from itertools import pairwise
from types import NoneType
from typing import Any, cast
from weakref import WeakKeyDictionary

import psycopg
import pytest

from alkstore import Event, JobHandle, Queue, StopToken, Store, Stream
from alkstore._calls import sqlite
from alkstore._consume import queue as queue_consumer
from alkstore._consume import stream as stream_consumer
from alkstore._consume.claimers import Claimers
from alkstore._consume.polls import Poller
from alkstore._consume.queue_state import State
from alkstore._engines.notifier import Notifier
from alkstore._engines.postgres.notifier import _Channels
from alkstore._engines.sqlite.engine import SqliteSession
from alkstore.stop import Wakeup
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import JOBS, execute

# A poll_s that is longer than any test, so a job can arrive only by a wake-up or by becoming due.
NEVER_S = 600.0
SOON = timedelta(seconds=60)  # how late a due job may be on a slow machine


class Consumer:
    """Runs Queue.consume in a thread and passes each job to `work`, which acks by default.

    `join` fails unless the thread ended with an exception of type `ends_with`, or by default with
    none.
    """

    def __init__(
        self,
        queue: Queue,
        worker_id: str = "w",
        *,
        work: Callable[[JobHandle], object] = JobHandle.ack,
        poll_s: float = NEVER_S,
        ends_with: type[BaseException | None] = NoneType,
        **options: Any,
    ) -> None:
        self.jobs: list[JobHandle] = []
        self._error: BaseException | None = None
        self._ends_with = ends_with
        self.stop = StopToken()
        self._work = work
        self._iterator: Any = queue.consume(worker_id, stop=self.stop, poll_s=poll_s, **options)
        self._thread = threading.Thread(target=self._run, name=worker_id, daemon=True)
        self._thread.start()

    def _run(self) -> None:
        try:
            with closing(self._iterator):
                for job in self._iterator:
                    self._work(job)
                    self.jobs.append(job)
        except BaseException as error:
            self._error = error

    @property
    def payloads(self) -> list[Any]:
        return [job.payload for job in self.jobs]

    def expect(self, *payloads: object) -> None:
        """Wait until these jobs are done, and no others."""
        until(lambda: len(self.jobs) >= len(payloads))
        assert self.payloads == list(payloads)

    def join(self) -> None:
        self._thread.join(60)
        assert not self._thread.is_alive()
        if type(self._error) is not self._ends_with:
            raise AssertionError(f"it ended with {self._error!r}") from self._error

    def __enter__(self) -> Consumer:
        return self

    def __exit__(self, *_: object) -> None:
        if self._ends_with is NoneType:  # otherwise the expected exception ends the thread
            self.stop.set()
        self.join()


class StreamConsumerThread(Consumer):
    """Runs Stream.consume in a thread, like Consumer. `jobs` holds the events."""

    def __init__(
        self,
        stream: Stream,
        consumer: str = "c",
        *,
        work: Callable[[Event], object] = lambda event: None,
        **options: Any,
    ) -> None:
        super().__init__(cast("Any", stream), consumer, work=cast("Any", work), **options)


def ignore_other_transactions(monkeypatch: pytest.MonkeyPatch) -> None:
    """Stop consumers from checking for jobs when unrelated transactions end, such as check-ins."""
    monkeypatch.setattr(_Channels, "_in_progress_xids", lambda _: set())


class ConsumerSpy:
    """Records which consumers in this process are waiting, checking for jobs and claiming."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.looks: list[tuple[str, int]] = []  # worker ID and number of jobs found
        self.claims: list[str] = []  # worker IDs of the claims, each of which takes a lock
        self.polls = 0  # that SQLite's notifiers have started
        self._wakeups: set[Wakeup] = set()
        self._requested: dict[Notifier, set[str]] = {}
        self._watch_wakeups(monkeypatch)
        self._watch_listeners(monkeypatch)
        self._watch_polls(monkeypatch)
        self._watch_looks(monkeypatch)
        self._watch_claims(monkeypatch)

    def waiting(self, consumers: int) -> bool:
        """Return True if exactly this many consumers are waiting with no wake-up pending."""
        return len(self._wakeups) == consumers

    def all_subscribed(self) -> bool:
        """Return True once listeners have subscribed to every queue and sent initial wake-ups."""
        return all(
            {s.queue for s in list(notifier._subscriptions)} <= asked
            for notifier, asked in list(self._requested.items())
        )

    def clear(self) -> None:
        self.looks.clear()
        self.claims.clear()

    def _watch_wakeups(self, monkeypatch: pytest.MonkeyPatch) -> None:
        waiting_wakeups = self._wakeups

        class WatchedWakeup(Wakeup):
            def __init__(self) -> None:
                super().__init__()
                self._lock = threading.RLock()

            def notify(self) -> None:
                # SimpleQueue hands an item straight to the waiting thread, so an
                # empty queue does not show that the thread will stay asleep.
                with self._lock:
                    waiting_wakeups.discard(self)
                    super().notify()

            def wait(self, timeout_s: float | None = None) -> bool:
                with self._lock:
                    if self._pending.empty():
                        waiting_wakeups.add(self)
                try:
                    return super().wait(timeout_s)
                finally:
                    waiting_wakeups.discard(self)

        for waiting in (queue_consumer, stream_consumer):
            monkeypatch.setattr(waiting, "Wakeup", WatchedWakeup)

    def _watch_listeners(self, monkeypatch: pytest.MonkeyPatch) -> None:
        listen = _Channels.listen

        def watched(channels: _Channels, wanted: frozenset[str]) -> float:
            self._requested[channels._notifier] = set()
            pause_s = listen(channels, wanted)
            self._requested[channels._notifier] = set(channels._requested)
            return pause_s

        monkeypatch.setattr(_Channels, "listen", watched)

    def _watch_polls(self, monkeypatch: pytest.MonkeyPatch) -> None:
        data_version = SqliteSession.data_version

        def watched(session: SqliteSession) -> tuple[int, int]:
            self.polls += 1
            return data_version(session)

        monkeypatch.setattr(SqliteSession, "data_version", watched)

    def _watch_looks(self, monkeypatch: pytest.MonkeyPatch) -> None:
        """A look is a claim, or a poll that takes the place of one."""
        claim, poll = Claimers.claim, Poller.poll
        create, worker_ids = Claimers.__init__, WeakKeyDictionary()

        def watched_init(claimers: Claimers, *arguments: Any, **options: Any) -> None:
            create(claimers, *arguments, **options)
            worker_ids[claimers.poller] = claimers._worker_id

        def watched_claim(claimers: Claimers, *arguments: Any) -> Any:
            jobs = claim(claimers, *arguments)
            self.looks.append((claimers._worker_id, len(jobs)))
            return jobs

        def watched_poll(poller: Poller, session: Any, due: Any, will_write: bool) -> Any:
            unclaimed = [
                queue_state for queue_state in due if queue_state.state is not State.JUST_EMPTIED
            ]
            still_due = poll(poller, session, due, will_write)
            self.looks += [(worker_ids[poller], 0) for c in unclaimed if c not in still_due]
            return still_due

        monkeypatch.setattr(Claimers, "claim", watched_claim)
        monkeypatch.setattr(Poller, "poll", watched_poll)
        monkeypatch.setattr(Claimers, "__init__", watched_init)

    def _watch_claims(self, monkeypatch: pytest.MonkeyPatch) -> None:
        run_round = sqlite.run_round

        def watched(execute: Any, work: Any) -> Any:
            self.claims += [work.worker_id] * len(work.wanted)
            return run_round(execute, work)

        monkeypatch.setattr(sqlite, "run_round", watched)


# Excludes observers, whose sessions briefly outlive their connections and must not be counted.
OBSERVED = "datname = current_database() AND application_name <> 'observer'"


def observer(url: str) -> psycopg.Connection[Any]:
    """Open a connection that the OBSERVED condition excludes."""
    return psycopg.connect(url, autocommit=True, application_name="observer")


def listening(url: str) -> list[int]:
    """Return the PIDs of the backends that have subscribed to wake-up notifications."""
    with observer(url) as connection:
        rows = connection.execute(f"""
            SELECT DISTINCT pid FROM pg_stat_activity JOIN pg_locks USING (pid)
            WHERE {OBSERVED} AND locktype = 'advisory' AND mode = 'ShareLock' AND objsubid = 1""")
        return [pid for (pid,) in rows]


def until_idle(seen: ConsumerSpy, target: str, consumers: int = 1, listeners: int = 1) -> None:
    """Wait until the consumers have found no jobs, are asleep, and can be woken by a new job."""
    until(lambda: seen.waiting(consumers))
    if target.startswith("postgresql:"):
        until(lambda: len(listening(target)) == listeners and seen.all_subscribed())
    until(lambda: seen.waiting(consumers))


def notifier_threads() -> list[threading.Thread]:
    return [thread for thread in threading.enumerate() if thread.name == "notifier"]


def states(store: Store, engine: str) -> list[tuple[Any, ...]]:
    """Return each job's ID, state, and number of attempts excluding releases."""
    columns = "job_id, state, attempts - released"
    rows = execute(store, f"SELECT {columns} FROM {JOBS[engine]} ORDER BY job_id")
    return [tuple(row) for row in rows]


def assert_no_flood(caplog: pytest.LogCaptureFixture) -> None:
    """Assert that warnings are throttled to one a second, allowing for delays in writing them."""
    timestamps = [r.created for r in caplog.records if r.levelno == logging.WARNING]
    assert all(second - first >= 0.5 for first, second in pairwise(timestamps)), caplog.messages
