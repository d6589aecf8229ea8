"""Everything that the simulation replaces in the package. No policy or constant is among it."""

import sqlite3
import sys
import threading
import time
from contextlib import ExitStack, contextmanager, nullcontext
from functools import partial
from types import SimpleNamespace
from unittest.mock import patch

from alkstore._consume import maintenance, queue, scheduler, stream
from alkstore._consume.claimed_job import ClaimedJob
from alkstore._engines import notifier
from alkstore._engines.postgres import connections, pool
from alkstore._engines.postgres import notifier as postgres_notifier
from alkstore._engines.postgres.engine import PostgresSession
from alkstore._engines.sqlite import notifier as sqlite_notifier
from alkstore._engines.sqlite.engine import SqliteSession
from alkstore.stop import Wakeup
from alkstore.worker import dispatcher, heartbeats
from alkstore.worker.executors.base import InProcessExecutor
from alkstore.worker.state import Health
from tests.simulation.loop import SWITCH_S, Signal

ON_REAL_TIME = (connections, pool)  # they wait for the real server
IMPORTED_LAZILY = (queue, scheduler, stream)  # only a loaded module's clock can be replaced


@contextmanager
def replaced(simulation):
    """Each of the functions below yields an owner, an attribute's name and its replacement."""
    with ExitStack() as stack:
        for replacements in (clock_and_chance, threads, calls, notifications):
            for owner, name, replacement in replacements(simulation):
                stack.enter_context(patch.object(owner, name, replacement))
        yield


def clock_and_chance(simulation):
    loop = simulation.loop
    clock = SimpleNamespace(monotonic=lambda: loop.now, sleep=loop.sleep, time=loop.time)
    for name, module in list(sys.modules.items()):
        if name.startswith("alkstore.") and module not in ON_REAL_TIME:
            if vars(module).get("time") is time:
                yield module, "time", clock
            if "monotonic" in vars(module):
                yield module, "monotonic", clock.monotonic
            if "SystemRandom" in vars(module):
                yield module, "SystemRandom", lambda: simulation.random(f"{loop.process.name} os")
    yield ClaimedJob, "__hash__", lambda claimed: hash(claimed.key)  # fixes the order of sets

    def connect(*arguments, original=sqlite3.connect, **options):
        connection = original(*arguments, **options)
        connection.create_function("unixepoch", 0, lambda: int(loop.time()))
        return connection

    def on_virtual_clock(session, call):
        return call._replace(sql=call.sql.replace("clock_timestamp()", "public.virtual_now()"))

    yield sqlite3, "connect", connect
    yield PostgresSession, "_in_schema", on_virtual_clock


def threads(simulation):
    loop = simulation.loop

    class Thread:
        def __init__(self, target, **options):
            self._target, ended = target, Signal(loop)
            self._on_end, self.join = ended.notify, ended.wait

        def start(self):
            loop.spawn(lambda: (self._target(), self._on_end()))

    class Executor(InProcessExecutor):
        running = nullcontext
        cancel = cancel_all = lambda *_: None

        def submit(self, claimed, route):
            loop.spawn(partial(self._run, claimed, route))

        def _run(self, claimed, route):
            try:
                route.handler(claimed.job)
            except Exception as error:
                self._report(claimed, error)
            else:
                self._report(claimed, None)

    def start_executors(settings, routes, shutdown, caller, on_outcome, on_handlers):
        return nullcontext({False: Executor(settings, shutdown, caller, on_outcome)})

    def start_round(health, original=Health.start_round):
        simulation.checks.rounds += 1
        loop.sleep(SWITCH_S)  # so that time passes even if the dispatcher spins
        original(health)

    for module in (notifier, heartbeats, maintenance):
        yield module, "threading", SimpleNamespace(**{**vars(threading), "Thread": Thread})
    yield Wakeup, "__init__", lambda wakeup: Signal.__init__(wakeup, loop)
    yield Wakeup, "notify", Signal.notify
    yield Wakeup, "wait", Signal.wait
    yield dispatcher, "start_executors", start_executors
    yield Health, "start_round", start_round


def calls(simulation):
    """Pass each call through its process, which adds delays and faults."""
    is_executing = False  # a round consists of further calls

    def execute(original, session, work):
        nonlocal is_executing
        is_executing = True
        try:
            with simulation.database.statement():
                return original(session, work)
        finally:
            is_executing = False

    def through_process(original):
        def call(session, work):
            if is_executing:
                return original(session, work)
            return simulation.loop.process.call(partial(execute, original, session), work)

        return call

    for session in (PostgresSession, SqliteSession):
        for name in ("execute", "run_round"):
            yield session, name, through_process(getattr(session, name))


def notifications(simulation):
    loop, connection_class = simulation.loop, connections.Connection

    class Watch(Signal):
        """Stands for PostgreSQL's selector, and for SQLite's file watch."""

        register = is_inherited = read_writes = record_poll = lambda *_: False
        interrupt = Signal.notify

        def __init__(self, path=None):
            super().__init__(loop)
            self.process = loop.process

        def __enter__(self):
            simulation.database.watches.append(self)
            return self

        def __exit__(self, *error):
            simulation.database.watches.remove(self)

        def is_trusted(self):
            return True

        def select(self, timeout_s):
            if not self.wait(timeout_s):
                return []
            loop.sleep(simulation.scenario.round_trip_s / 2)
            return [(SimpleNamespace(fileobj=None), 1)]

    def subscriptions_changed(notifier):
        notifier._became_idle.notify()
        for watch in simulation.database.watches:
            if watch.process is loop.process:
                watch.interrupt()

    # The server sends notifications and frees locks in its own time. A round trip waits for that.
    def notifies(connection, timeout, original=connection_class.notifies):
        connection.execute("")
        return original(connection, timeout=timeout)

    def close(connection, original=connection_class.close):
        if not connection.closed:
            connection.pgconn.exec_(b"SELECT pg_advisory_unlock_all()")
        original(connection)

    yield postgres_notifier, "DefaultSelector", Watch
    yield sqlite_notifier, "watching", Watch
    yield postgres_notifier.PostgresNotifier, "_subscriptions_changed", subscriptions_changed
    yield connection_class, "notifies", notifies
    yield connection_class, "close", close
    if "no notifications" in simulation.scenario.modes:
        yield notifier.Notifier, "_run", lambda notifier: None
