"""The dashboard's actions. Each returns how many jobs, queues or boundaries it affected."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from itertools import islice

from ..calls.arguments import at_least, integer, queue_argument
from ..errors import AlkstoreError
from ..ops import bulk
from ..ops.connections import connect_views, open_existing_store
from ..store import Store
from ..target import Target

# Each action, with the page to which the browser is redirected afterwards.
ACTIONS = {
    "revive": "dead",
    "discard": "dead",
    "cancel": "queue",
    "sweep": "queue",
    "pause": "queue",
    "resume": "queue",
    "fire": "schedules",
    "trigger": "schedules",
}


def perform_action(target: Target, schema: str, action: str, params: Mapping[str, str]) -> int:
    """Perform an action, and return how many jobs, queues or boundaries it affected.

    A job or queue whose state has changed since the page was rendered may not be counted.
    """
    with open_existing_store(target, schema) as store:
        return total_affected(action, _batches(store, target, schema, action, params))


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
            f"The action '{action}' stopped after at least {affected} jobs: {error}. "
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
    if action == "trigger":
        yield store.trigger_schedule(params["schedule"]) is not None
        return
    queue = params["queue"]
    [(kind, name)] = queue_argument(queue).items()
    jobs = getattr(store, kind)(name)
    if action == "sweep":
        yield from map(sum, bulk.sweep(store, queue))
    elif action in ("pause", "resume"):
        yield getattr(jobs, action)()
    elif "error" in params and action != "cancel":
        # All jobs that died of the error, up to the last one that was shown. More may have died in
        # that same second, so `limit` caps a discard at the number that the user confirmed.
        before = integer("until", int(params["until"]) + 1)
        limit = at_least(0, "limit", int(params["limit"])) if "limit" in params else None
        with connect_views(target, schema) as views:
            job_ids = views.dead_ids(queue, params["error"], before, by_group=True)
            yield from bulk.revive_or_discard(store, action, queue, islice(job_ids, limit))
    elif "id" in params:
        job_id = int(params["id"])
        yield jobs.cancel(job_id) if action == "cancel" else len(getattr(jobs, action)([job_id]))
