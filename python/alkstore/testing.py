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
from collections.abc import Coroutine, Iterator, Mapping
from contextlib import closing, contextmanager
from contextvars import copy_context
from functools import partial
from typing import Any, overload

from .calls.rows import decode_payload
from .calls.transaction import AsyncTx, SyncTx
from .consume.claimed_job import ClaimedJob
from .consume.large_payloads import claim_jobs
from .engines.base_store import BaseStore
from .job import JobHandle
from .queue_base import QueueBase
from .worker.executors.coroutines import as_async_store
from .worker.handlers import Handler, check_result
from .worker.outcomes import Fail, Retry, outcome_of
from .worker.routes import HandlerLookup, Route, Routes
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
def drain(store: BaseStore[SyncTx], handlers: Mapping[Any, Handler | HandlerLookup]) -> int: ...
@overload
def drain(
    store: BaseStore[AsyncTx], handlers: Mapping[Any, Handler | HandlerLookup]
) -> Coroutine[Any, Any, int]: ...
def drain(store: BaseStore[Any], handlers: Mapping[Any, Handler | HandlerLookup]) -> Any:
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
    by_queue = {queue_name(queue): handler for queue, handler in handlers.items()}
    routes = Routes(by_queue)
    jobs = _claims(store._sync_store, list(by_queue))
    if store is not store._sync_store:
        return _drain_async(store, jobs, routes)
    count = 0
    # The loop runs only during async handlers, so that sync handlers can start their own.
    with closing(asyncio.Runner()) as runner:
        for job in jobs:
            count += 1
            route = routes.find(job)
            with _settling(store, job):
                if route._is_async:
                    runner.run(_await_handler(store, job, route), context=copy_context())
                else:
                    check_result(copy_context().run(route.handler, job))
    return count


async def _drain_async(
    store: BaseStore[Any], jobs: Iterator[JobHandle[Any]], routes: Routes
) -> int:
    count = 0
    for job in jobs:
        count += 1
        route = routes.find(job)
        with _settling(store._sync_store, job):
            if route._is_async:
                await asyncio.create_task(_await_handler(store, job, route))  # copies the context
            else:
                check_result(copy_context().run(route.handler, job))
    return count


def _claims(store: BaseStore[Any], queues: list[str]) -> Iterator[JobHandle[Any]]:
    """Claim one job at a time until all queues are empty, including jobs that handlers add."""
    found = True
    while found:
        found = False
        for queue in queues:
            while jobs := store._execute(partial(claim_jobs, store, queue, "drain", 1)):
                found = True
                yield jobs[0]


async def _await_handler(store: BaseStore[Any], job: JobHandle[Any], route: Route) -> None:
    job._bind(as_async_store(store))
    check_result(await route.handler(job))


@contextmanager
def _settling(store: BaseStore[Any], job: JobHandle[Any]) -> Iterator[None]:
    """Ack, retry or fail the job according to how the block ends."""
    try:
        yield
    except BaseException as error:
        store._execute(outcome_of(ClaimedJob(job, 0.0), error).failure_call)
        if not isinstance(error, Retry | Fail):
            raise
    else:
        store._execute(lambda: job._call("ack"))
