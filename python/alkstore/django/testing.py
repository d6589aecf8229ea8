"""Test helpers for Django projects."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from typing import Any

from asgiref.sync import sync_to_async
from django.db import DatabaseError, connections, transaction
from django.utils.module_loading import import_string

from ..calls import Operation
from ..job import JobHandle
from ..runner.dead_jobs import is_notice
from ..runner.periodic import is_timer_job
from ..testing import _drain, _sweep
from . import store
from .database import DjangoStore
from .project import import_tasks_modules
from .tasks import backends, queue_settings, queues, run


def run_tasks(*queue: str, fast_forward: bool = False) -> int:
    """Run all ready tasks, including any that they enqueue, on the test's database connection.

    Tasks that `run_after` delays or that raise `Snooze` stay in the queue. If a task fails, it is
    scheduled for a retry and the exception propagates to the test. Each task starts with the
    default language and time zone, and the test keeps its own. Time limits, rate limits and
    concurrency limits do not apply. Sweeps, `ALKSTORE_HISTORY` and the `on_dead` hook do.

    Args:
        *queue: The queues to run, with their tenants. The default is all `QUEUES` in `TASKS`.
        fast_forward: Also run delayed, snoozed and retried tasks without waiting, as `drain` does.
            An exception then propagates only from a task's last attempt.

    Returns:
        The number of tasks that ran.

    Raises:
        ImproperlyConfigured: No queue is given, and `TASKS` lists none for alkstore's backend.
    """
    import_tasks_modules()  # one of them may declare the hook
    declared = queue_settings()
    listed = [name for each in backends() for name in each.queues]
    served = declared.with_notices(listed, queue or [*queues(), *declared.notice_queues()])
    declared.store_in(store, listed, served)

    def sweep() -> None:
        with _savepoints():  # the role may lack the privilege
            _sweep(store, declared.swept(listed, served))

    count: int = _drain(store, dict.fromkeys(served, _run), fast_forward, sweep)
    return count


def _run(job: JobHandle[Any]) -> None:
    if not (is_timer_job(job) or is_notice(job)):
        import_string(job.payload["task"])  # a worker would only retry this, but a test should fail
    if not is_timer_job(job):
        job._bind(_JobStore())
    with _savepoints():
        run(job)


class _JobStore(DjangoStore):
    """Makes a job's methods async in an async task, as a worker does, on the test's connection."""

    def _execute(self, describe: Callable[[], Operation[Any]]) -> Any:
        if asyncio._get_running_loop() is None:
            return store._execute(describe)
        return sync_to_async(store._execute)(describe)


@contextmanager
def _savepoints() -> Iterator[None]:
    with ExitStack() as savepoints:
        for connection in connections.all(initialized_only=True):
            if connection.in_atomic_block:
                savepoints.enter_context(_savepoint(connection))
        yield


@contextmanager
def _savepoint(connection: Any) -> Iterator[None]:
    savepoint = connection.savepoint()
    try:
        yield
    finally:
        try:
            connection.savepoint_commit(savepoint)
        except DatabaseError:
            # A statement failed. Keep the test's transaction usable.
            transaction.set_rollback(False, using=connection.alias)
            connection.savepoint_rollback(savepoint)
