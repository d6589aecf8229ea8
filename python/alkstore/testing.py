"""Helpers for testing an application: inspect enqueued jobs and run handlers without a worker.

The `alkstore_url` fixture gives each pytest test a new database:

    def test_signup(alkstore_url):
        with alkstore.open(alkstore_url) as store:
            sign_up("ada", store)
            assert enqueued(store, "emails") == [{"to": "ada"}]
            assert drain(store, {"emails": send}) == 1
"""

from __future__ import annotations

import asyncio
from collections.abc import Coroutine, Mapping
from typing import Any, overload

from .calls.rows import decode_payload
from .calls.transaction import AsyncTx, SyncTx
from .consume.claimed_job import ClaimedJob
from .consume.large_payloads import claim_jobs
from .engines.base_store import BaseStore
from .job import JobHandle
from .queue_base import QueueBase
from .worker.executors.coroutines import as_async_store
from .worker.handlers import Handler, check_result, is_async, validate_handler
from .worker.outcomes import Fail, Retry, outcome_of
from .worker.worker import queue_name


@overload
def enqueued(store: BaseStore[SyncTx], queue: str | QueueBase[Any]) -> list[Any]: ...
@overload
def enqueued(
    store: BaseStore[AsyncTx], queue: str | QueueBase[Any]
) -> Coroutine[Any, Any, list[Any]]: ...
def enqueued(store: BaseStore[Any], queue: str | QueueBase[Any]) -> Any:
    """Return the payloads of the pending jobs, including delayed ones, in the order of their IDs.

    Args:
        store: A `Store`, or an `AsyncStore`, in which case you await the result.
        queue: A queue name, a `Queue` or an `Outbox`.
    """
    call = store._calls.enqueued(queue_name(queue))
    return store._execute(lambda: call.then(lambda jobs: [decode_payload(*job) for job in jobs]))


@overload
def drain(store: BaseStore[SyncTx], handlers: Mapping[Any, Handler]) -> int: ...
@overload
def drain(
    store: BaseStore[AsyncTx], handlers: Mapping[Any, Handler]
) -> Coroutine[Any, Any, int]: ...
def drain(store: BaseStore[Any], handlers: Mapping[Any, Handler]) -> Any:
    """Run all ready jobs in the calling thread, including the jobs that they enqueue.

    Delayed jobs stay in the queue, as do jobs that are waiting for a retry. `Retry` and `Fail` work
    as they do in a worker. Any other exception from a handler counts as a failed attempt and then
    propagates to the caller.

    Args:
        store: A `Store`, or an `AsyncStore`, in which case you await the result.
        handlers: A mapping from queues to handlers, as for `Worker`.

    Returns:
        The number of handler calls.

    Raises:
        TypeError: A handler is not a function or a coroutine function.
    """
    work = _drain(
        store, {queue_name(queue): validate_handler(handlers[queue]) for queue in handlers}
    )
    if store is not store._sync_store:
        return work
    if any(is_async(handler) for handler in handlers.values()):
        return asyncio.run(work)
    try:
        # No handler awaits anything, so one step runs the coroutine to its end. An event loop would
        # prevent sync handlers from starting their own.
        work.send(None)
    except StopIteration as end:
        return end.value


async def _drain(store: BaseStore[Any], handlers: Mapping[str, Any]) -> int:
    count, previous = 0, -1
    while count > previous:  # repeat, because handlers may have enqueued jobs in other queues
        previous = count
        for queue, handler in handlers.items():
            while job := _claim(store, queue, handler):
                count += 1
                await _run_handler(store._sync_store, job, handler)
    return count


def _claim(store: BaseStore[Any], queue: str, handler: Handler) -> JobHandle[Any] | None:
    handler_store = as_async_store(store) if is_async(handler) else store._sync_store
    jobs = store._sync_store._execute(lambda: claim_jobs(handler_store, queue, "drain", 1))
    return jobs[0] if jobs else None


async def _run_handler(store: BaseStore[Any], job: JobHandle[Any], handler: Any) -> None:
    try:
        result = handler(job)
        check_result(await result if is_async(handler) else result)
    except BaseException as error:
        store._execute(outcome_of(ClaimedJob(job, 0.0), error).failure_call)
        if not isinstance(error, Retry | Fail):
            raise
    else:
        store._execute(lambda: job._call("ack"))
