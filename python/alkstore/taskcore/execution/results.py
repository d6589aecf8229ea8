"""Keeps the value that a task returns. A failure to do so never fails the task."""

from __future__ import annotations

import asyncio
import json
import logging
import time
from collections.abc import Generator, Mapping
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import Any, Protocol, TypeVar, cast

from ...calls import Call, Calls, Script
from ...calls.arguments import error_text, is_storable
from ...calls.rows import decode_payload
from ...calls.sqlite import blob_text
from ...calls.status import ChildResult, Status, child_payloads
from ...engines.retries import Backoff
from ...errors import Busy, InvalidPayload, Unavailable
from ...job import JobHandle
from .attempts import log, name_in

Kept = TypeVar("Kept", Status[Any], ChildResult)

MAX_RESULT_BYTES = 1_048_576  # as in SQL, whose refusal would abort the task's own transaction

_PAYLOADS_PER_CALL = 500


class ResultCodec(Protocol):
    """Converts the results of one task to values that `json` can encode, and back."""

    def encode(self, value: Any) -> Any: ...
    def restore(self, encoded: Any) -> Any: ...


def restored(kept: Kept, codec: ResultCodec | None) -> Kept:
    """Restore the result. If it does not match the annotation, `result_error` says so."""
    if codec is None or kept.result is None:
        return kept
    changes: dict[str, Any]
    try:
        changes = {"result": codec.restore(kept.result)}
    except InvalidPayload as error:
        changes = {"result": None, "result_error": f"the result cannot be restored: {error}"}
    return replace(kept, **changes) if isinstance(kept, Status) else kept._replace(**changes)


class AttemptResult:
    """The result of one attempt, which the task returns or passes to `JobHandle.set_result()`.

    It does not refer to the handle, because the cycle would keep the payload in memory.
    """

    _error: Exception  # of the latest call that failed

    def __init__(self, task: str, codec: ResultCodec, job: JobHandle[Any]) -> None:
        self._label = f"task {task} (job {job.id}, attempt {job.counted_attempt})"
        self._codec = codec
        self._latest: tuple[str | None, str | None] | None = None
        self._is_unsent = self._is_new = False
        job._state.encode_result = self.encode

    def encode(self, value: Any) -> tuple[str | None, str | None]:
        """Return the `result` and `error` for `set_result`."""
        try:
            text = _to_json(self._codec.encode(value))
        except Exception as error:  # a model's validators can raise anything
            self._latest = self._failure(f"the result cannot be encoded: {error}")
        else:
            self._latest = text, None
            if (size := len(text.encode())) > MAX_RESULT_BYTES:
                self._latest = self._failure(
                    f"the result is too large: it has {size} bytes of JSON, and the limit is "
                    f"{MAX_RESULT_BYTES}. Store it elsewhere, and return its location"
                )
        return self._latest

    def returned(self, value: Any) -> None:
        """Record the return value. There is none if middleware has suppressed an exception."""
        self._value, self._is_unsent = value, True

    def store(self, job: JobHandle[Any]) -> None:
        """Store the return value. Call this after the middleware, which may hold a transaction."""
        for pause_s in self._pauses(job):
            time.sleep(pause_s)
            try:
                self._sent(job, self._send(job))
            except Exception as error:
                self._error = error

    async def astore(self, job: JobHandle[Any]) -> None:
        for pause_s in self._pauses(job):
            await asyncio.sleep(pause_s)
            try:
                self._sent(job, await job._store._execute(partial(self._call, job)))
            except Exception as error:
                self._error = error

    def _pauses(self, job: JobHandle[Any]) -> Generator[float, None, None]:
        """Yield the pause before each call. If the result cannot be stored, send the reason."""
        earlier = self._latest
        if not self._is_unsent or (self._value is None and (earlier or job._settled_by)):
            return
        job._end_time_limit()  # slow encoding or an outage must not run the task again
        self._is_new, self._value = self.encode(self._value) != earlier, None
        # Without heartbeats, the claim ends by then. With them, the fault is the result's own.
        deadline = time.monotonic() + (job.claim_expires_at - job.claimed_at).total_seconds()
        backoff = Backoff()
        for _ in ("the result", "the reason"):
            yield 0
            while self._is_unsent and isinstance(self._error, Busy | Unavailable):
                if time.monotonic() + (pause_s := backoff.next_s()) >= deadline:
                    break
                message = "%s: cannot store the result: %s; trying again"
                cast(Any, job._store)._engine.log_throttled(message, self._label, self._error)
                yield pause_s
            if not self._is_unsent:
                return
            reason = "the result cannot be stored: " + str(self._error).partition("\n")[0]
            if self._latest != (None, reason):
                self._latest = self._failure(reason)

    def _send(self, job: JobHandle[Any]) -> bool:
        return bool(job._store._execute(partial(self._call, job)))

    def _call(self, job: JobHandle[Any]) -> Call[bool]:
        assert self._latest
        return job._call("set_result", result=self._latest[0], error=self._latest[1])

    def _sent(self, job: JobHandle[Any], is_accepted: bool) -> None:
        self._is_unsent, self._latest = False, None  # the job may wait a long time for its ack
        if not is_accepted and self._is_new and job._settled_by:
            self._failure(
                f"the result was not kept, because the task returned it after its own "
                f"{job._settled_by}: call current_job().set_result() before ack() or "
                "continue_with()"
            )

    def _failure(self, reason: str) -> tuple[None, str | None]:
        log.log(self._failure_level(), "%s: %s", self._label, reason)
        return None, error_text(reason)

    def _failure_level(self) -> int:
        return logging.ERROR


def _to_json(value: Any) -> str:
    text = json.dumps(value, ensure_ascii=False, allow_nan=False, separators=(",", ":"))
    return text if is_storable(text) else json.dumps(value)


def restoring_children(
    codecs: Mapping[str, ResultCodec], calls: Calls, call: Call[list[ChildResult]]
) -> Call[list[ChildResult]]:
    """Restore each result with the codec of the task that the child's history names."""

    def script() -> Script[list[ChildResult]]:
        children: list[ChildResult] = yield call
        names: dict[int, str] = {}
        for start in range(0, len(children), _PAYLOADS_PER_CALL):
            part = children[start : start + _PAYLOADS_PER_CALL]
            for job_id, payload in (yield child_payloads(calls, part)):
                with suppress(InvalidPayload):  # it is not a task, or its history has been pruned
                    names[job_id] = name_in(payload and decode_payload(blob_text(bytes(payload))))
        return [restored(child, codecs.get(names.get(child.job_id, ""))) for child in children]

    return call._replace(script=script)
