"""Runs an application: stores its declarations, then runs its scheduler beside its worker."""

from __future__ import annotations

import logging
import threading
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, nullcontext
from functools import partial
from typing import TYPE_CHECKING, Any, NamedTuple, TypeAlias

from ..calls.arguments import split_tenant
from ..engines.retries import retry
from ..errors import AlkstoreError, is_missing_privilege
from ..job import JobHandle, Limit
from ..stop import StopToken, UntilStopped
from ..store import Store
from ..worker import HandlerLookup, Route, Worker
from ..worker.lifespan import Lifespan
from .declarations import NO_LIMIT, PeriodicTask, describe_limited
from .periodic import maintaining, register, run_scheduler
from .settings import QueueSettings

if TYPE_CHECKING:
    from asyncio import AbstractEventLoop

log = logging.getLogger("alkstore")

FindRoute: TypeAlias = Callable[[JobHandle[Any]], Route]

_RESIGN_TIMEOUT_S = 5.0  # an unresponsive database must not hold up the shutdown
_SWEEP_S = 60.0


class Application(NamedTuple):
    """An application's database, tasks, periodic tasks, limits and queue settings."""

    name: str  # identifies the schedules that the application owns
    store: Store
    queues: Sequence[str]
    route: FindRoute  # finds a task by its name, so it also serves queues that are not declared
    periodic: Sequence[PeriodicTask]
    task_names: Sequence[str] = ()  # for the log
    database: str = ""  # for the log, so without a password
    limits: Mapping[str, Limit] = {}  # by the result of limit_name()
    lists_all_queues: bool = False  # if so, a limit on any other queue causes a warning
    has_default_name: bool = False  # such a name changes when the application's module moves
    lifespan: Lifespan | None = None
    settings: QueueSettings = QueueSettings()


class AppWorker(Worker[Any]):
    """The worker of `App.worker()`, `alkstore worker` and `manage.py alkstore_worker`.

    Args:
        application: The application to run.
        queues: The queues to serve, with their tenants.
        route_in_child: A picklable function that returns `application.route` in a child process.
        scheduler: Whether to register the periodic tasks and run the scheduler.
        owns_stop: Whether the scheduler may set `stop`. A caller's token may have other users.
        **options: The settings of `Worker`.
    """

    def __init__(
        self,
        application: Application,
        queues: Iterable[str],
        route_in_child: Callable[[], FindRoute],
        *,
        scheduler: bool,
        owns_stop: bool,
        **options: Any,
    ) -> None:
        lookup = _Lookup(application.route, route_in_child)
        defaults = {"tracebacks": True, "stop_cancelled": True, "lifespan": application.lifespan}
        options = defaults | {"tenants": True, "sweep_s": _SWEEP_S} | options
        served = application.settings.with_notices(
            application.queues, [*queues], options["tenants"]
        )
        handlers = dict.fromkeys(served, lookup)
        super().__init__(application.store, handlers, **options)
        self._also_swept = application.settings.swept(application.queues, handlers)
        self._application = application
        self._scheduler = scheduler
        self._owns_stop = owns_stop
        self.has_drained: bool | None = None  # None until it starts to process jobs

    def _until_stopped(self, loop: AbstractEventLoop | None = None) -> UntilStopped[None]:
        work, application = super()._until_stopped(loop), self._application

        def run(stop: StopToken) -> None:
            if not _apply_limits(application, self.handlers, stop):
                return
            if not _apply_settings(application, self.handlers, stop):
                return
            with (
                nullcontext(stop) if self._owns_stop else stop._follower() as own,
                _scheduling(application, own, self.burst) if self._scheduler else nullcontext(),
            ):
                self.has_drained = False
                work.run(own)
                self.has_drained = True

        return UntilStopped(run, work.stop)


class _Lookup(HandlerLookup):
    """A child process builds its own lookup, so an application's tasks need not be picklable."""

    def __init__(self, route: FindRoute, route_in_child: Callable[[], FindRoute]) -> None:
        super().__init__(route)
        self._route_in_child = route_in_child

    def __reduce__(self) -> tuple[Any, ...]:
        return _lookup_in_child, (self._route_in_child,)


def _lookup_in_child(route_in_child: Callable[[], FindRoute]) -> HandlerLookup:
    return HandlerLookup(route_in_child())


def _retry(
    application: Application, work: Callable[[], object], label: str, stop: StopToken
) -> bool:
    """Wait for the database during the startup. Returns False if `stop` was set first."""
    return retry(work, label, application.store._engine.log_throttled, stop)


def _apply_limits(application: Application, served: Collection[str], stop: StopToken) -> bool:
    """Store all declared limits, waiting for the database if necessary.

    Returns:
        False if `stop` was set first. The worker must then not run.

    Raises:
        AlkstoreError: The role may not store the limit of a queue in `served`.
    """
    for queue, limit in application.limits.items():
        if limit != NO_LIMIT:
            _warn_if_unknown(application, served, queue, "a limit")
        is_served = _is_served(queue, served)
        work = partial(_apply_limit, application.store, queue, limit, is_served=is_served)
        label = f"cannot set the limit of {describe_limited(queue)}"
        if not _retry(application, work, label, stop):
            return False
    return True


