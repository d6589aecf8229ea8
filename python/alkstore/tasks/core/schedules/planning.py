"""Computes which run times of a task's calendar to store. It does not use the database.

A scheduler that adds no run times, such as pg_cron, can fire first after an outage that outlasted
the stored times. The stored runs and the later ones are then made up separately.
"""

from datetime import datetime, timedelta
from itertools import islice, takewhile
from typing import Any
from zlib import crc32

from .calendars import Calendar, Cron, Daily, interval_s, latest_run, runs_after
from .schedule_rows import Declaration, StoredSchedule

# A calendar is filled up to the first number of runs when it falls below the second.
_RUNS_AHEAD, FEWEST_RUNS = 256, 192
# There can be thousands of schedules with a key. `doctor` warns below 32 runs.
_KEYED_RUNS_AHEAD, FEWEST_KEYED_RUNS = 38, 34
_KEYED_SPREAD = 8  # calendars with the same times must not all need more runs at once
_SHORTEST_PLAN = timedelta(minutes=4)  # a frequent calendar needs more runs to last this long

# The missed times that are stored after a plan has run out. fire_schedules makes up at most 64
# runs, and counts the others as skipped.
_MOST_MISSED, _MOST_KEYED_MISSED = 1000, 65

CLOCK_TOLERANCE = timedelta(hours=3)  # set_schedule takes a larger step back for a correction


def schedule_arguments(task: Declaration, after: datetime, now: datetime) -> dict[str, Any]:
    """Return the arguments of `set_schedule`. A calendar gets its runs after `after`."""
    schedule, options = task.schedule, dict(task.options)
    if isinstance(schedule, Daily | Cron):
        times = missed_times(task, schedule, after, now)
        times += future_times(task, schedule, max(after, now), now)
        payloads = [task.payload_for(schedule, run) for run in times]
        options |= {"run_times": times, "payloads": payloads, "catch_up": schedule.catch_up}
    else:
        options["catch_up"] = "merge"
        if task.key is None:
            options.setdefault("unique_key", task.name)
    names = {"name": task.name, "spec": str(schedule), "queue": task.queue}
    return names | {"payload": task.stored_form(), "job_payload": task.payload} | options


def fewest_runs(task: Declaration) -> int:
    return FEWEST_RUNS if task.key is None else FEWEST_KEYED_RUNS


def future_times(
    task: Declaration, calendar: Calendar, after: datetime, now: datetime, planned: int = 0
) -> list[datetime]:
    """Return the times after `after` that fill a calendar which has `planned` runs ahead."""
    runs = islice(runs_after(calendar, after), _RUNS_AHEAD - planned)
    if task.key is None:
        return list(runs)
    wanted = _KEYED_RUNS_AHEAD + crc32(task.name.encode()) % _KEYED_SPREAD - planned
    return [*islice(runs, wanted), *takewhile(lambda run: run < now + _SHORTEST_PLAN, runs)]


def missed_times(
    task: Declaration, calendar: Calendar, after: datetime, now: datetime
) -> list[datetime]:
    """Return the oldest times since `after`, the oldest that have not expired, and the latest."""
    if after >= now or (latest := latest_run(calendar, after, now)) is None:
        return []
    starts, times = {after}, {latest}
    if expires_s := task.options.get("expires_s"):
        starts.add(max(after, now - timedelta(seconds=expires_s)))
    for start in starts:
        missed = takewhile(lambda run: run <= now, runs_after(calendar, start))
        times.update(islice(missed, _MOST_MISSED if task.key is None else _MOST_KEYED_MISSED))
    return sorted(times)


def is_ahead_of_clock(stored: StoredSchedule, now: datetime) -> bool:
    """True if a schedule would omit runs, because it advanced while the clock was far ahead."""
    schedule = stored.declaration.schedule if stored.declaration else None
    since = now + CLOCK_TOLERANCE
    next_run_at = min(stored.next_run_at, stored.planned_until or stored.next_run_at)
    if schedule is None or next_run_at <= since:
        return False
    if isinstance(schedule, str):
        return next_run_at > since + timedelta(seconds=interval_s(schedule))
    if isinstance(schedule, Daily) and stored.declaration and stored.declaration.key is None:
        since += timedelta(days=1)  # a new daily time can omit one run
    # Another time zone database can have planned the same run for a slightly later time.
    return next(runs_after(schedule, since), next_run_at) + CLOCK_TOLERANCE < next_run_at
