"""Loads the Dead jobs page, which groups jobs by error, and the page of one group."""

from __future__ import annotations

import re
from collections.abc import Mapping
from heapq import nlargest
from operator import itemgetter

from starlette.datastructures import QueryParams

from ..ops.error_groups import find_groups, group_members
from ..ops.job_filter import JobFilter
from ..ops.timestamps import past_time, to_unix
from ..ops.views import Row, Views
from .pages import MAX_JOBS, CachedViews, Context, Page, bad_request

_MAX_GROUPS = 50
_CRITERIA = ("queue", "tenant", "since", "before")


def dead_criteria(params: Mapping[str, str]) -> dict[str, str]:
    """Return the URL parameters that select the dead jobs to group."""
    return {name: params[name] for name in _CRITERIA if params.get(name)}


def dead_filter(params: Mapping[str, str], now: int) -> JobFilter:
    since, before = (
        to_unix(past_time(params[name]), now) if name in params else None
        for name in ("since", "before")
    )
    return JobFilter(params.get("queue"), tenant=params.get("tenant"), since=since, before=before)


# The cache's keys contain the criteria as text, because the time that "2h" means keeps changing.
def _read_groups(views: Views, *criteria: tuple[str, str]) -> tuple[int, list[Row]]:
    return find_groups(views, dead_filter(dict(criteria), views.now()), _MAX_GROUPS)


def _read_members(views: Views, error: str, *criteria: tuple[str, str]) -> tuple[int, list[Row]]:
    selected = dead_filter(dict(criteria), views.now())
    newest = nlargest(MAX_JOBS, group_members(views, selected, error))
    where = f"state = 'dead' AND {views.in_queue(selected.queue)}"
    found = views.jobs([job_id for _, job_id, _ in newest], where, whole=False)
    # Behind a router, jobs of different queues can have the same ID.
    members = {(job_id, queue) for _, job_id, queue in newest}
    jobs = (job for job in found if (job["job_id"], job["queue"]) in members)
    return views.now(), sorted(jobs, key=itemgetter("died_at", "job_id"), reverse=True)


def _dead_page(cache: CachedViews, params: QueryParams) -> Context:
    criteria = dead_criteria(params)
    with bad_request():
        now, errors = cache(_read_groups, *criteria.items())
    return {"now": now, "errors": errors, "criteria": criteria, "max_groups": _MAX_GROUPS}


def _group_page(cache: CachedViews, params: QueryParams) -> Context:
    criteria, error = dead_criteria(params), params.get("error", "")
    with bad_request():
        now, jobs = cache.job_list(_read_members, error, *criteria.items())
    # A group's text has "..." where its errors differ, so only a part of it can be searched for.
    common = max(re.split(r"\.{3,}", error), key=len).strip()
    return {"now": now, "criteria": criteria, "error": error, "jobs": jobs, "common_text": common}


DEAD_PAGES = {"dead": Page("dead", _dead_page), "alike": Page("error_group", _group_page)}
