"""A backend for Django's tasks framework, and the options that it adds to tasks."""

from __future__ import annotations

import sys
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, fields, replace
from datetime import datetime
from functools import partial
from typing import Any, TypeVar, cast, overload
from uuid import UUID

from asgiref.sync import async_to_sync, sync_to_async
from django.core.exceptions import ImproperlyConfigured
from django.utils import timezone

from ..calls.arguments import Duration, seconds, split_tenant
from ..job import JobHandle, is_async
from ..runner import debounce
from ..runner.attempts import current_job
from ..runner.calendars import Cron, Daily, Schedule, validate_schedule
from ..runner.dead_jobs import (
    OMITTED,
    DeadJob,
    dead_hook,
    hook_function,
    is_notice,
    mark_if_from_hook,
)
from ..runner.declarations import (
    QUEUE_ARGUMENTS,
    PeriodicTask,
    check_periodic_call,
    check_tenant_limit,
    exception_classes,
    job_options,
    queue_of,
)
from ..runner.keyed_schedules import KeyedSchedules, TaskSchedule
from ..runner.settings import QueueSettings
from . import store
from .declarations import declared_history, declared_limits
from .execution import execute, execute_hook, find_task, new_result
from .framework import BaseTaskBackend, Task, TaskResult, task_backends, task_enqueued

__all__ = [
    "AlkstoreBackend",
    "Cron",
    "Daily",
    "DeadJob",
    "TaskSchedule",
    "current_job",
    "on_dead",
    "run",
    "task_options",
]

H = TypeVar("H", bound=Callable[[DeadJob], object] | None)

_JOB_OPTIONS = (
    "unique_key",
    "serial_key",
    "expires_s",
    *debounce.DEBOUNCE_OPTIONS,
    *QUEUE_ARGUMENTS,
)

_PER_TENANT_LIMIT = "{{'per_tenant': True}} to a list in ALKSTORE_LIMITS[{queue!r}]"

_schedules: dict[str, tuple[AlkstoreTask, Schedule]] = {}  # by the task's name
declared_settings = QueueSettings()  # holds the hook; the history is in Django's settings


@dataclass(frozen=True, slots=True, kw_only=True)
class AlkstoreTask(Task):
    """A Django task with the options of an alkstore job. Other backends ignore them."""

    stored_name: str | None = None
    keep_result: bool | None = None
    tenant: str | int | UUID | None = None
    unique_key: str | None = None
    serial_key: str | None = None
    debounce_s: Duration | None = None
    max_delay_s: Duration | None = None
    timeout_s: Duration | None = None
    max_attempts: int | None = None
    expires_s: Duration | None = None
    visibility_timeout_s: Duration | None = None
    backoff_base_s: Duration | None = None
    dead_letter_retention_s: Duration | None = None
    retry_on: tuple[type[BaseException], ...] | None = None

    def __post_init__(self) -> None:
        Task.__post_init__(self)
        job_options(_options_of(self))
        if self.tenant is not None:  # validate it, and convert it to a string
            object.__setattr__(self, "tenant", split_tenant(_queue_of(self))[1])
        if self.timeout_s is not None:
            seconds("timeout_s", self.timeout_s)

    def using(
        self,
        *,
        tenant: str | int | UUID | None = None,
        unique_key: str | None = None,
        serial_key: str | None = None,
        max_attempts: int | None = None,
        expires_s: Duration | None = None,
        debounce_s: Duration | None = None,
        max_delay_s: Duration | None = None,
        **changes: Any,
    ) -> AlkstoreTask:
        """Return a copy of the task with different options.

        Args:
            tenant: Use this tenant's queue, so that tenants take turns. An integer or a UUID is
                converted to a string.
            unique_key: Enqueue nothing if a job with this key is waiting for its first claim.
            serial_key: Run the tasks that have this key one at a time, in order.
            max_attempts: How many attempts the job gets.
            expires_s: The time from now after which the job is no longer started.
            debounce_s: Run the task this long after the last call with the same `unique_key`, with
                that call's arguments.
            max_delay_s: With `debounce_s`, the longest time from the first call until it is due.
            **changes: The arguments of Django's `Task.using`.
        """
        options: dict[str, Any] = {
            "tenant": tenant,
            "unique_key": unique_key,
            "serial_key": serial_key,
            "max_attempts": max_attempts,
            "expires_s": expires_s,
            "debounce_s": debounce_s,
            "max_delay_s": max_delay_s,
        }
        task: AlkstoreTask = Task.using(self, **changes)
        return replace(task, **_given(options))

    def schedule(
        self, key: str | int | UUID, when: str | Cron | Daily, /, *args: Any, **kwargs: Any
    ) -> datetime:
        """Like `alkstore.tasks.Task.schedule()`, in the current transaction."""
        _check_tenant(self)
        payload = _payload_of(self, new_result(self, self.backend, args, kwargs))
        options = _schedule_options(self) | {"run_after": self.run_after}
        return cast(datetime, _schedules_of(self).set(key, when, payload, options))

    async def aschedule(
        self, key: str | int | UUID, when: str | Cron | Daily, /, *args: Any, **kwargs: Any
    ) -> datetime:
        return await sync_to_async(partial(self.schedule, key, when, *args, **kwargs))()

    def unschedule(self, key: str | int | UUID) -> bool:
        """Remove the schedule with this key. Returns False if there is none."""
        return cast(bool, _schedules_of(self).remove(key))

    async def aunschedule(self, key: str | int | UUID) -> bool:
        return await sync_to_async(self.unschedule)(key)

    def get_schedule(self, key: str | int | UUID) -> TaskSchedule | None:
        """Return the schedule with this key, or None. A task with a tenant finds only its own."""
        return cast(TaskSchedule | None, _schedules_of(self).get(key))

    async def aget_schedule(self, key: str | int | UUID) -> TaskSchedule | None:
        return await sync_to_async(self.get_schedule)(key)

    def get_schedules(self) -> list[TaskSchedule]:
        """Return all schedules that `get_schedule()` can find, in the order of their keys."""
        return list(_schedules_of(self).all())

    async def aget_schedules(self) -> list[TaskSchedule]:
        return await sync_to_async(self.get_schedules)()


