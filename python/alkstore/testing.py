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
from collections.abc import Coroutine, Iterable, Iterator, Mapping
from contextlib import closing, contextmanager
from contextvars import copy_context
from functools import partial
from typing import TYPE_CHECKING, Any, cast, overload

from .calls.arguments import error_text
from .calls.rows import decode_payload
from .calls.transaction import AsyncTx, SyncTx
from .consume.claimed_job import ClaimedJob
from .consume.large_payloads import claim_jobs
from .engines.base_store import BaseStore
from .job import JobHandle, Limit
from .queue_base import QueueBase
from .runner.timers import with_timer_jobs
from .store import Store
from .target import Target
from .worker.executors.coroutines import as_async_store
from .worker.handlers import Handler, check_result
from .worker.outcomes import Fail, Retry, Snooze, outcome_of
from .worker.routes import HandlerLookup, Route, Routes
from .worker.worker import queue_name

if TYPE_CHECKING:  # tasks need pydantic, and this module does not
    from .tasks import App, Task

_SET_ASIDE_S = 86_400  # longer than any test


@overload
def enqueued(store: Task[..., Any, Any], queue: str | None = ...) -> list[dict[str, Any]]: ...
@overload
def enqueued(store: BaseStore[SyncTx], queue: str | QueueBase[Any]) -> list[Any]: ...
@overload
def enqueued(
    store: BaseStore[AsyncTx], queue: str | QueueBase[Any]
) -> Coroutine[Any, Any, list[Any]]: ...
def enqueued(
    store: BaseStore[Any] | Task[..., Any, Any], queue: str | QueueBase[Any] | None = None
) -> Any:
    """Return the payloads of the pending jobs, including delayed ones, in the order of their IDs.

    `enqueued(task)` returns the pending calls of a task instead. Each is a dict of the restored
    arguments by parameter name, without defaults.

    Args:
        store: A `Store`, a `Task`, or an `AsyncStore`, in which case you await the result.
        queue: A queue name, a `Queue` or an `Outbox`. For a task, the default is its own queue.
    """
    if not isinstance(store, BaseStore):
        if not hasattr(store, "_definition"):
            raise TypeError(f"enqueued() takes a task, or a store and a queue, not {store!r}")
        return store._arguments_in(enqueued(store._store(), queue or store.queue))
    if queue is None:
        raise TypeError("enqueued() needs a queue after the store")
    call = store._calls.enqueued(queue_name(queue))
    return store._execute(lambda: call.then(lambda jobs: [decode_payload(*job) for job in jobs]))


@overload
def drain(store: App, *, queues: Iterable[str] | None = ...) -> int: ...
@overload
def drain(store: BaseStore[SyncTx], handlers: Mapping[Any, Handler | HandlerLookup]) -> int: ...
@overload
def drain(
    store: BaseStore[AsyncTx], handlers: Mapping[Any, Handler | HandlerLookup]
) -> Coroutine[Any, Any, int]: ...
def drain(
    store: BaseStore[Any] | App,
    handlers: Mapping[Any, Handler | HandlerLookup] | None = None,
    *,
    queues: Iterable[str] | None = None,
) -> Any:
    """Run all ready jobs in the calling thread, including the jobs that they enqueue.

    Delayed jobs stay in the queue, as do jobs that are waiting for a retry. `Retry`, `Snooze` and
    `Fail` work as they do in a worker, except that one call never runs a snoozed job again. Any
    other exception from a handler counts as a failed attempt and then propagates to the caller.
    Rate and concurrency limits are ignored.

    Args:
        store: An `App`, a `Store`, or an `AsyncStore`, in which case you await the result.
        handlers: With a store, a mapping from queues to handlers, as for `Worker`.
        queues: With an app, the queues to run. The default is every queue that a task declares.

    Returns:
        The number of handler calls.

    Raises:
        TypeError: A handler is not a function or a coroutine function.
    """
    if not isinstance(store, BaseStore) and handlers is None:
        return drain(store.store, with_timer_jobs(store._handlers(queues)))
    if not isinstance(store, BaseStore) or handlers is None or queues is not None:
        raise TypeError("call drain(store, handlers), drain(app) or drain(app, queues=[...])")
    by_queue = {queue_name(queue): handler for queue, handler in handlers.items()}
    routes = Routes(by_queue)
    jobs = _Jobs(store._sync_store, list(by_queue))
    if store is not store._sync_store:
        return _drain_async(store, jobs, routes)
    count = 0
    # The loop runs only during async handlers, so that sync handlers can start their own.
    with closing(jobs), closing(asyncio.Runner()) as runner:
        for job in jobs:
            count += 1
            route = routes.find(job)
            with jobs.settling(job):
                if route._is_async:
                    runner.run(_await_handler(store, job, route), context=copy_context())
                else:
                    check_result(copy_context().run(route.handler, job))
    return count


