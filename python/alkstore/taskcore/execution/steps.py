"""The steps of an attempt: the middleware, the function, its result, and the report of its end."""

from __future__ import annotations

import inspect
import logging
from asyncio import CancelledError
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from time import monotonic
from typing import Any

from ...calls.arguments import split_tenant
from ...calls.reserved import METADATA_KEY
from ...job import JobHandle, RestoreChildren, Retry, Snooze, check_result, is_async
from .attempts import _current_job, log
from .middleware import Middleware, TaskContext, applied, applied_async
from .results import AttemptResult


def wraps_async(function: Callable[..., Any]) -> bool:
    """A sync decorator on a coroutine function may return the coroutine, or block to run it."""
    return hasattr(function, "__wrapped__") and is_async(inspect.unwrap(function))


@dataclass(slots=True)
class Steps:
    """Runs the attempts of a task or hook. `run` and `arun` are handlers."""

    name: str
    call: Callable[[JobHandle[Any]], Any]  # calls the function with the job's arguments
    middleware: Sequence[Middleware] = ()
    retry_on: tuple[type[BaseException], ...] | None = None
    new_result: Callable[[JobHandle[Any]], AttemptResult] | None = None
    restore_children: RestoreChildren | None = None
    on_start: Callable[[], None] | None = None

    def run(self, job: JobHandle[Any]) -> None:
        state, result = job._state, self._prepare(job)
        token, started_at = _current_job.set(job), monotonic()
        try:
            try:
                if self.on_start:
                    self.on_start()
                if self.middleware:
                    self._call_in_middleware(job, result)
                else:
                    self._call(job, result)
            finally:
                if stop := state.timeout or state.interruption:
                    raise stop  # middleware cannot change this outcome
            if result:
                result.store(job)
        except BaseException as error:
            self._report(job, error, started_at)
            raise
        else:
            self._report(job, None, started_at)
        finally:
            _current_job.reset(token)

    async def arun(self, job: JobHandle[Any]) -> None:
        result = self._prepare(job)
        token, started_at = _current_job.set(job), monotonic()
        try:
            if self.middleware:
                async with applied_async(self.middleware, self._context(job)):
                    await self._acall(job, result)
            else:
                await self._acall(job, result)
            if result:
                result.store(job)
        except BaseException as error:
            self._report(job, error, started_at)
            raise
        else:
            self._report(job, None, started_at)
        finally:
            _current_job.reset(token)

    def _prepare(self, job: JobHandle[Any]) -> AttemptResult | None:
        if self.retry_on is not None or self.restore_children:
            job._state.retry_on, job._state.restore_children = self.retry_on, self.restore_children
        if log.isEnabledFor(logging.DEBUG):
            log.debug("task %s (job %d, attempt %d) started", *self._describe(job))
        return self.new_result(job) if self.new_result else None

    def _call_in_middleware(self, job: JobHandle[Any], result: AttemptResult | None) -> None:
        with applied(self.middleware, self._context(job)):
            self._call(job, result)

    def _call(self, job: JobHandle[Any], result: AttemptResult | None) -> None:
        try:
            if (value := self.call(job)) is not None:
                check_result(value)
        finally:
            if stop := job._state.timeout or job._state.interruption:
                raise stop  # middleware sees it, whether the function returned or raised
        if result:
            result.returned(value)

    async def _acall(self, job: JobHandle[Any], result: AttemptResult | None) -> None:
        state = job._state
        try:
            if (value := await self.call(job)) is not None:
                check_result(value)
        except CancelledError as error:
            if state.timeout is None:
                raise
            raise state.timeout from error  # middleware would not take a cancellation for a failure
        finally:
            if state.interruption:
                raise state.timeout or state.interruption
        if result:
            result.returned(value)

    def _report(self, job: JobHandle[Any], error: BaseException | None, started_at: float) -> None:
        """Every attempt ends here, once."""
        error = job._state.timeout or error  # whether the task was cancelled, returned or raised
        if error is None and not log.isEnabledFor(logging.INFO):
            return
        attempt, duration_s = self._describe(job), monotonic() - started_at
        if error is None:
            log.info("task %s (job %d, attempt %d) succeeded in %.3f s", *attempt, duration_s)
        elif issubclass(kind := type(error), Snooze):
            log.info("task %s (job %d, attempt %d) snoozed after %.3f s", *attempt, duration_s)
        else:
            # The worker logs the message and the traceback, but does not know the task's name.
            level = logging.INFO if issubclass(kind, Retry) else logging.WARNING
            message = "task %s (job %d, attempt %d) failed with %s after %.3f s"
            log.log(level, message, *attempt, kind.__name__, duration_s)

    def _context(self, job: JobHandle[Any]) -> TaskContext:
        queue, tenant = split_tenant(job.queue)
        metadata = dict(job.payload.get(METADATA_KEY) or {})
        return TaskContext(self.name, queue, job, metadata, tenant=tenant)

    def _describe(self, job: JobHandle[Any]) -> tuple[str, int, int]:
        return self.name, job.id, job.counted_attempt
