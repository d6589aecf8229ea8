"""Describes the schedules for the command line and the dashboard."""

from __future__ import annotations

from datetime import UTC, datetime

from ..runner.calendars import Cron, Daily, interval_s, zone_of
from ..runner.periodic import Declaration
from .views import NEXT_RUNS, Row, Views

_END_OF_TIME = 253402214400  # 9999-12-31, after which a local time may not be representable


def describe_schedules(views: Views) -> tuple[int, list[Row]]:
    """Add `task`, `expression`, `zone` and `next_runs` to the rows of `Views.schedules`.

    `task` and `zone` are None unless the schedule belongs to a periodic task that has them.
    `next_runs` are datetimes in that zone, or in UTC.
    """
    now, rows = views.schedules()
    for row in rows:
        task = Declaration.parse(row["queue"], row["payload"])
        task = task if task and task.name == row["name"] else None
        calendar = task.schedule if task and isinstance(task.schedule, Cron | Daily) else None
        if (times := row.pop("planned")) is None:
            step_s = interval_s(row["spec"])
            times = [row["next_run_at"] + n * step_s for n in range(NEXT_RUNS if step_s else 1)]
        zone = zone_of(calendar) if calendar else UTC
        row |= {
            "task": task and task.task,
            "expression": str(calendar).rpartition(" ")[0] if calendar else row["spec"],
            "zone": calendar and calendar.zone,
            "next_runs": [datetime.fromtimestamp(at, zone) for at in times if at < _END_OF_TIME],
        }
    return now, rows
