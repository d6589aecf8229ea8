"""Threads for the blocking calls of async handlers, such as those of `asyncio.to_thread`."""

from __future__ import annotations

import asyncio
import os
import threading
from collections import Counter, deque
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from contextvars import ContextVar, copy_context
from functools import cache, partial
from queue import SimpleQueue
from typing import Any, TypeVar

from ...consume.claimed_job import ClaimedJob

T = TypeVar("T")

# The job whose handler, subtask or callback is running, and the threads of its worker.
owner: ContextVar[tuple[ClaimedJob, CallThreads]] = ContextVar("alkstore.owner")

_ASYNCIO_THREADS = min(32, (os.cpu_count() or 1) + 4)


async def in_thread(function: Callable[[], T]) -> T:
    """Call `function` with the current context, in a thread that does not wait for other calls."""
    _, threads = owner.get((None, None))
    if threads is None or threads.pid != os.getpid():
        threads = _threads_without_worker(os.getpid())
    call = threads.add(partial(copy_context().run, function), may_wait=False)
    result: T = await asyncio.wrap_future(call)
    return result


@cache
def _threads_without_worker(pid: int) -> CallThreads:
    return CallThreads(0, 0)


class _Call(Future[Any]):
    def __init__(self, function: Callable[[], Any], on_hung: Callable[[_Call], None]) -> None:
        super().__init__()
        self.function, self._on_hung = function, on_hung
        self.claimed: ClaimedJob | None = owner.get((None, None))[0]

    def cancel(self) -> bool:
        if not (is_cancelled := super().cancel()):
            self._on_hung(self)
        return is_cancelled


class CallThreads(ThreadPoolExecutor):  # asyncio accepts no other class as a default executor
    """A pool of daemon threads in which a job's only call never waits for those of other jobs.

    A call is *hung* if it runs on after it was cancelled. Up to `spares` of them are replaced.
    """

    def __init__(self, concurrency: int, spares: int) -> None:
        super().__init__()
        self.pid = os.getpid()
        self._size, self._spares = _ASYNCIO_THREADS + concurrency, spares
        self._lock = threading.RLock()  # guards the attributes below
        self._queued: deque[_Call] = deque()
        self._running: set[_Call] = set()
        self._running_by_job: Counter[ClaimedJob | None] = Counter()
        self.hung: list[_Call] = []
        self._idle = 0
        self._is_closed = False
        self._next: SimpleQueue[_Call | None] = SimpleQueue()  # None ends an idle thread

    def submit(self, fn: Callable[..., T], /, *args: Any, **kwargs: Any) -> Future[T]:
        return self.add(partial(fn, *args, **kwargs), may_wait=True)

    def add(self, function: Callable[[], T], may_wait: bool) -> Future[T]:
        call = _Call(function, self._on_hung)
        with self._lock:
            if may_wait and call.claimed in self._running_by_job and not self._has_room():
                self._queued.append(call)
            else:
                self._start(call)
        return call

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        """End each thread once it is idle. Never wait, because a call may be hung."""
        with self._lock:
            self._is_closed = True
            while self._idle:
                self._idle -= 1
                self._next.put(None)

    def has_too_many_hung(self) -> bool:
        return len(self.hung) > self._spares

    def _has_room(self) -> bool:
        return len(self._running) < self._size + min(len(self.hung), self._spares)

    def _start(self, call: _Call) -> None:
        if self._idle:
            self._idle -= 1
        else:
            try:
                threading.Thread(target=self._serve, name="blocking call", daemon=True).start()
            except RuntimeError as error:  # the system refused another thread
                if call.set_running_or_notify_cancel():
                    call.set_exception(error)
                return
        self._running.add(call)
        self._running_by_job[call.claimed] += 1
        self._next.put(call)

    def _start_queued(self) -> None:
        while self._queued and self._has_room():
            if not (call := self._queued.popleft()).cancelled():
                self._start(call)

    def _on_hung(self, call: _Call) -> None:
        with self._lock:
            if call in self._running and call not in self.hung:
                self.hung.append(call)
                self._start_queued()

    def _serve(self) -> None:
        while call := self._next.get():
            self._run(call)
            del call  # an idle thread must not keep the job in memory

    def _run(self, call: _Call) -> None:
        report = None
        if call.set_running_or_notify_cancel():
            try:
                report = partial(call.set_result, call.function())
            except StopIteration:  # an asyncio future cannot carry it, and would never finish
                report = partial(call.set_exception, RuntimeError("the call raised StopIteration"))
            except BaseException as error:
                report = partial(call.set_exception, error)
        with self._lock:  # before the report, so that the caller's next call can use this thread
            self._running.remove(call)
            self._running_by_job[call.claimed] -= 1
            if not self._running_by_job[call.claimed]:
                del self._running_by_job[call.claimed]
            if call in self.hung:
                self.hung.remove(call)
            self._idle += 1
            self._start_queued()
            if self._is_closed:
                self.shutdown()
        if report:
            report()
