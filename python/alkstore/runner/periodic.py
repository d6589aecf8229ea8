"""Periodic tasks: keeps an application's schedules in step with its declarations."""

from __future__ import annotations

import logging
from collections.abc import Container, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from typing import Any

from ..calls.durations import whole_seconds
from ..errors import InvalidName, is_missing_privilege
from ..job import Handler, JobHandle
from ..store import Store
from ..worker import HandlerLookup, Route
from .daily import DAY
from .daily import Daily as Daily
from .daily import Schedule as Schedule
from .daily import validate_schedule as validate_schedule
from .timers import Rollback, Timer, align, is_timer_job, run_timer_job, stored_schedules

log = logging.getLogger("alkstore")


@dataclass(frozen=True, kw_only=True)
class PeriodicTask:
    """The declaration of a task that runs on a schedule."""

    name: str
    schedule: Schedule
    queue: str
    payload: Any
    # Keyword arguments of Queue.enqueue and Store.queue.
    options: Mapping[str, Any] = field(default_factory=dict)


def register(
    store: Store, owner: str, tasks: Sequence[PeriodicTask], queues: Container[str]
) -> None:
    """Create or update the schedules of `tasks`, and remove the other schedules of `owner`.

    Pass all of the application's tasks, even if this worker serves only some of their queues.
    `queues` are those of the application. A schedule for another queue is never removed, because it
    may belong to a different application with the same default name, such as `main`.
    Several workers can call this function at the same time.

    Raises:
        InvalidName: A schedule that does not belong to `owner` has the name that a task needs.
        InvalidOption: An option of a task is out of range.
    """
    try:
        stored = stored_schedules(store)
    except Exception as error:
        if tasks or not is_missing_privilege(error):
            raise
        return  # an application without periodic tasks does not need a scheduler's privileges
    owned = {name: s.timer for name, s in stored.items() if s.timer and s.timer.owner == owner}
    timers = {timer.name: timer for timer in (_timer(owner, task) for task in tasks)}
    for name, timer in timers.items():
        if name in stored and name not in owned:
            raise InvalidName(
                f"invalid_name: periodic task {timer.task!r} needs the schedule {name!r}, which "
                "something else has created. Remove it with `alkstore unschedule`, or rename "
                "the task."
            )
        # Report invalid options and missing privileges now, and not at the first run.
        with suppress(Rollback), store.transaction() as tx:
            timer.enqueue_task(store, None, tx)
            raise Rollback
    for name, timer in timers.items():
        _save(store, timer, owned[name].schedule if name in owned else None)
    for name in sorted(owned.keys() - timers.keys()):
        if owned[name].queue not in queues:
            log.warning(
                "schedule %s is for queue %r, which this application does not use: remove it with "
                "`alkstore unschedule`, or give each application its own name",
                name,
                owned[name].queue,
            )
        elif store.unschedule(name):
            log.info("removed schedule %s, because its task is no longer periodic", name)
    for name, schedule in stored_schedules(store).items():
        if name in timers:
            align(store, schedule)


def _timer(owner: str, task: PeriodicTask) -> Timer:
    options = {
        name: whole_seconds(name, value) if name.endswith("_s") else value
        for name, value in task.options.items()
        if value is not None
    }
    schedule = validate_schedule(task.schedule)
    return Timer(owner, task.name, schedule, task.queue, task.payload, options)


def _save(store: Store, timer: Timer, previous: Schedule | None) -> None:
    schedule = timer.schedule
    if schedule == previous or not isinstance(schedule, Daily):
        timer.save(store)
    elif isinstance(previous, Daily):
        # Keep the day of the next run, so that a later time does not run again today. Moving a
        # schedule drops its overdue runs, so fire those first.
        store.fire_schedules(timer.name)
        stored = stored_schedules(store).get(timer.name)
        if stored and stored.timer and stored.timer.schedule == previous:
            timer.save(store, schedule._run_on(previous._nearest_day(stored.next_run_at)))
    else:
        with store.transaction() as tx:
            now = timer.save(store, tx=tx) - DAY  # by the database's clock
            timer.save(store, schedule._run_after(now), tx)


def with_periodic(
    handlers: Mapping[str, Handler | HandlerLookup],
) -> dict[str, Handler | HandlerLookup]:
    """Return handlers that also run timer jobs.

    Every queue gets this ability, even without periodic tasks: during a rolling deploy, a worker
    can claim the timer job of a task that only another version declares.
    """
    return {queue: HandlerLookup(partial(_route, handler)) for queue, handler in handlers.items()}


def _route(handler: Handler | HandlerLookup, job: JobHandle[Any]) -> Route:
    if is_timer_job(job):
        return Route(run_timer_job)
    return handler._function(job) if isinstance(handler, HandlerLookup) else Route(handler)
