"""Keeps an application's worker going while a shard of a router with spread queues is down."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterable, Iterator
from contextlib import AbstractContextManager, contextmanager, suppress

from ...calls import Execute
from ...calls.deploy import reachable_limits, reachable_settings
from ...errors import Busy, Unavailable
from ...job import Limit
from ...stop import StopToken
from ...store import Store
from ..declarations import NO_LIMIT
from ..execution.dead_jobs import default_notice_queue
from ..schedules.upkeep import OUTAGE_FIRE_S, fire_reachable
from .settings import LIMIT_VIEWS, Declared

_JOIN_TIMEOUT_S = 8.0  # enough to resign as the scheduler and to give up the lease


def may_start_early(store: Store, declared: Declared) -> bool:
    """True if a shard is down, and the other shards already have the declared settings."""
    if store._engine.is_router:
        with suppress(Exception):  # the ordinary startup reports it
            try:
                store._execute(store._calls.queue_settings)
            except Unavailable:
                return _reachable_shards_have(store, declared)
    return False


def _reachable_shards_have(store: Store, declared: Declared) -> bool:
    """Compare each shard's copy of the settings. Raises Unavailable if no queue is spread."""
    stored: list[tuple[tuple[str, str], object]] = []
    with store._engine.session() as session:
        for queue, keep_s, notices in session.execute(reachable_settings()):
            stored += [(("set_history", queue), keep_s), (("set_dead_notice", queue), notices)]
        for call, view in LIMIT_VIEWS.items():
            rows = session.execute(reachable_limits(view))
            stored += [((call, queue), Limit(*values)) for queue, *values in rows]
    needed = {item for item, value in declared.items() if value not in (None, NO_LIMIT)}
    return needed <= dict(stored).keys() and all(declared.get(i, it) == it for i, it in stored)


def is_partial_outage(store: Store, execute: Execute, queues: Iterable[str]) -> bool:
    """True if a shard is down, but another one has a part of these queues."""
    if not store._engine.is_router:
        return False
    with suppress(Exception):
        try:
            execute(store._calls.queue_settings())
        except Unavailable:
            execute(reachable_settings())  # needs a spread queue
            for queue in queues:
                with suppress(Unavailable):  # for a spread queue, any shard can answer
                    execute(store._calls.next_due(default_notice_queue(queue)))
                    return True
    return False


@contextmanager
def in_background(
    startup: AbstractContextManager[None],
    stop: StopToken,
    on_error: Callable[[Exception], None],
    fire_in: Store | None,
) -> Iterator[None]:
    """Enter `startup` in a thread, and leave it after the block. An error sets `stop`.

    Until `startup` has started the scheduler, another thread fires the schedules of `fire_in`.
    """
    started, done = threading.Event(), threading.Event()

    def fire(store: Store) -> None:
        # The startup reports other errors, such as a missing privilege.
        with suppress(Exception), store._engine.session() as session:
            while not (started.is_set() or stop.is_set()):
                try:
                    stop.wait(fire_reachable(session.calls, session.execute))
                except (Busy, Unavailable):
                    stop.wait(OUTAGE_FIRE_S)

    def run() -> None:
        try:
            with startup:
                started.set()
                done.wait()
        except Exception as error:
            on_error(error)
            stop.set()

    thread = threading.Thread(target=run, name="startup", daemon=True)
    thread.start()
    if fire_in is not None:
        threading.Thread(target=fire, args=[fire_in], name="scheduler", daemon=True).start()
    try:
        yield
    finally:
        stop.set()
        done.set()
        thread.join(_JOIN_TIMEOUT_S)