def _is_served(limited: str, served: Collection[str]) -> bool:
    """True if the limit with this name applies to any jobs of a worker."""
    base, tenant = split_tenant(limited)
    if tenant == "":
        return any(split_tenant(queue)[0] == base for queue in served)
    return limited in served or base in served


def _apply_settings(application: Application, served: Collection[str], stop: StopToken) -> bool:
    """Like `_apply_limits`, for history and the notices of dead jobs."""
    for queue, keep_s in application.settings.history_of(()).items():
        if keep_s is not None:
            _warn_if_unknown(application, served, queue, "history")
    work = partial(application.settings.store_in, application.store, application.queues, served)
    return _retry(application, work, "cannot store the queue settings", stop)


def _warn_if_unknown(
    application: Application, served: Collection[str], queue: str, declaration: str
) -> None:
    base = split_tenant(queue)[0]
    if application.lists_all_queues and {queue, base}.isdisjoint([*application.queues, *served]):
        log.warning(
            "queue %r has %s, but no task declares that queue, so check its name; the declared "
            "queues are: %s",
            base,
            declaration,
            ", ".join(application.queues),
        )


def _apply_limit(store: Store, queue: str, limit: Limit, *, is_served: bool) -> None:
    stored = None
    try:
        # Read first, because a role with only a worker's privileges may not call set_limit.
        stored = store.queue(queue).get_limit() or NO_LIMIT
        if stored != limit:
            store.queue(queue).set_limit(**limit._asdict())
    except Exception as error:
        if not is_missing_privilege(error.__cause__ or error):
            raise
        message = _refusal(queue, limit, stored, str(error).splitlines()[0])
        if is_served:
            raise AlkstoreError(message) from None
        log.warning("%s", message)
    else:
        base, tenant = split_tenant(queue)
        name = f"{base}, per tenant" if tenant == "" else queue
        if stored != limit:
            log.info("queue %s: %s (was: %s)", name, _describe(limit), _describe(stored))
        elif limit != NO_LIMIT:
            log.info("queue %s: %s", name, _describe(limit))


def _refusal(queue: str, limit: Limit, stored: Limit | None, reason: str) -> str:
    if stored is None:
        return (
            f"cannot read the limit of {describe_limited(queue)}: {reason}; grant the role access "
            "with alkstore.grant_worker"
        )
    arguments = ["'{}'".format(queue.replace("'", "''"))]
    arguments += [f"{name} => {value}" for name, value in limit._asdict().items() if value]
    return (
        f"{describe_limited(queue)} is declared with {_describe(limit)}, but the database has "
        f"{_describe(stored)}, and the worker cannot change it: {reason}; grant the role access "
        "with alkstore.grant_operator, or run this as an operator: "
        f"SELECT alkstore.set_limit({', '.join(arguments)})"
    )


def _describe(limit: Limit) -> str:
    parts = [f"{limit.concurrency} at once"] if limit.concurrency else []
    if limit.rate:
        parts.append(f"{limit.rate} per {limit.per_s} s")
    return f"a limit of {' and '.join(parts)}" if parts else "no limit"


@contextmanager
def _scheduling(application: Application, stop: StopToken, once: bool) -> Iterator[None]:
    """Run the scheduler during the block, or with `once`, fire the due schedules before it.

    If the scheduler fails permanently, it sets `stop`, and the block ends with its error.
    """
    store = application.store
    work = partial(
        register,
        store,
        application.name,
        application.periodic,
        application.queues,
        may_have_moved=application.has_default_name,
    )
    with _explain_missing_privilege(application):
        _retry(application, work, "cannot register the periodic tasks", stop)
        if once:
            _retry(application, store.fire_schedules, "cannot fire the due schedules", stop)
    if once:
        yield
        return
    scheduler = _SchedulerThread(application, stop)
    scheduler.start()
    try:
        with maintaining(store, application.name) if application.periodic else nullcontext():
            yield
    finally:
        stop.set()
        scheduler.join(_RESIGN_TIMEOUT_S)
    if scheduler.error is not None:
        raise scheduler.error


class _SchedulerThread(threading.Thread):
    def __init__(self, application: Application, stop: StopToken) -> None:
        super().__init__(name="scheduler", daemon=True)
        self.error: Exception | None = None
        self._application = application
        self._token = stop

    def run(self) -> None:
        try:
            with _explain_missing_privilege(self._application):
                run_scheduler(self._application.store, self._token)
        except Exception as error:
            log.error("the scheduler failed, so the worker is shutting down: %s", error)
            self.error = error
            self._token.set()


@contextmanager
def _explain_missing_privilege(application: Application) -> Iterator[None]:
    """Add the remedy to a permission error. It is only a warning if no task is periodic."""
    try:
        yield
    except Exception as error:
        if not is_missing_privilege(error.__cause__ or error):
            raise
        message = (
            f"cannot run schedules: {str(error).splitlines()[0]}; grant the role access with "
            "alkstore.grant_scheduler, or turn the scheduler off (--no-scheduler)"
        )
        if application.periodic:
            raise AlkstoreError(message) from None
        log.warning("%s", message)
