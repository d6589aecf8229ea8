"""Runs the timer jobs that the schedules of releases 0.7.0 to 0.9.0 enqueue.

The payload of a timer job is the declaration of a periodic task, and a worker replaces the job with
the task's job. Such jobs remain after an upgrade, and appear while an earlier release is running.
"""

from __future__ import annotations

import logging
from collections.abc import Mapping
from datetime import timedelta
from functools import partial
from typing import Any, cast

from ..job import Handler, JobHandle
from ..store import Store
from ..worker import HandlerLookup, Route
from .calendars import Daily
from .declarations import QUEUE_ARGUMENTS
from .periodic import DECLARATION_START, Declaration

log = logging.getLogger("alkstore")

# A daily timer job belongs to the run that is nearest to this long before the job's time. That is a
# run up to 3 hours later (the clocks went back) or up to 21 hours earlier (the job fired late).
_LOOK_BACK = timedelta(hours=9)


def with_timer_jobs(
    handlers: Mapping[str, Handler | HandlerLookup],
) -> dict[str, Handler | HandlerLookup]:
    """Return handlers that also run timer jobs, even those of another version's tasks."""
    return {queue: HandlerLookup(partial(_route, handler)) for queue, handler in handlers.items()}


def _route(handler: Handler | HandlerLookup, job: JobHandle[Any]) -> Route:
    if is_timer_job(job):
        return Route(run_timer_job)
    return handler._function(job) if isinstance(handler, HandlerLookup) else Route(handler)


def is_timer_job(job: JobHandle[Any]) -> bool:
    return job.payload_text.startswith(DECLARATION_START)


def run_timer_job(job: JobHandle) -> None:
    """Replace a timer job with the job of its task."""
    task = Declaration.parse(job.queue, job.payload_text)
    if task is None or task.schedule is None:
        # This is retried, because another worker may have a newer time zone database.
        raise ValueError("the timer job of a periodic task has an invalid payload or time zone")
    payload, options = task.payload, dict(task.options)
    # run_at is the scheduled time, unless a retry has moved it past created_at.
    run_at = min(job.run_at, job.created_at)
    if isinstance(daily := task.schedule, Daily):
        run_at = daily._run_on(daily._nearest_day(run_at - _LOOK_BACK))
        payload = task.payload_for(daily, run_at)
    if "expires_s" in options:
        options["expires_s"] -= int((job.claimed_at - run_at).total_seconds())
        if options["expires_s"] < 1:
            log.info("skipped the run of %s at %s, because it has expired", task.name, run_at)
            return
    if "serial_key" not in options:  # it cannot be combined with run_at
        options["run_at"] = run_at
    store = cast(Store, job._store)
    queue = store.queue(task.queue, **{key: options.pop(key, None) for key in QUEUE_ARGUMENTS})
    with store.transaction() as tx:
        if job.ack(tx=tx):
            queue.enqueue(payload, tx=tx, **options)
