"""Warns about jobs that lack their task's options, as those from SQL or another language can."""

import logging
from contextlib import suppress
from typing import Any

from ...._calls.reserved import BACKEND_KEY, EXPLICIT_ATTEMPTS_KEY, SCHEDULED_FOR_KEY
from ....job import JobHandle
from ....worker import Route
from ..declarations import DEFAULT_MAX_ATTEMPTS, job_options
from ..deploy.description import Application
from ..deploy.settings import literal
from ..execution.dead_jobs import is_notice

log = logging.getLogger("alkstore.tasks")

# Each shows that using() or a task's schedule chose the job's attempts.
_CHOSEN_ATTEMPTS_KEYS = (EXPLICIT_ATTEMPTS_KEY, BACKEND_KEY, SCHEDULED_FOR_KEY)
_SQL_DEFAULTS = {"max_attempts": DEFAULT_MAX_ATTEMPTS, "priority": 0}


class MissingOptions:
    """Checks each job as the worker's own process routes it, and warns once for each task."""

    def __init__(self, application: Application) -> None:
        self._application = application
        self._declared: dict[str, dict[str, Any]] = {}  # by task; empty after its warning
        self._warned: dict[str, object] = {}  # by task

    def route(self, job: JobHandle[Any]) -> Route:
        route = self._application.route(job)
        if (declared := self._declared.get(task := route._task)) is None:
            declared = self._declared.setdefault(task, self._options_of(task, job))
        if "max_attempts" in declared and _lacks_attempts(job):
            self._warn(task, job, declared, f"the default of {DEFAULT_MAX_ATTEMPTS} attempts")
        elif "serial_key" in declared and job.serial_key is None:
            self._warn(task, job, declared, "no serial key")
        return route

    def _options_of(self, name: str, job: JobHandle[Any]) -> dict[str, Any]:
        """Return the arguments with which SQL enqueues a job as the task itself does."""
        if is_notice(job):
            return {}
        options: dict[str, Any] = {}
        with suppress(Exception):  # a stored job must run even if its task could not enqueue one
            if task := self._application.find_task(name):
                declared = task._all_options()
                options = {**job_options(declared), "serial_key": declared.get("serial_key")}
        return {key: value for key, value in options.items() if value != _SQL_DEFAULTS.get(key)}

    def _warn(self, task: str, job: JobHandle[Any], declared: dict[str, Any], problem: str) -> None:
        if self._warned.setdefault(task, first := object()) is not first:  # threads may race here
            return
        self._declared[task] = {}
        log.warning(
            "job %d in queue %r lacks the options of task %r, and has %s: unless the job or its "
            "schedule is older than those options, enqueue it with the task's %s",
            job.id,
            job.queue,
            task,
            problem,
            ", ".join(f"{name}={literal(value)}" for name, value in declared.items()),
        )


def _lacks_attempts(job: JobHandle[Any]) -> bool:
    is_default = job.max_attempts == DEFAULT_MAX_ATTEMPTS
    return is_default and job.payload.keys().isdisjoint(_CHOSEN_ATTEMPTS_KEYS)
