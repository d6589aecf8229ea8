"""Loads the template context of each dashboard page from the views."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping
from typing import Any, NamedTuple, TypeAlias

from starlette.exceptions import HTTPException

from ..calls.batches import timed_out
from ..errors import Busy
from ..ops.schedules import describe_schedules
from ..ops.views import COUNTS, EMPTY_STATS, Row, Views
from .activity import MINUTES, HourlyActivity
from .cached_views import CachedViews

QueryParams: TypeAlias = Mapping[str, str]
Context: TypeAlias = dict[str, Any]  # the variables of a template

MAX_JOBS = 100  # per page
_MAX_ERROR_GROUPS = 50
# A job's page truncates the payload to this length.
_MAX_PAYLOAD_CHARS = 100_000

# The page that a finding links to. Other findings link to their queue's page, if they have one.
_FINDING_PAGES = {
    "dead letters": "dead",
    "overdue schedule": "schedules",
    "failing schedule": "schedules",
    "calendar ending": "schedules",
    "stuck worker": "workers",
    "idle consumer": "streams",
}


class Page(NamedTuple):
    template: str  # without ".html"
    load: Callable[[CachedViews, QueryParams], Context]


class Overview(NamedTuple):
    """The data that the list of queues and each queue's page share."""

    now: int
    queues: dict[str, Row]  # rows of Views.stats() by name, each with an added `hour`
    hour: HourlyActivity  # the total of all queues
    workers: list[Row]
    findings: list[Row]  # each with an added `page` to link to, or None


def _read_overview(views: Views) -> Overview:
    now, stats = views.stats()
    hour, hours = HourlyActivity(), defaultdict[str, HourlyActivity](HourlyActivity)
    for row in views.activity(MINUTES + 1)[1]:
        if 0 < (minutes_ago := now // 60 - row["minute"] // 60) <= MINUTES:
            hour.add(row, minutes_ago)
            hours[row["queue"]].add(row, minutes_ago)
    rows = {name: {"queue": name, **EMPTY_STATS} for name in hours}
    rows |= {row["queue"]: row for row in stats}
    queues = {name: {**rows[name], "hour": hours[name]} for name in sorted(rows)}
    findings = [
        {
            **row,
            "page": _FINDING_PAGES.get(
                row["finding"], "queue" if row["subject"] in queues else None
            ),
        }
        for row in views.findings()[1]
    ]
    return Overview(now, queues, hour, views.workers()[1], findings)


def _queues_page(cache: CachedViews, params: QueryParams) -> Context:
    overview = cache(_read_overview)
    queues = overview.queues.values()
    sums = {count: sum(row[count] for row in queues) for count in COUNTS}
    waits = (row["oldest_ready_at"] for row in queues if not (row["paused"] or row["held"]))
    return {
        "now": overview.now,
        "hour": overview.hour,
        "queues": queues,
        "handlers": sum({row["worker_id"]: row["handlers"] for row in overview.workers}.values()),
        "busy": sum(row["busy"] for row in overview.workers),
        "oldest": min(filter(None, waits), default=None),
        "dead": sums["dead"],
        # The less common conditions get a column only while some job is in them.
        "counts": [c for c in COUNTS if sums[c] or c in ("ready", "processing", "dead")],
        "findings": _group_findings(overview.findings),
    }


def _group_findings(findings: Iterable[Row]) -> list[list[Row]]:
    kinds: dict[tuple[str, str], list[Row]] = {}
    for row in findings:
        kinds.setdefault((row["severity"], row["finding"]), []).append(row)
    return [*kinds.values()]


def _read_live_jobs(views: Views, queue: str) -> tuple[int, list[Row]]:
    return views.now(), [*views.live(queue, MAX_JOBS, whole=False)]


def _queue_page(cache: CachedViews, params: QueryParams) -> Context:
    name = params.get("queue", "")
    try:
        overview, (now, jobs) = cache(_read_overview), cache(_read_live_jobs, name)
    except Busy as error:
        if not timed_out(error):
            raise
        # The actions must stay available, because a sweep may be what shrinks the backlog.
        return {"queue": {"queue": name, "paused": None}, "jobs": None}
    empty_queue = {"queue": name, **EMPTY_STATS, "hour": HourlyActivity()}
    return {
        "now": now,
        "queue": overview.queues.get(name, empty_queue),
        "counts": COUNTS,
        "findings": _group_findings(row for row in overview.findings if row["subject"] == name),
        "jobs": jobs,
    }


def _dead_page(cache: CachedViews, params: QueryParams) -> Context:
    now, errors = cache(Views.dead_errors, params.get("queue"), _MAX_ERROR_GROUPS)
    return {"now": now, "errors": errors, "queue": params.get("queue")}


def _read_error_group(views: Views, queue: str, error: str) -> tuple[int, list[Row]]:
    return views.now(), [*views.dead(queue, MAX_JOBS, whole=False, group=error)]


def _error_group_page(cache: CachedViews, params: QueryParams) -> Context:
    queue, error = params.get("queue", ""), params.get("error", "")
    now, jobs = cache(_read_error_group, queue, error)
    # A group's text has "..." where its errors differ, so only a part of it can be searched for.
    common_text = max(re.split(r"\.{3,}", error), key=len).strip()
    return {"now": now, "queue": queue, "error": error, "jobs": jobs, "common_text": common_text}


def _read_job(views: Views, queue: str, job_id: int) -> Row | None:
    """Read a job and truncate its payload, which limits the size of the page and of the cache."""
    job = views.job(queue, job_id)
    if job is None:
        return None
    payload = job["payload"]
    return {
        **job,
        "payload": payload[:_MAX_PAYLOAD_CHARS],
        "is_truncated": len(payload) > _MAX_PAYLOAD_CHARS,
    }


def _job_page(cache: CachedViews, params: QueryParams) -> Context:
    job_id = params.get("id", "")
    # A bigint has at most 19 digits.
    is_valid_id = job_id.isdecimal() and len(job_id) < 20
    job = cache(_read_job, params.get("queue", ""), int(job_id)) if is_valid_id else None
    if job is None:
        raise HTTPException(
            404, "Job not found. Jobs are deleted when they are completed, cancelled or discarded."
        )
    return {"now": job["now"], "job": job}


def _workers_page(cache: CachedViews, params: QueryParams) -> Context:
    now, workers = cache(Views.workers)
    by_name: dict[str, list[Row]] = defaultdict(list)
    for row in workers:
        by_name[row["worker_id"]].append(row)
    return {"now": now, "workers": by_name, "locks": cache(Views.locks)[1]}


def _schedules_page(cache: CachedViews, params: QueryParams) -> Context:
    now, schedules = cache(describe_schedules)
    return {"now": now, "schedules": schedules}


def _streams_page(cache: CachedViews, params: QueryParams) -> Context:
    now, streams = cache(Views.streams)
    return {"now": now, "streams": streams}


# The pages by URL path. "queues" is served at the root.
PAGES: dict[str, Page] = {
    "queues": Page("queues", _queues_page),
    "queue": Page("queue", _queue_page),
    "dead": Page("dead", _dead_page),
    "alike": Page("error_group", _error_group_page),
    "job": Page("job", _job_page),
    "workers": Page("workers", _workers_page),
    "schedules": Page("schedules", _schedules_page),
    "streams": Page("streams", _streams_page),
}