async def adrain(app: App, *, queues: Iterable[str] | None = None) -> int:
    """The version of `drain(app)` for async tests. Async tasks run in the test's event loop."""
    store = await app._database.async_store()
    return await drain(store, with_timer_jobs(app._handlers(queues)))


@contextmanager
def use_database(app: App, target: Target) -> Iterator[App]:
    """Point an app at another database for the duration of a `with` block.

    Args:
        app: The app. Its connections are closed at the start and at the end of the block.
        target: The database, such as the `alkstore_url` fixture. The app's `schema` is not used.
    """
    database = app._database
    original = database.target, database.options["schema"]
    database.switch(target, "alkstore")
    try:
        yield app
    finally:
        database.switch(*original)


async def _drain_async(store: BaseStore[Any], jobs: _Jobs, routes: Routes) -> int:
    count = 0
    with closing(jobs):
        for job in jobs:
            count += 1
            route = routes.find(job)
            with jobs.settling(job):
                if route._is_async:
                    # A task copies the context.
                    await asyncio.create_task(_await_handler(store, job, route))
                else:
                    check_result(copy_context().run(route.handler, job))
    return count


async def _await_handler(store: BaseStore[Any], job: JobHandle[Any], route: Route) -> None:
    job._bind(as_async_store(store))
    check_result(await route.handler(job))


class _Jobs:
    """Claims and settles the jobs of one call of `drain`."""

    def __init__(self, store: BaseStore[Any], queues: list[str]) -> None:
        self._store = cast(Store, store)
        self._queues = queues
        self._snoozed: set[tuple[str, int]] = set()
        self._set_aside: list[JobHandle[Any]] = []

    def __iter__(self) -> Iterator[JobHandle[Any]]:
        """Claim one job at a time until all queues are empty, including jobs that handlers add."""
        found = True
        while found:
            found = False
            for queue in self._queues:
                while jobs := self._claim(queue):
                    if (queue, jobs[0].id) in self._snoozed:
                        # It could snooze forever. Keep it claimed, to reach the jobs behind it.
                        self._set_aside.append(jobs[0])
                        jobs[0].heartbeat(_SET_ASIDE_S)
                    else:
                        found = True
                        yield jobs[0]

    @contextmanager
    def settling(self, job: JobHandle[Any]) -> Iterator[None]:
        """Ack, retry, release or fail the job according to how the block ends."""
        try:
            yield
        except BaseException as error:
            outcome = outcome_of(ClaimedJob(job, 0.0), error)
            details = {"error": error_text(outcome.error), "delay_s": outcome.delay_s}
            given = {name: value for name, value in details.items() if value is not None}
            self._store._execute(lambda: job._call(outcome.call, **given))
            if isinstance(error, Snooze):
                self._snoozed.add((job.queue, job.id))
            elif not isinstance(error, Retry | Fail):
                raise
        else:
            self._store._execute(lambda: job._call("ack"))

    def close(self) -> None:
        for job in self._set_aside:
            job.release()

    def _claim(self, queue: str) -> list[JobHandle[Any]]:
        store, calls = self._store, self._store._calls
        claim = partial(claim_jobs, store, queue, "drain", 1)
        jobs: list[JobHandle[Any]] = store._execute(claim)
        if jobs or queue not in store._execute(calls.limited_backlogs):
            return jobs
        # Lift the limit for one claim. The transaction hides that from handlers and other workers.
        limit = Limit(*store._execute(lambda: calls.limits(queue))[0])
        set_limit = partial(calls.boolean, "set_limit", queue=queue)
        with store.transaction() as tx:
            store._execute(lambda: set_limit().within(tx))
            admitted: list[JobHandle[Any]] = store._execute(lambda: claim(tx))
            store._execute(lambda: set_limit(**limit._asdict()).within(tx))
        return admitted
