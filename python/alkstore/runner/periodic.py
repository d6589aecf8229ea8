"""Periodic tasks: keeps the schedules in the database in step with an application's declarations.

A task's schedule enqueues the task's own job. The `payload` of the schedule holds the declaration,
from which any scheduler can compute further run times for a calendar.
"""

from __future__ import annotations

import json
import logging
import threading
from collections.abc import Container, Iterator, Sequence
from contextlib import contextmanager, suppress
from datetime import datetime, timedelta
from itertools import islice, takewhile
from typing import Any, NamedTuple, cast

from ..calls.arguments import whole_seconds
from ..calls.rows import to_datetime
from ..errors import InvalidName, InvalidOption, InvalidSpec, LeadershipLost, is_missing_privilege
from ..job import JobHandle, scheduled_for_text
from ..stop import StopToken
from ..store import Store
from .calendars import (
    SECOND,
    Calendar,
    Cron,
    Daily,
    Schedule,
    latest_run,
    runs_after,
    validate_schedule,
    zone_of,
)
from .declarations import QUEUE_ARGUMENTS, PeriodicTask

log = logging.getLogger("alkstore")

DECLARATION_START = '{"periodic":'
_MOST_MISSED = 64  # fire_schedules makes up no more
# A calendar is filled up to the first number of runs when it falls below the second.
_RUNS_AHEAD, _FEWEST_RUNS_AHEAD = 256, 192
_MAINTENANCE_TIMEOUT_S = 1.0
_MAINTENANCE_S = 30.0  # a calendar with a run every second has more than 64 left after this time

# A daily timer job belongs to the run that is nearest to this long before the job's time. That is a
# run up to 3 hours later (the clocks went back) or up to 21 hours earlier (the job fired late).
_LOOK_BACK = timedelta(hours=9)


class Declaration(NamedTuple):
    """A periodic task as its schedule stores it.

    Workers of releases before 0.10.0 refuse to start unless they can read this format.
    """

    owner: str
    task: str
    schedule: Schedule | None  # None if this process lacks its time zone, or cronsim
    queue: str
    payload: Any
    options: dict[str, Any]

    @property
    def name(self) -> str:
        return f"{self.owner}:{self.task}"

    @classmethod
    def of(cls, owner: str, task: PeriodicTask) -> Declaration:
        options = {
            name: whole_seconds(name, value) if name.endswith("_s") else value
            for name, value in task.options.items()
            if value is not None
        }
        schedule = validate_schedule(task.schedule)
        return cls(owner, task.name, schedule, task.queue, task.payload, options)

    @classmethod
    def parse(cls, queue: str, text: str) -> Declaration | None:
        """Return the declaration in a payload, or None if it has none."""
        if not text.startswith(DECLARATION_START):
            return None
        try:
            data, schedule = json.loads(text), None
            with suppress(InvalidSpec, InvalidOption, ImportError):
                schedule = _parse_schedule(data)
            return cls(data["app"], data["name"], schedule, queue, data["job"], data["options"])
        except (LookupError, TypeError, AttributeError, ValueError, RecursionError):
            return None

    def stored_form(self) -> dict[str, Any]:
        schedule = self.schedule
        when: dict[str, Any] = {"periodic": schedule}
        if isinstance(schedule, Daily):
            when = {"periodic": f"{schedule.at} {schedule.zone}", "catch_up": schedule.catch_up}
        elif isinstance(schedule, Cron):
            when = {"periodic": "@every 1d"}  # only for the earlier releases
            when |= {"cron": schedule.expression, "zone": schedule.zone}
            when |= {"catch_up": schedule.catch_up}
        task = {"app": self.owner, "name": self.task, "job": self.payload, "options": self.options}
        return when | task

    def payload_for(self, calendar: Calendar, run_at: datetime) -> Any:
        return {**self.payload, "scheduled_for": scheduled_for_text(run_at, zone_of(calendar))}


def _parse_schedule(data: dict[str, Any]) -> Schedule:
    when, catch_up = data["periodic"], data.get("catch_up", "all")
    if "cron" in data:
        return Cron(data["cron"], data["zone"], catch_up=catch_up)
    if when.startswith("@"):
        return validate_schedule(when)
    at, _, zone = when.partition(" ")
    return Daily(at, zone, catch_up=catch_up)


class StoredSchedule(NamedTuple):
    declaration: Declaration | None  # None if the schedule does not belong to a periodic task
    spec: str
    next_run_at: datetime
    is_timer: bool  # it enqueues timer jobs, because an earlier release wrote it
    runs_ahead: int | None  # these two are None for an interval
    planned_until: datetime | None