def task_options(
    *,
    timeout_s: Duration | None = None,
    schedule: str | Cron | Daily | None = None,
    max_attempts: int | None = None,
    expires_s: Duration | None = None,
    visibility_timeout_s: Duration | None = None,
    backoff_base_s: Duration | None = None,
    dead_letter_retention_s: Duration | None = None,
    retry_on: type[BaseException] | tuple[type[BaseException], ...] | None = None,
) -> Callable[[Any], AlkstoreTask]:
    """Set the options of a Django task. Put this decorator above `@task`.

        @task_options(max_attempts=10, timeout_s=30)
        @task
        def charge(order_id): ...

    Options that are not listed below are the same as for `Queue.enqueue()` and `Store.queue()`, and
    override the backend's `OPTIONS`. Django's immediate and dummy backends ignore all of them.

    Args:
        timeout_s: How long an attempt may run. None uses the worker's `--timeout-s`.
        schedule: Also run the task periodically, without arguments. Pass an interval such as
            `"@every 5m"`, a `Cron` or a `Daily`.
        retry_on: An exception class, or a tuple of them. Any other exception moves the job to the
            dead-letter queue at once. Timeouts, crashes and `Retry` are still retried.

    Raises:
        InvalidOption: An option is out of range, or a periodic task has required parameters.
        InvalidSpec: `schedule` is invalid.
        TypeError: The decorator is not above `@task`.
    """
    options = {
        "timeout_s": timeout_s,
        "max_attempts": max_attempts,
        "expires_s": expires_s,
        "visibility_timeout_s": visibility_timeout_s,
        "backoff_base_s": backoff_base_s,
        "dead_letter_retention_s": dead_letter_retention_s,
        "retry_on": exception_classes(retry_on),
    }

    def decorate(task: Any) -> AlkstoreTask:
        if not isinstance(task, Task):
            raise TypeError(f"{task!r} is not a Django task: put @task_options(...) above @task")
        if not isinstance(task, AlkstoreTask):  # its backend is another one, as in many tests
            task = AlkstoreTask(**{each.name: getattr(task, each.name) for each in fields(Task)})
        declared: AlkstoreTask = replace(task, **_given(options))
        if schedule is not None:
            name, context = _name_of(declared), [None] if declared.takes_context else []
            check_periodic_call(name, declared.func, *context)
            _schedules[name] = declared, validate_schedule(schedule)
        return declared

    return decorate


