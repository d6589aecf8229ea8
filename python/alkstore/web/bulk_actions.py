"""Confirms and performs an action on the selected jobs, or on all jobs that match a filter.

The filter and the page's position travel in the URL. The jobs travel in the body of a form: `job`
fields name selected jobs, and a `bound` field names the jobs that a confirmation counted.
"""

from __future__ import annotations

from functools import partial
from urllib.parse import unquote

from starlette.datastructures import QueryParams
from starlette.exceptions import HTTPException
from starlette.requests import Request

from ..calls.arguments import short_repr
from ..ops import bulk_jobs
from ..ops.connections import connect_views, open_existing_store
from ..ops.job_filter import JobFilter
from ..ops.job_search import find_jobs
from ..ops.views import Row, Views
from ..target import Target
from .actions import total_affected
from .cached_views import CachedViews
from .job_list import PAGE_SIZE, bad_request, parse_filter, parse_id
from .pages import Context
from .rendering import page_url

_ACTIONS = ("revive", "discard", "cancel")
_COUNT_TIME_LIMIT_S = 10.0
_MAX_FORM_BYTES = 1_000_000


async def read_form(request: Request) -> QueryParams:
    """Parse a URL-encoded body. Starlette's own parser would need another dependency."""
    body = bytearray()
    async for chunk in request.stream():
        body += chunk
        if len(body) > _MAX_FORM_BYTES:
            raise HTTPException(413, f"The form is larger than {_MAX_FORM_BYTES:,} bytes.")
    return QueryParams(bytes(body))


def confirm_page(
    cache: CachedViews, params: QueryParams, form: QueryParams | None, *, payloads: bool
) -> Context:
    """Describe an action on the jobs selected in `form` or, without a form, on all that match."""
    job_filter, criteria = parse_filter(params, ("action", "after"), payloads=payloads)
    action = _action(params if form is None else form)
    position = _position(criteria, params)
    context = {"action": action, "criteria": criteria, "position": position, "live": False}
    with bad_request():
        if form is None:
            count = partial(bulk_jobs.preview, time_limit_s=_COUNT_TIME_LIMIT_S)
            preview = cache.search(count, action, job_filter)
            return context | {"count": preview.count, "preview": preview}
        selection = _selection(form)
        now, found = cache.search(_read_jobs, selection)
    jobs = [job for job in found if (job["state"] == "dead") != (action == "cancel")]
    skipped = len(selection) - len(jobs)
    return context | {"count": len(jobs), "now": now, "jobs": jobs, "skipped": skipped}


def perform_confirmed(
    target: Target, schema: str, params: QueryParams, form: QueryParams, *, payloads: bool
) -> str:
    """Perform a confirmed action. Returns the URL of the job list that reports the result."""
    job_filter, criteria = parse_filter(params, ("after",), payloads=payloads)
    action = _action(form)
    with bad_request(), open_existing_store(target, schema) as store:
        if "bound" in form:
            with connect_views(target, schema) as views:
                batches = bulk_jobs.apply(store, views, action, job_filter, form["bound"])
                affected = total_affected(action, batches)
        else:
            affected = total_affected(action, bulk_jobs.apply_to(store, action, _selection(form)))
    result = {"did": action, "took": str(affected)}
    if (confirmed := form.get("count", result["took"])) != result["took"]:
        result["of"] = confirmed
    return page_url("jobs", **_position(criteria, params), **result)


def _action(fields: QueryParams) -> str:
    action = fields.get("action", "")
    if action not in _ACTIONS:
        raise HTTPException(
            400, f"The action must be revive, discard or cancel, not {short_repr(action)}."
        )
    return action


def _position(criteria: dict[str, str], params: QueryParams) -> dict[str, str]:
    """Return the parameters of the page of jobs from which the user came."""
    return criteria | ({"after": params["after"]} if params.get("after") else {})


def _selection(form: QueryParams) -> list[tuple[str, int]]:
    values = [value.partition(":") for value in form.getlist("job")]
    if not values:
        raise HTTPException(400, "No jobs are selected. Go back and select at least one job.")
    if len(values) > PAGE_SIZE:
        raise HTTPException(400, f"{len(values)} jobs are selected. Select at most {PAGE_SIZE}.")
    return [*dict.fromkeys((unquote(queue), parse_id(job_id)) for job_id, _, queue in values)]


def _read_jobs(views: Views, selection: list[tuple[str, int]]) -> tuple[int, list[Row]]:
    filters = (JobFilter(queue=queue, job_id=job_id) for queue, job_id in selection)
    jobs = [job for f in filters for job in find_jobs(views, f, limit=1, time_limit_s=None).jobs]
    return views.now(), jobs