def stored_schedules(store: Store) -> tuple[datetime, dict[str, StoredSchedule]]:
    """Return the database's time, and all schedules by name."""
    rows, schedules = store._execute(store._calls.stored_schedules), {}
    for _, name, spec, queue, payload, next_run_at, is_timer, runs_ahead, planned_until in rows:
        if name is not None:
            declaration = Declaration.parse(queue, payload)
            schedules[name] = StoredSchedule(
                declaration if declaration and declaration.name == name else None,
                spec,
                to_datetime(next_run_at),
                bool(is_timer),
                runs_ahead,
                None if planned_until is None else to_datetime(planned_until),
            )
    return to_datetime(rows[0][0]), schedules


def register(
    store: Store,
    owner: str,
    tasks: Sequence[PeriodicTask],
    queues: Container[str],
    *,
    may_have_moved: bool = False,
    remove: bool = True,
) -> None:
    """Create or update the schedules of `tasks`, and remove the other schedules of `owner`.

    Pass all of the application's tasks, even if this worker serves only some of their queues.
    `queues` are those of the application. A schedule for another queue is never removed, because it
    may belong to a different application with the same default name, such as `main`.
    `may_have_moved` says that `owner` is the name of a module, which changes when the module moves.
    Without `remove`, schedules are only created and updated.
    Several workers can call this function at the same time.

    Raises:
        InvalidName: A schedule that does not belong to `owner` has the name that a task needs.
        InvalidOption: An option of a task is out of range.
    """
    try:
        now, stored = stored_schedules(store)
    except Exception as error:
        if tasks or not is_missing_privilege(error):
            raise
        return  # an application without periodic tasks does not need a scheduler's privileges
    declared = [each.declaration for each in stored.values() if each.declaration]
    owned = {each.name: each for each in declared if each.owner == owner}
    wanted = {each.name: each for each in (Declaration.of(owner, task) for task in tasks)}
    for name, task in wanted.items():
        if name in stored and name not in owned:
            raise InvalidName(
                f"invalid_name: periodic task {task.task!r} needs the schedule {name!r}, which "
                "something else has created. Remove it with `alkstore unschedule`, or rename "
                "the task."
            )
    for name, task in wanted.items():
        twins = [
            other
            for other in declared
            if other.owner != owner and (other.task, other.queue) == (task.task, task.queue)
        ]
        moved = [twin for twin in twins if may_have_moved and twin.schedule == task.schedule]
        if moved and remove:
            _take_over(store, task, [twin.name for twin in moved])
        else:
            store.set_schedule(**_arguments(store, task, stored.get(name), now))
        for twin in twins:
            if twin not in moved:
                log.warning(
                    "schedule %s also enqueues task %s in queue %r: if the application was "
                    "renamed, remove that schedule with `alkstore unschedule`",
                    twin.name,
                    task.task,
                    task.queue,
                )
    for name in sorted(owned.keys() - wanted.keys()) if remove else ():
        if owned[name].queue not in queues:
            log.warning(
                "schedule %s is for queue %r, which this application does not use: remove it with "
                "`alkstore unschedule`, or give each application its own name",
                name,
                owned[name].queue,
            )
        elif store.unschedule(name):
            log.info("removed schedule %s, because its task is no longer periodic", name)


def differences(store: Store, owner: str, tasks: Sequence[PeriodicTask]) -> list[str]:
    """Return the names of the schedules of `tasks` that are missing or stored differently."""
    stored = stored_schedules(store)[1] if tasks else {}
    wanted = (Declaration.of(owner, task) for task in tasks)
    return [
        task.name
        for task in wanted
        if task.name not in stored or stored[task.name].declaration != task
    ]


def _take_over(store: Store, task: Declaration, names: list[str]) -> None:
    """Replace the schedules that the task had under earlier names of its application."""
    for name in names:
        store.fire_schedules(name)  # removing a schedule drops its missed runs
    now, stored = stored_schedules(store)
    # Continue where a removed schedule stopped, unless the task already has its new schedule.
    earlier = [stored[name] for name in names if name in stored]
    previous = stored.get(task.name) or next(iter(earlier), None)
    arguments = _arguments(store, task, previous, now)
    if previous and previous.spec == task.schedule:  # an interval
        arguments["start_at"] = previous.next_run_at
    with store.transaction() as tx:
        removed = [name for name in names if store.unschedule(name, tx=tx)]
        store.set_schedule(**arguments, tx=tx)
    for name in removed:
        log.info("replaced schedule %s with %s, because the app has moved", name, task.name)


