"""Describes the Django project to the runner, in the worker's process and in its children."""

from __future__ import annotations

import asyncio
import inspect
import logging
import pickle
import sys
from collections.abc import Callable, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import ExitStack, suppress
from contextvars import copy_context
from dataclasses import replace
from functools import partial
from typing import Any

import django
from django.apps import apps
from django.conf import settings
from django.core.exceptions import ImproperlyConfigured
from django.db import DEFAULT_DB_ALIAS, connections

from ..engines.adapters import SQLITE
from ..job import JobHandle, is_async
from ..runner.options import Options
from ..store import Store, open
from ..target import display_name
from ..taskcore.deploy.description import Application
from ..taskcore.deploy.grants import naming_grants
from ..taskcore.deploy.settings import SignalNotices
from ..taskcore.execution.attempts import call_timeout_s
from ..taskcore.execution.dead_jobs import hook_function, is_notice
from ..taskcore.execution.middleware import is_async_middleware
from ..taskcore.execution.threads import call_sync
from ..taskcore.schedules.periodic import is_timer_job, run_timer_job
from ..worker import Route
from ..worker.loggers import escape_loggers
from . import store
from .database import alias, fresh_connections, target
from .declarations import (
    declared_lifespans,
    declared_limits,
    declared_middleware,
    import_tasks_modules,
)
from .execution import execute, find_task
from .lifespans import project_lifespan
from .loops import to_sync
from .producer import name_of
from .signals import has_finished_receivers
from .sqlite3.pool import close_idle, reuse_connections
from .tasks import backends, declared_settings, periodic_tasks, queue_settings, queues
from .unfinished import (
    SIGNAL_QUEUE,
    execute_hook,
    report_killed,
    report_notice,
    report_overdue,
    wait_for_reports,
)

log = logging.getLogger("alkstore")

# Django logs the exceptions of tasks and receivers. This filter must follow the one in `signals`.
escape_loggers("django.tasks", "django_tasks", "django.dispatch")

_Execute = Callable[[JobHandle[Any], Callable[..., Any]], None]  # runs a task or the hook

_SCHEDULE_OWNER = "django"
_DEFAULT_POOL_SIZE = 4  # psycopg_pool's min_size, which is also the default of max_size

# The worker limits the concurrency. Threads are reused so that their connections can persist.
_threads = ThreadPoolExecutor(sys.maxsize, "async task")


class Loader:
    """The runner's `load` function. The store that it opens is closed with `cleanup`."""

    def __init__(self, options: Options, cleanup: ExitStack) -> None:
        self._options = options
        self._cleanup = cleanup

    def __call__(self) -> Application:
        import_tasks_modules()
        declared_middleware()  # an invalid setting must fail the start, and not each job
        _check_pools(1 if self._options.processes else self._options.concurrency or 1)
        limits, database = declared_limits(), target()
        with naming_grants(target, "alkstore", periodic_tasks(), limits, queue_settings()):
            opened = self._cleanup.enter_context(open(database))
        application = _describe(opened, self._options.queues)
        self._cleanup.callback(close_idle)
        self._cleanup.callback(wait_for_reports)
        if self._options.processes:
            application = application._replace(route=partial(route, report=report_killed))
        return application._replace(database=display_name(database), limits=limits)

    def __reduce__(self) -> tuple[Any, ...]:
        """Become a function that first sets Django up, because a child process starts afresh."""
        names = {name: each.get("NAME") for name, each in connections.settings.items()}
        return partial, (_load_in_child, _configured_settings(), names, self._options.queues)


def _describe(store: Store, selected: Sequence[str] | None) -> Application:
    periodic, declared = periodic_tasks(), queue_settings()
    if not selected:
        names = queues()
    else:
        names = sorted({queue for backend in backends() for queue in backend.queues})
        if not names or not all(backend.queues for backend in backends()):
            names += selected  # a backend without QUEUES accepts any queue
    names += [task.queue for task in periodic] + declared.notice_queues()
    names = list(dict.fromkeys(names))
    if declared.hook is None:
        is_wanted = any(has_finished_receivers(type(backend)) for backend in backends())
        declared = replace(declared, signal_notices=SignalNotices(SIGNAL_QUEUE, is_wanted))
    lifespan = project_lifespan()
    return Application(
        _SCHEDULE_OWNER, store, names, route, periodic, lifespan=lifespan, settings=declared
    )


