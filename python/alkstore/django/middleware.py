"""Runs an attempt inside `ALKSTORE_MIDDLEWARE`.

As in Django's request handling, sync middleware runs in the task's thread, where it can use the
ORM, and async middleware runs in an event loop.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import AbstractAsyncContextManager, AbstractContextManager
from functools import partial
from typing import Any

from asgiref.sync import async_to_sync, sync_to_async

from ..runner.middleware import Middleware, TaskContext
from .job_store import JoiningStore


def run_inside(
    middleware: Sequence[Middleware], context: TaskContext, body: Callable[[], None]
) -> None:
    """Call `body` in this thread. The first middleware is the outermost."""
    if not middleware:
        body()
        return
    manager: Any = middleware[0](context)
    inner = partial(run_inside, middleware[1:], context, body)
    is_sync = isinstance(manager, AbstractContextManager)
    if isinstance(manager, AbstractAsyncContextManager) and not is_sync:
        async_to_sync(_run_inside_async)(manager, context.job, inner)
    else:
        with manager:
            inner()


async def _run_inside_async(
    manager: AbstractAsyncContextManager[object], job: Any, inner: Callable[[], None]
) -> None:
    store = job._store
    is_sync = isinstance(store, JoiningStore) or store is store._sync_store
    awaited = _AwaitedStore(store) if is_sync else store

    def run() -> BaseException | None:
        job._bind(store)
        try:
            inner()
        except BaseException as error:  # a future would replace some exceptions, or refuse them
            return error
        finally:
            job._bind(awaited)
        return None

    job._bind(awaited)
    try:
        async with manager:
            if (error := await sync_to_async(run)()) is not None:
                raise error
    finally:
        job._bind(store)


class _AwaitedStore:
    """Lets async middleware await the methods of a sync task's job."""

    def __init__(self, store: Any) -> None:
        self._sync_store = store._sync_store
        self._execute = sync_to_async(store._execute)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._sync_store, name)
