"""Keeps an application's worker going while a shard of a router is down."""

import logging
import threading
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from contextlib import AbstractContextManager, contextmanager, suppress

from ...._calls import Execute
from ...._calls.arguments import split_tenant, tenant_prefix
from ...._calls.deploy import reachable_limits, reachable_settings
from ....errors import Busy, Unavailable
from ....results import Limit
from ....stop import StopToken
from ....store import Store
from ....worker.admission import Admission
from ..declarations import NO_LIMIT
from ..execution.dead_jobs import default_notice_queue
from ..schedules.upkeep import OUTAGE_FIRE_S, fire_reachable
from .settings import LIMIT_VIEWS, Change
from .startup import Startup

log = logging.getLogger("alkstore")

_JOIN_TIMEOUT_S = 8.0  # enough to resign as the scheduler and to give up the lease
_OUTAGE_CHECK_S = 1.0  # how often a slow startup checks whether a shard is down


def _is_shard_down(store: Store, execute: Execute) -> bool:
    with suppress(Exception):  # the startup or the dispatcher reports it
        try:
            execute(store._calls.queue_settings())
        except Unavailable:
            execute(reachable_settings())  # fails if the router itself is down
            return True
    return False


def is_partial_outage(store: Store, execute: Execute, queues: Iterable[str]) -> bool:
    """True if a shard is down, but another one has a part of these queues."""
    if store._engine.is_router and _is_shard_down(store, execute):
        for queue in queues:
            with suppress(Exception):  # for a spread queue, any shard can answer
                execute(store._calls.next_due(default_notice_queue(queue)))
                return True
    return False


def _prepare(startup: Startup, queue: str) -> str | None:
    """Store the declarations that one queue's jobs need, or return why that is impossible.

    Raises Unavailable if the queue is unreachable.
    """
    store, base = startup.application.store, split_tenant(queue)[0]
    stored: dict[tuple[str, str], list[object]] = defaultdict(list)  # a value for each copy
    for name, keep_s, notices in store._engine.execute(reachable_settings(queue)):
        stored["set_history", name].append(keep_s)
        stored["set_dead_notice", name].append(notices)
    histories = [("set_history", name) for name in (base, queue)]
    if not {base, queue}.isdisjoint(startup.application.settings.results.values()) and not any(
        startup.settings.get(item, any(stored[item])) for item in histories
    ):
        return "it has no history to keep results in"
    items = [("set_dead_notice", base), ("set_dead_notice", queue), *histories]
    items += [("set_shared_limit", base), ("set_limit", base)]
    items += [("set_limit", tenant_prefix(base)), ("set_limit", queue)]
    items = [it for it in items if it in startup.settings and it not in startup.stored_early]
    for call in LIMIT_VIEWS.keys() & dict(items):
        for name, *values in store._engine.execute(reachable_limits(LIMIT_VIEWS[call], queue)):
            stored[call, name].append(Limit(*values))
    for item in dict.fromkeys(items):
        for value in stored[item] or [NO_LIMIT if item[0] in LIMIT_VIEWS else None]:
            change = Change(*item, startup.settings[item], value)
            if change.value != value:
                try:
                    change.apply(store)
                except Exception as error:
                    return f"cannot set {change.subject}: " + str(error).partition("\n")[0]
                startup.stored_early.add(item)
                log.info("%s", change.describe())
                break
    return None


@contextmanager
def despite_outage(
    startup: Startup,
    declared: AbstractContextManager[None],
    stop: StopToken,
    on_error: Callable[[Exception], None],
) -> Iterator[Admission | None]:
    """Enter `declared` in a thread, and wait for that unless a shard is down. Errors set `stop`.

    During an outage, this yields the admission of the queues that have their declared settings.
    Until `declared` has started the scheduler, another thread fires the schedules.
    """
    store = startup.application.store
    settled, done = threading.Event(), threading.Event()
    admission = Admission(lambda queue: _prepare(startup, queue), store._engine.log_throttled)
    errors: list[Exception] = []

    def fire() -> None:
        # The startup reports other errors, such as a missing privilege.
        with suppress(Exception), store._engine.session() as session:
            while not (settled.is_set() or stop.is_set()):
                try:
                    stop.wait(fire_reachable(session.calls, session.execute))
                except Busy, Unavailable:
                    stop.wait(OUTAGE_FIRE_S)

    def run() -> None:
        try:
            with declared:
                admission.admits_all = not stop.is_set()  # a stop cuts the startup short
                settled.set()
                done.wait()
        except Exception as error:
            errors.append(error)
            settled.set()
            stop.set()

    thread = threading.Thread(target=run, name="startup", daemon=True)
    thread.start()
    try:
        while not (settled.wait(_OUTAGE_CHECK_S) or _is_shard_down(store, store._engine.execute)):
            pass
        if settled.is_set():
            if errors:
                raise errors.pop()
            yield None
            return
        log.warning(
            "a shard is unreachable, so the worker starts with the stored settings; "
            "changes to periodic tasks wait until the shard is back"
        )
        if startup.runs_scheduler:
            threading.Thread(target=fire, name="scheduler", daemon=True).start()
        # If the home shard is down, this still shows whether a spread queue's tenants can run.
        admission.start(map(default_notice_queue, startup.served), stop)
        yield admission
    finally:
        stop.set()
        done.set()
        thread.join(_JOIN_TIMEOUT_S)
        if errors:
            on_error(errors.pop())