def _check_pools(concurrency: int) -> None:
    """Each running task keeps its connection, so tasks beyond a pool's size would time out."""
    for name, database in connections.settings.items():
        if not (pool := database["OPTIONS"].get("pool")):
            continue
        if not connections[name].in_atomic_block:
            connections[name].close()  # return a connection that the startup may have taken
        sizes = pool if isinstance(pool, dict) else {}
        size = sizes.get("max_size") or sizes.get("min_size", _DEFAULT_POOL_SIZE)
        if size < concurrency:
            problem = (
                f"the connection pool of DATABASES[{name!r}] has a size of {size}, which is less "
                f"than --concurrency {concurrency}: set the pool's max_size to at least "
                f"{concurrency}, or lower --concurrency"
            )
            if name in (DEFAULT_DB_ALIAS, alias()):
                raise ImproperlyConfigured(problem)
            log.warning("%s", problem)  # few tasks may use this database


def _configured_settings() -> bytes | None:
    """Return the pickled arguments of settings.configure(), if it was used and they allow it."""
    if settings.SETTINGS_MODULE is None:
        names = (name for name in dir(settings) if name.isupper() and settings.is_overridden(name))
        with suppress(Exception):
            return pickle.dumps({name: getattr(settings, name) for name in names})
    return None


def _load_in_child(
    configured: bytes | None, database_names: dict[str, Any], selected: Sequence[str] | None
) -> Application:
    # The child has imported the main script, and has inherited --settings and --pythonpath.
    if not settings.configured and configured is not None:
        settings.configure(**pickle.loads(configured))
    for name, database_name in database_names.items():
        if name in settings.DATABASES:  # under a test runner, this is the test database
            settings.DATABASES[name]["NAME"] = database_name
    if not apps.ready:
        django.setup()
    import_tasks_modules()
    return _describe(store, selected)  # a child needs only the handlers, so it opens no store


def route(job: JobHandle[Any], report: Callable[..., None] = report_overdue) -> Route:
    if is_timer_job(job):
        return Route(run_timer_job)._named("(timer)")
    if is_notice(job):
        if job.queue == SIGNAL_QUEUE and declared_settings.hook is None:
            return Route(report_notice)._named("(task_finished)")
        hook = hook_function(declared_settings.hook, job)
        run = partial(_run_async if is_async(hook) else _run, execute_hook, hook)
        return Route(run)._named("(on_dead)")
    task = find_task(job)
    found = Route(_handler_of(task), call_timeout_s(job) or getattr(task, "timeout_s", None))
    found._on_killed = partial(report, task)
    return found._named(name_of(task))


def _handler_of(task: Any) -> Callable[[JobHandle[Any]], Any]:
    if inspect.iscoroutinefunction(task.func):
        return partial(_run_async, partial(execute, task), task.func)
    run = partial(_run, partial(execute, task), task.call)
    if any(map(is_async_middleware, declared_middleware())) and declared_lifespans():
        return partial(_run_beside_loop, run)
    return run


async def _run_beside_loop(run: Callable[[JobHandle[Any]], None], job: JobHandle[Any]) -> None:
    """In a child process, the loop of the lifespans runs only during async handlers."""
    await call_sync(partial(run, job), job)


def _run(execute: _Execute, call: Callable[..., Any], job: JobHandle[Any]) -> None:
    if not job._is_in_test:  # otherwise the thread and its connections are the caller's
        _reuse_sqlite_connections()
    with fresh_connections():
        execute(job, call)


def _reuse_sqlite_connections() -> None:
    """Keep the connections to alkstore's file that Django would close after every task."""
    own = connections[alias()]
    if own.vendor == SQLITE:
        for name, database in connections.settings.items():
            is_same = str(database["NAME"]) == str(own.settings_dict["NAME"])
            if is_same and database["CONN_MAX_AGE"] == 0 and connections[name].vendor == SQLITE:
                reuse_connections(connections[name])


async def _run_async(execute: _Execute, function: Callable[..., Any], job: JobHandle[Any]) -> None:
    """Run an async task as `Task.call` does, and pass the worker's cancellation on to it.

    The task gets a thread for its ORM calls. As a plain async handler, it would share one thread
    and one connection with all others. It also gets its own event loop, unless a lifespan is async.
    """
    stop: Future[None] = Future()  # cancelling it cancels the task

    async def call(*args: Any, **kwargs: Any) -> Any:
        stopped, running = asyncio.wrap_future(stop), asyncio.current_task()
        assert running is not None

        def cancel(_: object) -> None:
            running.cancel()

        stopped.add_done_callback(cancel)
        try:
            return await function(*args, **kwargs)
        finally:
            stopped.remove_done_callback(cancel)
            stopped.cancel()  # detaches it from this loop, which is about to close

    run = partial(copy_context().run, _run, execute, to_sync(call), job)
    finished = asyncio.wrap_future(_threads.submit(run))
    try:
        await asyncio.shield(finished)
    except asyncio.CancelledError:
        vars(job)["_is_stopped"] = True
        stop.cancel()
        await finished
