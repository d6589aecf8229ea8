"""The dashboard's actions. Each returns how many jobs, queues or boundaries it affected."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from itertools import islice

from ..calls.arguments import at_least, integer, queue_argument
from ..errors import AlkstoreError
from ..ops import bulk
from ..ops.reading import installed, reading
from ..store import Store
from ..target import Target

# Where one then is.
ACTS = {
    "revive": "dead",
    "discard": "dead",
    "cancel": "queue",
    "sweep": "queue",
    "pause": "queue",
    "resume": "queue",
    "fire": "workers",
}


def act(target: Target, schema: str, what: str, asked: Mapping[str, str]) -> int:
    """How many jobs, queues or boundaries it took: those that were as the page had shown them."""
    done = 0
    with installed(target, schema) as store:
        try:
            for count in _batches(store, target, schema, what, asked):
                done += count
        except AlkstoreError as error:
            if not done:
                raise
            raise AlkstoreError(
                f"The action '{what}' stopped after at least {done} jobs: {error}. "
                "Repeat it to continue."
            ) from error
    return done


def _batches(
    store: Store, target: Target, schema: str, what: str, asked: Mapping[str, str]
) -> Iterator[int]:
    """Perform the action, and yield a count after each commit."""
    if what == "fire":
        with reading(target, schema) as views:
            yield from bulk.fire(store, views)
        return
    queue = asked["queue"]
    [(kind, name)] = queue_argument(queue).items()
    jobs = getattr(store, kind)(name)
    if what == "sweep":
        yield from map(sum, bulk.sweep(store, queue))
    elif what in ("pause", "resume"):
        yield getattr(jobs, what)()
    elif "error" in asked and what != "cancel":
        # All jobs that died of the error, up to the last one that was shown. More may have died in
        # that same second, so `limit` caps a discard at the number that the user confirmed.
        before = integer("until", int(asked["until"]) + 1)
        limit = at_least(0, "limit", int(asked["limit"])) if "limit" in asked else None
        with reading(target, schema) as views:
            job_ids = views.dead_ids(queue, asked["error"], before, alike=True)
            yield from bulk.each(store, what, queue, islice(job_ids, limit))
    elif "id" in asked:
        job_id = int(asked["id"])
        yield jobs.cancel(job_id) if what == "cancel" else len(getattr(jobs, what)([job_id]))
