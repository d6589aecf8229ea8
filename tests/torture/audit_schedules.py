"""Checks the scheduled jobs of the App round against the changes that clients made to schedules.

A client logs a change while it holds the schedule's lock, and a scheduler holds that lock while it
adds jobs. The log therefore has both in the order in which they took effect.
"""

import json
import math
from collections import Counter, defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field

from tests.torture.app_changes import Change
from tests.torture.app_history import AppHistory, Job
from tests.torture.app_tasks import DECLARED_SCHEDULE, TICK

REQUIRED = ("runs of keyed schedules", "calls of resume_schedule", "calls of unschedule")


@dataclass
class Schedule:
    # For each version of the arguments, when it was replaced. Runs that were due by then keep it.
    versions: dict[str | None, float] = field(default_factory=dict)
    paused: bool = False
    fired: Counter[int] = field(default_factory=Counter)


def runs_by_schedule(history: AppHistory) -> list[list[Job]]:
    groups = defaultdict(list)
    for job in history.by_token.get(TICK, []):
        groups[json.loads(str(job.changes[0].payload)).get("kwargs", {}).get("name")].append(job)
    return list(groups.values())


def as_added(job: Job) -> Change:
    """SQLite adds a run with a serial key at the current time, and then sets its scheduled time."""
    added, *later = job.changes
    if later and (later[0].kind, later[0].number) == ("changed", added.number + 1):
        return added._replace(run_at=min(added.run_at, later[0].run_at))
    return added


def check_schedules(history: AppHistory, stats: Counter[str]) -> Iterator[str]:
    """A time fires at most once, with current arguments, and only while its schedule is active."""
    jobs = history.by_token.get(TICK, [])
    stats["scheduled jobs that continued"] += sum(bool(job.acked("continue_with")) for job in jobs)
    schedules = {DECLARED_SCHEDULE: Schedule({None: math.inf})}
    for change in sorted([*history.schedule_calls, *map(as_added, jobs)]):
        check = replay_call if change.kind == "schedule" else check_run
        yield from check(schedules, change, stats)
    expected = {name: schedule.paused for name, schedule in schedules.items()}
    if (stored := history.final.get("schedules", expected)) != expected:
        yield f"the schedules and their pauses are {stored} instead of {expected}"


def replay_call(
    schedules: dict[str, Schedule], change: Change, stats: Counter[str]
) -> Iterator[str]:
    call, name, version = str(change.payload).split()
    stats[f"calls of {call}"] += 1
    if call == "schedule":
        schedule = schedules.setdefault(name, Schedule())
        replaced = {old: min(until, change.now) for old, until in schedule.versions.items()}
        schedule.versions = replaced | {version: math.inf}
    elif name not in schedules:
        yield f"{call} found schedule {name}, which should not exist"
    elif call == "unschedule":
        del schedules[name]
    elif schedules[name].paused == (call == "pause_schedule"):
        yield f"{call} changed schedule {name} twice in a row"
    else:
        schedules[name].paused = call == "pause_schedule"


def check_run(schedules: dict[str, Schedule], added: Change, stats: Counter[str]) -> Iterator[str]:
    arguments = json.loads(str(added.payload)).get("kwargs", {})
    name = arguments.get("name", DECLARED_SCHEDULE)
    stats["runs of keyed schedules"] += name != DECLARED_SCHEDULE
    if (schedule := schedules.get(name)) is None or schedule.paused:
        yield f"schedule {name} added job {added.id} while it was paused or removed"
        return
    if added.run_at > schedule.versions.get(arguments.get("version"), -math.inf):
        yield f"schedule {name} added job {added.id} with outdated or uncommitted arguments"
    schedule.fired[added.run_at] += 1
    if (times := schedule.fired[added.run_at]) > 1:
        yield f"the schedule fired {times} times for {added.run_at}"