def run_scheduler(store: Store, stop: StopToken, **options: Any) -> None:
    """Like `Store.run_schedules`, but stand by again after another scheduler has taken over."""
    while not stop.is_set():
        try:
            store.run_schedules(stop, **options)
        except LeadershipLost as error:
            log.warning("%s", error)


@contextmanager
def maintaining(store: Store, owner: str | None) -> Iterator[None]:
    """Keep the calendars of periodic tasks filled during the block."""
    stop = StopToken()

    def run() -> None:
        while not stop.is_set():
            try:
                maintain(store, owner)
            except Exception as error:  # the stored runs last until a later try
                if not stop.is_set():
                    log.warning("cannot plan further runs of periodic tasks: %s", error)
            stop.wait(_MAINTENANCE_S)

    thread = threading.Thread(target=run, name="calendars", daemon=True)
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join(_MAINTENANCE_TIMEOUT_S)


def maintain(store: Store, owner: str | None) -> None:
    """Plan further runs for the periodic tasks of all applications.

    This also rewrites the schedules of `owner` that a worker of an earlier release has replaced.
    """
    now, schedules = stored_schedules(store)
    for name, stored in schedules.items():
        if (task := stored.declaration) is None or task.schedule is None:
            continue
        ahead, until = stored.runs_ahead or 0, stored.planned_until
        if stored.is_timer and task.owner == owner:
            store.set_schedule(**_arguments(store, task, stored, now))
        elif until and ahead < _FEWEST_RUNS_AHEAD and not isinstance(task.schedule, str):
            runs = _plan(task, task.schedule, until, now, _RUNS_AHEAD - ahead)
            store.extend_calendar(name, str(task.schedule), **runs)


def _arguments(
    store: Store, task: Declaration, stored: StoredSchedule | None, now: datetime
) -> dict[str, Any]:
    """Return the arguments with which `set_schedule` replaces the stored schedule."""
    schedule, options = task.schedule, dict(task.options)
    if isinstance(schedule, Daily | Cron):
        after = _continue_after(store, task.name, schedule, stored, now)
        options |= _plan(task, schedule, after, now, _RUNS_AHEAD) | {"catch_up": schedule.catch_up}
    else:
        # The key also merges a run with a timer job that is still waiting.
        options = {"unique_key": task.name, **options, "catch_up": "merge"}
    names = {"name": task.name, "spec": str(schedule), "queue": task.queue}
    return names | {"payload": task.stored_form(), "job_payload": task.payload} | options


def _continue_after(
    store: Store, name: str, calendar: Calendar, stored: StoredSchedule | None, now: datetime
) -> datetime:
    """Return the time after which a calendar needs runs when it replaces the stored schedule."""
    if stored is None or stored.declaration is None:
        return now
    previous, next_run_at = stored.declaration.schedule, stored.next_run_at
    is_same = str(previous) == str(calendar)
    if not is_same and next_run_at <= now:
        store.fire_schedules(name)  # the missed runs belong to the previous declaration
        if isinstance(previous, Daily):
            next_run_at = next(runs_after(previous, now))
    if stored.planned_until is not None and stored.planned_until <= now:
        return stored.planned_until if is_same else now
    if not (isinstance(previous, Daily) and isinstance(calendar, Daily)):
        return now
    # Keep the day of the next run, so that a later time does not run again today.
    after = calendar._run_on(previous._nearest_day(next_run_at)) - SECOND
    return after if is_same and stored.is_timer else max(after, now)


def _plan(
    task: Declaration, calendar: Calendar, after: datetime, now: datetime, ahead: int
) -> dict[str, Any]:
    """Return the arguments for the runs after `after`: the missed ones, and `ahead` future ones."""
    if expires_s := task.options.get("expires_s"):
        after = max(after, now - timedelta(seconds=expires_s))
    if calendar.catch_up == "latest":
        times = [latest] if (latest := latest_run(calendar, after, now)) else []
    else:
        missed = takewhile(lambda run: run <= now, runs_after(calendar, after))
        times = list(islice(missed, _MOST_MISSED))
    times += islice(runs_after(calendar, max(after, now)), ahead)
    return {"run_times": times, "payloads": [task.payload_for(calendar, run) for run in times]}


# Runs the timer jobs that the schedules of releases 0.7.0 to 0.9.0 enqueue.
#
# The payload of a timer job is the declaration of a periodic task, and a worker replaces the job
# with the task's job. Such jobs remain after an upgrade, and appear while an earlier release is
# running.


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
