"""Describes schedules and runs their past times, for the command line and the dashboard."""

import hashlib
from collections.abc import Sequence
from contextlib import suppress
from datetime import UTC, datetime, timedelta, tzinfo
from typing import NamedTuple
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

from .._calls.reserved import ACTION_LOCK_PREFIX
from .._calls.rows import to_datetime
from ..errors import AlkstoreError, InvalidOption
from ..results import Fired
from ..store import Store
from ..tasks.core.schedules.calendars import (
    Calendar,
    Cron,
    Daily,
    interval_s,
    latest_run,
    runs_after,
)
from ..tasks.core.schedules.schedule_rows import Declaration
from .jobs.job_filter import contains
from .views import NEXT_RUNS, Row, Views

_CRON = "cron "  # starts the spec `cron EXPRESSION ZONE` of the npm package's calendars
_END_OF_TIME = 253402214400  # 9999-12-31, after which a local time may not be representable
_LOOK_BACK = timedelta(days=366)  # for the earlier run time that an error suggests
_MANUAL_RUN_S = 31 * 86400  # how long the last manual run of a schedule is shown

# The states by which schedules can be filtered, as conditions on schedule_status.
STATES = {"paused": "paused", "skipped": "skipped_runs > 0"}


class ScheduleFilter(NamedTuple):
    name: str = ""  # a part of the name, in any letter case
    state: str | None = None
    after: str | None = None  # the last name of the previous page

    def sql(self, views: Views) -> str:
        conditions = []
        if self.name:
            conditions.append(contains(views, "name", self.name, ignore_case=True))
        if self.state:
            names = f"SELECT name FROM alkstore.schedule_status WHERE {STATES[self.state]}"
            conditions.append(f"name IN ({names})")
        if self.after:
            conditions.append(f"name > {views.literal(self.after)}")
        return " AND ".join(conditions) or "TRUE"


def describe_schedules(
    views: Views, selected: ScheduleFilter, limit: int | None = None
) -> tuple[int, list[Row]]:
    """Add `task`, `expression`, `zone` and `next_runs` to the rows of `Views.schedules`.

    `task` and `zone` are None unless the schedule has them.
    `next_runs` are datetimes in that zone, or in UTC.
    """
    now, rows = views.schedules(selected.sql(views), limit)
    for row in rows:
        task, _ = _declared(row)
        if (times := row.pop("planned")) is None:
            step_s = interval_s(row["spec"])
            times = [row["next_run_at"] + n * step_s for n in range(NEXT_RUNS if step_s else 1)]
        expression, zone_name = _expression_and_zone(row)
        zone = _zone(zone_name)
        row |= {
            "task": task and task.task,
            "expression": expression,
            "zone": zone_name,
            "next_runs": [to_datetime(at).astimezone(zone) for at in times if at < _END_OF_TIME],
        }
    return now, rows


def _manual_run_lock(name: str) -> str:
    digest = hashlib.sha256(name.encode("utf-8", "surrogatepass")).hexdigest()[:32]
    return f"{ACTION_LOCK_PREFIX}run:{digest}"


def manual_runs(views: Views, names: Sequence[str]) -> dict[str, Row]:
    """Return `at` and `job_id` of each schedule's last manual run, if it has had one."""
    by_lock = {_manual_run_lock(name): name for name in names}
    listed = ", ".join(map(views.literal, by_lock)) or "NULL"
    source = f"alkstore.locks WHERE name IN ({listed})"
    return {
        by_lock[row["name"]]: {"at": row["acquired_at"], "job_id": row["owner"]}
        for row in views._select(("name", "owner", "acquired_at"), source)[1]
    }


def record_manual_run(store: Store, views: Views, fired: Fired) -> None:
    """Remember a triggered job as the owner of a lock. schedule_status has only scheduled runs."""
    lock = _manual_run_lock(fired.name)
    with suppress(AlkstoreError):  # the job is enqueued, and must be reported as such
        for run in manual_runs(views, [fired.name]).values():
            store.release_lock(lock, run["job_id"])
        store.acquire_lock(lock, str(fired.job_id), _MANUAL_RUN_S)


def local_time(at: int, zone: str | tzinfo | None) -> str:
    """Format a run time in its schedule's zone, so that an operator can enter it again."""
    moment = to_datetime(at).astimezone(_zone(zone if at < _END_OF_TIME else None))
    text = moment.isoformat(timespec="seconds" if moment.second else "minutes")
    return text.replace("+00:00", "Z")


def schedule_zone(views: Views, name: str) -> tzinfo:
    """Return the zone in which a schedule's run times are entered and shown."""
    rows = views.schedules(f"name = {views.literal(name)}")[1]
    return _zone(_expression_and_zone(rows[0])[1] if rows else None)


def default_zone(views: Views, name: str) -> tzinfo:
    """Return the zone of a time that the command line is given without an offset."""
    is_cron = f"name = {views.literal(name)} AND substr(spec, 1, {len(_CRON)}) = '{_CRON}'"
    return schedule_zone(views, name) if views.schedules(is_cron)[1] else UTC