@overload
def on_dead(function: H, /, *, notice_queue: str | None = ...) -> H: ...
@overload
def on_dead(*, notice_queue: str | None = ...) -> Callable[[H], H]: ...
def on_dead(function: Any = OMITTED, /, *, notice_queue: str | None = None) -> Any:
    """Call a function for each task that moves to the dead-letter queue, whatever the cause.

        @on_dead
        def report(dead): ...

    Declare the project's hook in the `tasks` module of an installed app. The arguments and errors
    are those of `App.on_dead()`.
    """
    if function is OMITTED:
        return partial(on_dead, notice_queue=notice_queue)
    declared_settings.hook = dead_hook(function, notice_queue, declared_settings.hook)
    return function


def queue_settings() -> QueueSettings:
    """Return the project's history and hook, or raise `ImproperlyConfigured`."""
    return replace(declared_settings, history=declared_history())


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
        result = new_result(task, self.alias, args, kwargs)
        payload = _payload_of(task, result)
        options = _options_of(task)
        queue_options = {name: options.pop(name) for name in QUEUE_ARGUMENTS if name in options}
        options["run_at"] = task.run_after and task.run_after.astimezone()  # naive without USE_TZ
        _check_tenant(task)
        queue = store.queue(_queue_of(task), **{**self.options, **queue_options})
        job_id = debounce.enqueue(queue, payload, options | {"priority": int(task.priority)})
        result = replace(result, id=str(job_id or ""), enqueued_at=timezone.now())
        task_enqueued.send(type(self), task_result=result)
        return result


def backends() -> list[AlkstoreBackend]:
    return [backend for backend in task_backends.all() if isinstance(backend, AlkstoreBackend)]


def queues() -> list[str]:
    """Return the `QUEUES` of all alkstore backends in `TASKS`, or raise `ImproperlyConfigured`."""
    if names := sorted({queue for backend in backends() for queue in backend.queues}):
        return names
    raise ImproperlyConfigured(
        "TASKS lists no QUEUES for AlkstoreBackend: add them, or pass the queue names as arguments"
    )


def periodic_tasks() -> list[PeriodicTask]:
    """Return the imported tasks that have a schedule and an alkstore backend."""
    return [
        PeriodicTask.calling(name, schedule, _queue_of(task), _schedule_options(task))
        for name, (task, schedule) in _schedules.items()
        if isinstance(task.get_backend(), AlkstoreBackend)
    ]


def run(job: JobHandle[Any]) -> None:
    """Run the Django task that a job contains. Use this as the handler of your own `Worker`.

    The worker's `timeout_s` applies instead of the task's, and async tasks are not interrupted.
    """
    from ..runner.periodic import is_timer_job, run_timer_job  # producers do not need them

    if is_timer_job(job):
        run_timer_job(job)
    elif is_notice(job):
        hook = hook_function(declared_settings.hook, job)
        execute_hook(job, async_to_sync(hook) if is_async(hook) else hook)
    else:
        task = find_task(job)
        execute(task, job, task.call)


def _name_of(task: Any) -> str:
    module, _, name = task.module_path.partition(".")
    # A worker's child process imports the main script under another name.
    return f"{'__main__' if module == '__mp_main__' else module}.{name}"


def _payload_of(task: Any, result: TaskResult) -> dict[str, Any]:
    payload = {"task": _name_of(task), "args": result.args, "kwargs": result.kwargs}
    declared = getattr(sys.modules.get(task.func.__module__), task.name, task)
    if getattr(declared, "backend", result.backend) != result.backend:
        payload["backend"] = result.backend
    return mark_if_from_hook(payload)


def _check_tenant(task: Any) -> None:
    if split_tenant(name := _queue_of(task))[1]:
        check_tenant_limit(declared_limits(), name, _PER_TENANT_LIMIT)


def _schedules_of(task: AlkstoreTask) -> KeyedSchedules:
    return KeyedSchedules(store, "django", _name_of(task), _queue_of(task))


def _schedule_options(task: AlkstoreTask) -> dict[str, Any]:
    backend = task.get_backend()
    defaults = backend.options if isinstance(backend, AlkstoreBackend) else {}
    return {**defaults, **_options_of(task), "priority": int(task.priority)}


def _queue_of(task: Any) -> str:
    """Return the name of the queue that receives a task's jobs, which includes its tenant."""
    return queue_of(task.queue_name, getattr(task, "tenant", None))


def _options_of(task: Any) -> dict[str, Any]:
    """Return the job options that a task sets. Tasks of other backends have none."""
    if not isinstance(task, AlkstoreTask):
        return {}
    return _given({name: getattr(task, name) for name in _JOB_OPTIONS})


def _given(options: Mapping[str, Any]) -> dict[str, Any]:
    return {name: value for name, value in options.items() if value is not None}
