"""The Jobs page: a filter from the URL, and one page of the jobs that match it.

Nothing here counts jobs or reads the overview, so the cost does not grow with the backlog.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from contextlib import contextmanager

from starlette.datastructures import QueryParams
from starlette.exceptions import HTTPException

from ..calls.arguments import short_repr
from ..errors import InvalidName, InvalidOption
from ..ops.job_filter import CONDITIONS, JobFilter
from ..ops.job_search import JobPage, find_jobs
from ..ops.views import Views
from .cached_views import CachedViews
from .pages import Context

PAGE_SIZE = 50
_TIME_LIMIT_S = 3.0

# The URL parameters of a filter.
_CRITERIA = ("queue", "condition", "task", "key", "id", "payload", "error")
# These criteria have no index, so a query may read every job.
_SEARCH_CRITERIA = {"task", "key", "payload", "error"}


@contextmanager
def bad_request() -> Iterator[None]:
    """Turn an invalid value into a response with status 400."""
    try:
        yield
    except (InvalidName, InvalidOption) as error:
        reason = str(error).removeprefix("invalid_option: ").removeprefix("invalid_name: ")
        raise HTTPException(400, f"A parameter is invalid: {reason.rstrip('.')}.") from error


def parse_id(text: str) -> int:
    digits = text.strip()
    if not (digits.isascii() and digits.isdecimal() and len(digits) < 20 and int(digits) < 2**63):
        raise HTTPException(400, f"{short_repr(text)} is not a job ID. Use a number, such as 42.")
    return int(digits)


def parse_filter(
    params: QueryParams, others: Collection[str], *, payloads: bool
) -> tuple[JobFilter, dict[str, str]]:
    """Return the filter in a URL, and the parameters that it consists of.

    `others` names the page's other parameters. Any further one is refused, because a misspelled
    criterion would otherwise select more jobs than the user intended.
    """
    for name in params:
        if name not in _CRITERIA and name not in others:
            raise HTTPException(
                400, f"Unknown parameter {short_repr(name)}. Filter by {', '.join(_CRITERIA)}."
            )
        if len(params.getlist(name)) > 1:
            raise HTTPException(400, f"The parameter '{name}' is repeated. Give it only once.")
    # A browser also submits the fields that were left empty.
    criteria = {name: params[name] for name in _CRITERIA if params.get(name)}
    if not payloads and criteria.keys() & {"task", "payload"}:
        raise HTTPException(
            400,
            "This dashboard hides payloads, so it cannot filter by task or payload text. "
            "Remove the parameters 'task' and 'payload'.",
        )
    texts = {name: text for name, text in criteria.items() if name != "id"}
    job_id = parse_id(criteria["id"]) if "id" in criteria else None
    with bad_request():
        return JobFilter(job_id=job_id, **texts), criteria


def _read_page(views: Views, job_filter: JobFilter, after: str | None) -> JobPage:
    return find_jobs(views, job_filter, after=after, limit=PAGE_SIZE, time_limit_s=_TIME_LIMIT_S)


def jobs_page(cache: CachedViews, params: QueryParams, *, payloads: bool) -> Context:
    job_filter, criteria = parse_filter(params, ("after", "did", "took", "of"), payloads=payloads)
    after = params.get("after") or None
    is_search = not _SEARCH_CRITERIA.isdisjoint(criteria)
    read = cache.search if is_search else cache.job_list
    with bad_request():
        page = read(_read_page, job_filter, after)
    return {
        "now": page.now,
        "page": page,
        "after": after,
        "criteria": criteria,
        "conditions": CONDITIONS,
        "live": not (is_search or page.stopped_early),
    }
