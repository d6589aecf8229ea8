"""The options of `App.task`, and the checks that make a mistake in them fail at import."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypedDict

from ..calls.arguments import integer
from ..calls.durations import Duration, whole_seconds
from ..errors import InvalidOption
from ..runner.periodic import Daily, PeriodicTask, validate_schedule
from .task import Task

# These repeat the ranges in SQL, which are not checked until a job is enqueued.
_MAXIMUM = 2**31 - 1
_MINIMUMS = {
    "max_attempts": 1,
    "priority": -(2**31),
    "expires_s": 1,
    "visibility_timeout_s": 1,
    "backoff_base_s": 0,
    "dead_letter_retention_s": 0,
}


class TaskOptions(TypedDict, total=False):
    """The keyword arguments of `App.task`."""

    name: str | None
    queue: str | None
    timeout_s: Duration | None
    schedule: str | Daily | None
    max_attempts: int | None
    priority: int | None
    expires_s: Duration | None
    visibility_timeout_s: Duration | None
    backoff_base_s: Duration | None
    dead_letter_retention_s: Duration | None


def job_options(options: Mapping[str, Any]) -> dict[str, int]:
    """Validate the options that are stored with each job, and drop those that are None."""
    numbers = {}
    for name, minimum in _MINIMUMS.items():
        if (value := options.get(name)) is not None:
            numbers[name] = (whole_seconds if name.endswith("_s") else integer)(name, value)
            if not minimum <= numbers[name] <= _MAXIMUM:
                raise InvalidOption(
                    f"invalid_option: {name} must be from {minimum} to {_MAXIMUM}, not {value!r}"
                )
    return numbers


def periodic_task(task: Task[..., Any], schedule: str | Daily) -> PeriodicTask:
    try:
        task._definition.parameters.signature.bind()
    except TypeError as error:
        raise InvalidOption(
            f"invalid_option: task {task.name!r} has a schedule, so each of its parameters needs "
            f"a default ({error})"
        ) from None
    return PeriodicTask(
        name=task.name,
        schedule=validate_schedule(schedule),
        queue=task.queue,
        payload={"task": task.name, "args": [], "kwargs": {}},
        options=task._options,
    )