def schedules_named(views: Views, name: str) -> list[str]:
    """Return the schedule with this name, or else those that a task of this name declares."""
    suffix = views.literal(f":{name}")
    sql = f"""
        SELECT name, queue, CAST(payload AS text) FROM alkstore.schedules
        WHERE substr(':' || name, length(name) - {len(name) - 1}) = {suffix} ORDER BY name"""
    tasks = {found: Declaration.parse(queue, text) for found, queue, text in views.rows(sql, ())}
    if name in tasks:
        return [name]
    return [
        found for found, task in tasks.items() if task and found == task.name and task.task == name
    ]


def missed_time(views: Views, schedule: Row) -> int | None:
    """Return the last skipped run time, unless a manual run since then may have made it up."""
    at: int | None = schedule["last_skipped_at"]
    runs = manual_runs(views, [schedule["name"]]).values()
    return None if at is None or any(run["at"] >= at for run in runs) else at


def run_past_time(
    store: Store, views: Views, name: str, moment: datetime, *, only_missed: bool = False
) -> Fired | None:
    """Enqueue the job of a past run time. Returns None if there is no such schedule.

    Raises:
        InvalidOption: The time is in the future, is not a run time, or has yet to be fired. The
            run may also have had its own payload, which is not kept. With `only_missed`, the time
            is not the `missed_time`.
    """
    now, rows = views.schedules(f"name = {views.literal(name)}")
    if not rows:
        return None
    task, calendar = _declared(rows[0])
    if task and task.schedule is None:
        raise AlkstoreError(
            f"cannot compute the run times of schedule {name!r}, because cronsim or its time zone "
            "is missing: run pip install cronsim tzdata"
        )
    if problem := _check_time(rows[0], calendar, moment, now):
        raise InvalidOption(f"invalid_option: {moment.isoformat()} {problem}")
    if only_missed and moment.timestamp() != missed_time(views, rows[0]):
        time = local_time(int(moment.timestamp()), _expression_and_zone(rows[0])[1])
        raise InvalidOption(
            f"invalid_option: {time} is not known to be missed, so it may have run already. "
            "To run it anyway, submit it again"
        )
    return store.trigger_run(name, moment)


def _check_time(row: Row, calendar: Calendar | None, moment: datetime, now: int) -> str | None:
    """Return why the time cannot be run, or None if it can."""
    at = moment.timestamp()
    if at > now:
        return "is in the future; give a past run time of the schedule"
    if at < 0:
        return "is before 1970; check the year"
    if at in (row["last_skipped_at"], row["last_run_at"]):  # even if the spec has changed since
        return None
    if (nearest := _nearest_runs(row, calendar, int(at))) and at not in nearest:
        times = " and ".join(local_time(run, _expression_and_zone(row)[1]) for run in nearest)
        return f"is not a run time of schedule {row['name']!r}; it runs at {times}"
    is_waiting = at >= row["next_run_at"]
    if calendar and row["planned"] == []:  # a scheduler will plan what it has missed
        is_waiting = at > max(row["last_run_at"] or row["created_at"], row["last_skipped_at"] or 0)
    if (nearest or row["spec"].startswith(_CRON)) and is_waiting and not row["paused"]:
        return "is still waiting for a scheduler, and could run twice; start a scheduler first"
    return None


def _nearest_runs(row: Row, calendar: Calendar | None, at: int) -> list[int]:
    """Return the last run time up to `at` and the next, or nothing for a list of run times."""
    if calendar:
        moment = to_datetime(at)
        earlier = latest_run(calendar, moment - _LOOK_BACK, moment)
        later = next(runs_after(calendar, moment), None)
        return [int(run.timestamp()) for run in (earlier, later) if run]
    if row["planned"] is None and (step_s := interval_s(row["spec"])):
        last = at - (at - row["next_run_at"]) % step_s
        return [last, last + step_s]
    return []


def _declared(row: Row) -> tuple[Declaration | None, Calendar | None]:
    task = Declaration.parse(row["queue"], row["payload"])
    if task is None or task.name != row["name"]:
        return None, None
    return task, task.schedule if isinstance(task.schedule, Cron | Daily) else None


def _expression_and_zone(row: Row) -> tuple[str, str | None]:
    """Split a schedule's spec. Without a zone that this machine knows, the spec stays whole."""
    calendar = _declared(row)[1]
    if calendar or row["spec"].startswith(_CRON):
        expression, _, zone = str(calendar or row["spec"]).removeprefix(_CRON).rpartition(" ")
        with suppress(ZoneInfoNotFoundError, ValueError, OSError):
            return expression, ZoneInfo(zone).key
    return row["spec"], None


def _zone(zone: str | tzinfo | None) -> tzinfo:
    return ZoneInfo(zone) if zone and isinstance(zone, str) else zone or UTC
