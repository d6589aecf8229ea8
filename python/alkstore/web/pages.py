"""What each page shows, read from the views."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping
from typing import Any, NamedTuple, TypeAlias

from starlette.exceptions import HTTPException

from ..calls.batches import timed_out
from ..errors import Busy
from ..ops.views import COUNTS, NOTHING, Row, Views
from .hour import MINUTES, Hour
from .readings import Readings

Asked: TypeAlias = Mapping[str, str]  # the query of the URL
Shown: TypeAlias = dict[str, Any]  # for the template of the page's name
Page: TypeAlias = Callable[[Readings, Asked], Shown]

JOBS = 100  # as many as a page lists
_ERRORS = 50
_LONGEST = 100_000  # characters of a payload

# Where more stands of what is wrong, unless on the page of its queue.
_MORE = {
    "dead letters": "dead",
    **dict.fromkeys(("overdue schedule", "failing schedule", "idle consumer"), "workers"),
}


class Overview(NamedTuple):
    now: int
    queues: dict[str, Row]  # by name: a row of stats(), and its `hour`
    hour: Hour  # of all of them
    workers: list[Row]
    findings: list[Row]  # each with the `page` that has more of it, or None


def overview(views: Views) -> Overview:
    now, stats = views.stats()
    hour, hours = Hour(), defaultdict[str, Hour](Hour)
    for row in views.activity(MINUTES + 1)[1]:
        if 0 < (ago := now // 60 - row["minute"] // 60) <= MINUTES:
            hour.add(row, ago)
            hours[row["queue"]].add(row, ago)
    found = {name: {"queue": name, **NOTHING} for name in hours}
    found |= {row["queue"]: row for row in stats}
    queues = {name: {**found[name], "hour": hours[name]} for name in sorted(found)}
    findings = [
        {**row, "page": _MORE.get(row["finding"], "queue" if row["subject"] in queues else None)}
        for row in views.findings()[1]
    ]
    return Overview(now, queues, hour, views.workers()[1], findings)


def _queues(see: Readings, asked: Asked) -> Shown:
    seen = see(overview)
    queues = seen.queues.values()
    sums = {count: sum(row[count] for row in queues) for count in COUNTS}
    waits = (row["oldest_ready_at"] for row in queues if not row["paused"])
    return {
        "now": seen.now,
        "hour": seen.hour,
        "queues": queues,
        "handlers": sum({row["worker_id"]: row["handlers"] for row in seen.workers}.values()),
        "busy": sum(row["busy"] for row in seen.workers),
        "oldest": min(filter(None, waits), default=None),
        "dead": sums["dead"],
        # What is rare has a column only while it is there.
        "counts": [c for c in COUNTS if sums[c] or c in ("ready", "processing", "dead")],
        "findings": _by_kind(seen.findings),
    }


def _by_kind(findings: Iterable[Row]) -> list[list[Row]]:
    kinds: dict[tuple[str, str], list[Row]] = {}
    for row in findings:
        kinds.setdefault((row["severity"], row["finding"]), []).append(row)
    return [*kinds.values()]


def _live(views: Views, queue: str) -> tuple[int, list[Row]]:
    return views.now(), [*views.live(queue, JOBS, whole=False)]


def _queue(see: Readings, asked: Asked) -> Shown:
    name = asked.get("queue", "")
    try:
        seen, (now, jobs) = see(overview), see(_live, name)
    except Busy as error:
        if not timed_out(error):
            raise
        # The actions must stay available, because a sweep may be what shrinks the backlog.
        return {"queue": {"queue": name, "paused": None}, "jobs": None}
    nothing = {"queue": name, **NOTHING, "hour": Hour()}
    return {
        "now": now,
        "queue": seen.queues.get(name, nothing),
        "counts": COUNTS,
        "findings": _by_kind(row for row in seen.findings if row["subject"] == name),
        "jobs": jobs,
    }


def _dead(see: Readings, asked: Asked) -> Shown:
    now, errors = see(Views.dead_errors, asked.get("queue"), _ERRORS)
    return {"now": now, "errors": errors, "queue": asked.get("queue")}


def _died(views: Views, queue: str, error: str) -> tuple[int, list[Row]]:
    return views.now(), [*views.dead(queue, JOBS, whole=False, alike=error)]


def _alike(see: Readings, asked: Asked) -> Shown:
    queue, error = asked.get("queue", ""), asked.get("error", "")
    now, jobs = see(_died, queue, error)
    return {"now": now, "queue": queue, "error": error, "jobs": jobs}


def _one(views: Views, queue: str, job_id: int) -> Row | None:
    """With no more of its payload than a browser can show, since it is kept for a while."""
    job = views.job(queue, job_id)
    if job is None:
        return None
    payload = job["payload"]
    return {**job, "payload": payload[:_LONGEST], "goes_on": len(payload) > _LONGEST}


def _job(see: Readings, asked: Asked) -> Shown:
    job_id = asked.get("id", "")
    is_one = job_id.isdecimal() and len(job_id) < 20
    job = see(_one, asked.get("queue", ""), int(job_id)) if is_one else None
    if job is None:
        raise HTTPException(
            404, "Job not found. Jobs are deleted when they are completed, cancelled or discarded."
        )
    return {"now": job["now"], "job": job}


def _workers(see: Readings, asked: Asked) -> Shown:
    now, workers = see(Views.workers)
    by_name: dict[str, list[Row]] = defaultdict(list)
    for row in workers:
        by_name[row["worker_id"]].append(row)
    return {
        "now": now,
        "workers": by_name,
        "schedules": see(Views.schedules)[1],
        "locks": see(Views.locks)[1],
        "streams": see(Views.streams)[1],
    }


PAGES: dict[str, Page] = {
    "queues": _queues,
    "queue": _queue,
    "dead": _dead,
    "alike": _alike,
    "job": _job,
    "workers": _workers,
}
