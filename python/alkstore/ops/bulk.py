"""Batched operations for the command line and the dashboard, which yield after every commit."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from ..calls import batches
from ..calls.arguments import queue_argument
from ..outbox import Outbox
from ..queue import Queue
from ..store import Store
from .views import Views


def revive_or_discard(store: Store, call: str, queue: str, job_ids: Iterable[int]) -> Iterator[int]:
    """Revive or discard dead jobs. Yields how many jobs of each batch were still dead."""
    queue_or_outbox(store, queue)
    return batches.for_each_job(store._calls, store._engine.execute, call, queue, job_ids)


def sweep(store: Store, queue: str) -> Iterator[tuple[int, int]]:
    """Sweep a queue. Yields how many jobs each batch expired and pruned."""
    queue_or_outbox(store, queue)
    return batches.sweep(store._calls, store._engine.execute, queue)


def trim(store: Store, stream: str, event_offset: int | None) -> Iterator[int]:
    """Trim a stream. Yields how many events each batch deleted."""
    return batches.trim(
        store._calls, store._engine.execute, store.stream(stream).name, event_offset
    )


def fire_schedules(store: Store, views: Views) -> Iterator[int]:
    """Fire the schedules that are due now. Yields how many jobs each batch enqueued.

    Schedules that fail, or that become due again in the meantime, do not keep the loop running.
    """
    started_at, overdue = views.now(), None

    def batch(n: int) -> tuple[int, int]:
        """Return the number of jobs enqueued, and n if more may be due or else 0."""
        nonlocal overdue
        fired = store.fire_schedules(n=n)
        if any(job.boundary.timestamp() <= started_at for job in fired):
            return len(fired), n
        # A schedule with a unique_key can advance without a job, which only the view shows.
        before, overdue = overdue, views.schedules_due(started_at)
        return len(fired), 0 if overdue in (0, before) else n

    return (jobs for jobs, _ in batches.in_batches(store._calls, batch, lambda result: result[1]))


def queue_or_outbox(store: Store, queue: str) -> Queue | Outbox:
    """Return the queue or outbox that is stored under this name. Raises InvalidName."""
    [(kind, name)] = queue_argument(queue).items()
    return store.outbox(name) if kind == "outbox" else store.queue(name)
