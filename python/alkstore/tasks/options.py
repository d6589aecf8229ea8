"""The options of `App.task`."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypedDict

from ..calls.durations import Duration
from ..runner.calendars import Cron, Daily, Schedule, validate_schedule
from ..runner.declarations import check_periodic_call
from ..runner.periodic import PeriodicTask
from .task import Task


class TaskOptions(TypedDict, total=False):
    """The keyword arguments of `App.task`."""

    name: str | None
    queue: str | None
    timeout_s: Duration | None
    schedule: str | Cron | Daily | None
    retry_on: type[BaseException] | tuple[type[BaseException], ...] | None
    max_attempts: int | None
    priority: int | None
    expires_s: Duration | None
    visibility_timeout_s: Duration | None
    backoff_base_s: Duration | None
    dead_letter_retention_s: Duration | None


def periodic_task(
    task: Task[..., Any], schedule: Schedule, options: Mapping[str, Any]
) -> PeriodicTask:
    check_periodic_call(task.name, task._definition.function)
    return PeriodicTask(
        name=task.name,
        schedule=validate_schedule(schedule),
        queue=task.queue,
        payload={"task": task.name, "args": [], "kwargs": {}},
        options=options,
    )
