"""The dashboard's actions, and the confirmation of those that affect many jobs."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import suppress
from functools import partial
from itertools import islice
from time import monotonic
from urllib.parse import unquote

from starlette.datastructures import QueryParams
from starlette.exceptions import HTTPException
from starlette.requests import Request

from ..calls.arguments import at_least, integer, short_repr
from ..errors import AlkstoreError, Busy, Unavailable
from ..ops import bulk
from ..ops.claims import claims_of, end_claims
from ..ops.connections import connect_views, open_existing_store
from ..ops.error_groups import group_members
from ..ops.formatting import format_iso
from ..ops.job_filter import JobFilter
from ..ops.job_order import has_tenants
from ..ops.job_search import find_jobs
from ..ops.schedules import run_past_time
from ..ops.timestamps import timestamp
from ..ops.views import LIMIT_COLUMNS, Row, Views
from ..store import Store
from ..target import Target
from .dead_pages import dead_filter
from .pages import PAGE_SIZE, CachedViews, Context, bad_request, parse_filter, parse_id
from .rendering import page_url

# Each action, with the page to which the browser is redirected afterwards.
ACTIONS = {
    "revive": "dead",
    "discard": "dead",
    "cancel": "queue",
    "cancel-batch": "queue",
    "reschedule": "queue",
    "sweep": "queue",
    "pause": "queue",
    "resume": "queue",
    "limit": "queue",
    "end-claims": "workers",
    "fire": "schedules",
    "trigger": "schedules",
    "trigger-run": "schedules",
    "pause-schedule": "schedules",
    "resume-schedule": "schedules",
}

_ACTIONS = ("revive", "discard", "cancel", "reschedule")
_COUNT_TIME_LIMIT_S = 10.0
_CANCEL_WAIT_S = (
    10.0  # without progress; an open transaction could otherwise hold a request forever
)
_MAX_FORM_BYTES = 1_000_000


def perform_action(target: Target, schema: str, action: str, params: Mapping[str, str]) -> int:
    """Perform an action, and return how many jobs, queues or boundaries it affected.

    A job or queue whose state has changed since the page was rendered may not be counted.
    """
    with open_existing_store(target, schema) as store:
        if action == "cancel-batch":
            return _cancel_batch(store, params["queue"], integer("id", int(params["id"])))
        return total_affected(action, _batches(store, target, schema, action, params))


def _cancel_batch(store: Store, queue: str, job_id: int) -> int:
    cancelled, progress_at = 0, monotonic()
    try:
        for count in bulk.cancel_batch(store, queue, job_id):
            cancelled += count
            if count:
                progress_at = monotonic()
            elif monotonic() - progress_at >= _CANCEL_WAIT_S:
                raise Busy("another transaction has locked some of its jobs")
    except (Busy, Unavailable) as error:
        # The batch may have been marked even if no job was counted.
        raise AlkstoreError(
            f"Cancelling the batch of job {job_id} stopped after at least {cancelled:,} jobs: "
            f"{error}. Repeat it to continue."
        ) from error
    return cancelled


def total_affected(action: str, batches: Iterator[int]) -> int:
    """Run the batches and add up their counts. An error reports the progress so far."""
    affected = 0
    try:
        for count in batches:
            affected += count
    except AlkstoreError as error:
        if not affected:
            raise
        raise AlkstoreError(
            f"The action '{action}' stopped after at least {affected:,} jobs: {error}. "
            "Repeat it to continue."
        ) from error
    return affected


def _batches(
    store: Store, target: Target, schema: str, action: str, params: Mapping[str, str]
) -> Iterator[int]:
    """Perform the action, and yield a count after each commit."""
    if action == "fire":
        with connect_views(target, schema) as views:
            yield from bulk.fire_schedules(store, views)
        return
    if action == "end-claims":
        with connect_views(target, schema) as views:
            claims = claims_of(views, params["worker"])
        yield from end_claims(store, params["worker"], claims)
        return
    if action == "trigger":
        yield store.trigger_schedule(params["schedule"]) is not None
        return
    if action == "trigger-run":
        with bad_request(), connect_views(target, schema) as views:
            moment = timestamp(params["scheduled_for"])
            yield run_past_time(store, views, params["schedule"], moment) is not None
        return
    if action in ("pause-schedule", "resume-schedule"):
        change = store.pause_schedule if action == "pause-schedule" else store.resume_schedule
        yield change(params["schedule"])
        return
    if "error" in params and action in ("revive", "discard"):
        with bad_request(), connect_views(target, schema) as views:
            shown = _shown_in_group(views, params)
            if action == "revive":
                yield from bulk.revive(store, views, shown)
            else:
                yield from bulk.apply_to(store, action, shown)
        return
    queue = params["queue"]
    jobs = bulk.queue_or_outbox(store, queue)
    if action == "sweep":
        yield from map(sum, bulk.sweep(store, queue))
    elif action in ("pause", "resume"):
        yield getattr(jobs, action)()
    elif action == "limit":
        concurrency, rate, per_s = (
            int(params[name]) if params[name].strip() else None for name in LIMIT_COLUMNS
        )
        yield jobs.set_limit(concurrency=concurrency, rate=rate, per_s=per_s)
    elif "id" in params:
        yield from bulk.apply_to(store, action, [(queue, int(params["id"]))])


def _shown_in_group(views: Views, params: Mapping[str, str]) -> Iterator[tuple[str, int]]:
    """Return the jobs that died of the error, up to the last one that was shown.

    More may have died in that last second, so `limit` caps a discard at the confirmed number.
    """
    until = integer("until", int(params["until"]))
    limit = at_least(0, "limit", int(params["limit"])) if "limit" in params else None
    # An age such as 2h counts from the time of the page.
    shown_at = integer("at", int(params["at"])) if "at" in params else views.now()
    group = group_members(views, dead_filter(params, shown_at), params["error"])
    return islice(((name, job_id) for died_at, job_id, name in group if died_at <= until), limit)


# Confirms and performs an action on the selected jobs, or on all jobs that match a filter.
#
# The filter and the page's position travel in the URL. The jobs travel in the body of a form: `job`
# fields name selected jobs, and a `bound` field names the jobs that a confirmation counted.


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
    job_filter, criteria = parse_filter(cache, params, ("action", "after"), payloads=payloads)
    action = _action(params if form is None else form)
    # An age such as 2h becomes a fixed time, so that no job drops out before the user confirms.
    for name, at in (("since", job_filter.since), ("before", job_filter.before)):
        with suppress(OverflowError):  # outside the years 1 to 9999, where no job died
            if text := format_iso(at):
                criteria[name] = text
    position = _position(criteria, params)
    context = {"action": action, "criteria": criteria, "position": position, "live": False}
    with bad_request():
        if form is None:
            count = partial(bulk.preview, time_limit_s=_COUNT_TIME_LIMIT_S)
            preview = cache.search(count, action, job_filter)
            context["has_tenants"] = cache.search(has_tenants, job_filter.queue or "")
            return context | {"count": preview.count, "preview": preview}
        selection = _selection(form)
        now, found = cache.search(_read_jobs, selection)
    jobs = [job for job in found if _applies(action, job)]
    skipped = len(selection) - len(jobs)
    return context | {"count": len(jobs), "now": now, "jobs": jobs, "skipped": skipped}


def perform_confirmed(
    cache: CachedViews,
    target: Target,
    schema: str,
    params: QueryParams,
    form: QueryParams,
    *,
    payloads: bool,
) -> str:
    """Perform a confirmed action. Returns the URL of the job list that reports the result."""
    job_filter, criteria = parse_filter(cache, params, ("after",), payloads=payloads)
    action = _action(form)
    with bad_request(), open_existing_store(target, schema) as store:
        if "bound" in form:
            with connect_views(target, schema) as views:
                batches = bulk.apply(store, views, action, job_filter, form["bound"])
                affected = total_affected(action, batches)
        elif action == "revive":
            with connect_views(target, schema) as views:
                affected = total_affected(action, bulk.revive(store, views, _selection(form)))
        elif action == "cancel":
            with connect_views(target, schema) as views:
                affected = total_affected(action, bulk.cancel(store, views, _selection(form)))
        else:
            affected = total_affected(action, bulk.apply_to(store, action, _selection(form)))
    result = {"did": action, "took": str(affected)}
    if (confirmed := form.get("count", result["took"])) != result["took"]:
        result["of"] = confirmed
    return page_url("jobs", **_position(criteria, params), **result)


def _action(fields: QueryParams) -> str:
    action = fields.get("action", "")
    if action not in _ACTIONS:
        raise HTTPException(
            400,
            f"The action must be revive, discard, cancel or reschedule, not {short_repr(action)}.",
        )
    return action


def _applies(action: str, job: Row) -> bool:
    if action == "reschedule":  # a job that is already due would lose its place in the queue
        return bool(job["condition"] == "delayed")
    return bool(job["state"] == "dead") != (action == "cancel")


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
