"""A backend for Django's tasks framework, and the worker handler that runs its tasks."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from traceback import format_exception
from typing import Any

from django.core.exceptions import ImproperlyConfigured
from django.utils import timezone
from django.utils.module_loading import import_string

from ..job import JobHandle
from . import store

try:
    from django.tasks import TaskContext, TaskResult, TaskResultStatus, task_backends
    from django.tasks.backends.base import BaseTaskBackend
    from django.tasks.base import Task, TaskError
    from django.tasks.signals import task_enqueued, task_finished, task_started
except ImportError:  # before Django 6
    from django_tasks import TaskContext, TaskResult, TaskResultStatus, task_backends
    from django_tasks.backends.base import BaseTaskBackend
    from django_tasks.base import Task, TaskError
    from django_tasks.signals import task_enqueued, task_finished, task_started


@dataclass(frozen=True, slots=True, kw_only=True)
class AlkstoreTask(Task):
    """A Django task whose `using()` also accepts `unique_key` and `serial_key`.

    For example: `sync.using(serial_key="user 7").enqueue(7)`.
    """

    unique_key: str | None = None
    serial_key: str | None = None

    def using(
        self, *, unique_key: str | None = None, serial_key: str | None = None, **changes: Any
    ) -> AlkstoreTask:
        """Return a copy of the task with different options.

        Args:
            unique_key: Enqueue nothing if a job with this key is waiting for its first claim.
            serial_key: Run the tasks that have this key one at a time, in order.
            **changes: The arguments of Django's `Task.using`.
        """
        keys = {"unique_key": unique_key, "serial_key": serial_key}
        given = {name: key for name, key in keys.items() if key is not None}
        return replace(Task.using(self, **changes), **given)


class AlkstoreBackend(BaseTaskBackend):
    """The `BACKEND` for Django's `TASKS` setting. It enqueues tasks in the current transaction.

    `OPTIONS` takes the keyword arguments of `Store.queue`, with durations as seconds or
    `timedelta`. Return values of tasks are not stored. If a task is not enqueued because another
    with the same `unique_key` is waiting, the `id` of its result is an empty string.
    """

    task_class = AlkstoreTask
    supports_defer = supports_async_task = supports_priority = True

    def enqueue(self, task: Any, args: Sequence[Any], kwargs: Mapping[str, Any]) -> TaskResult:
        self.validate_task(task)
        result = _result(task, args, kwargs, status=TaskResultStatus.READY)
        job_id = store.queue(task.queue_name, **self.options).enqueue(
            {"task": task.module_path, "args": result.args, "kwargs": result.kwargs},
            priority=task.priority,
            run_at=task.run_after and task.run_after.astimezone(),  # naive without USE_TZ
            unique_key=task.unique_key,
            serial_key=task.serial_key,
        )
        result = replace(result, id=str(job_id or ""), enqueued_at=timezone.now())
        task_enqueued.send(type(self), task_result=result)
        return result


def queues() -> list[str]:
    """Return the `QUEUES` of all alkstore backends in `TASKS`, or raise `ImproperlyConfigured`."""
    backends = (backend for backend in task_backends.all() if isinstance(backend, AlkstoreBackend))
    if names := sorted({queue for backend in backends for queue in backend.queues}):
        return names
    raise ImproperlyConfigured(
        "TASKS lists no QUEUES for AlkstoreBackend: add them, or pass the queue names as arguments"
    )


def run(job: JobHandle[Any]) -> None:
    """Run the Django task that a job contains. Use this as the handler of your own `Worker`."""
    task = import_string(job.payload["task"]).using(queue_name=job.queue)
    args, kwargs = job.payload.get("args", []), job.payload.get("kwargs", {})
    now = timezone.now()
    result = _result(
        task,
        args,
        kwargs,
        status=TaskResultStatus.RUNNING,
        id=str(job.id),
        enqueued_at=job.created_at,
        started_at=now,
        last_attempted_at=now,
        # Django derives the attempt number from the length of this list.
        worker_ids=[job.worker_id] * job.attempt,
    )
    signal_args = {"sender": type(task.get_backend())}
    task_started.send(**signal_args, task_result=result)
    context = [TaskContext(task_result=result)] if task.takes_context else []
    status, errors = TaskResultStatus.SUCCESSFUL, []
    try:
        task.call(*context, *args, **kwargs)
    except BaseException as error:
        kind = type(error)
        path = f"{kind.__module__}.{kind.__qualname__}"
        errors = [TaskError(exception_class_path=path, traceback="".join(format_exception(error)))]
        status = TaskResultStatus.FAILED
        raise
    finally:
        finished = replace(result, status=status, finished_at=timezone.now(), errors=errors)
        task_finished.send(**signal_args, task_result=finished)


def _result(task: Any, args: Sequence[Any], kwargs: Mapping[str, Any], **fields: Any) -> TaskResult:
    timestamps = dict.fromkeys(("enqueued_at", "started_at", "finished_at", "last_attempted_at"))
    lists: dict[str, Any] = {"errors": [], "worker_ids": []}
    values = {"id": "", **timestamps, **lists, **fields}
    return TaskResult(task=task, args=args, kwargs=kwargs, backend=task.backend, **values)
