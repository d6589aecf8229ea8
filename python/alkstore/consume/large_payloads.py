"""Claims whose large payloads are fetched separately.

A claim that fails while its result is read can be rolled back. No attempt is counted then, and the
same job makes the next claim fail. So a claim leaves large payloads out: `payload_text` is empty,
which is never valid JSON. They are fetched afterward, when a failure affects only one job.
"""

from __future__ import annotations

import logging
from collections.abc import Sequence
from contextlib import suppress
from operator import attrgetter
from typing import Any

from ..calls import FETCH_BYTES, Call, Calls, Rows, Script
from ..calls.methods import CallExecutor
from ..calls.transaction import Tx
from ..engines.backoff import is_permanent
from ..job import JobHandle
from .handles import to_handles

log = logging.getLogger("alkstore")

_payload_text = attrgetter("payload_text")


class UnreadablePayload(Exception):
    """The database is reachable, but this process cannot read a job's payload."""


def claim_jobs(
    store: CallExecutor[Tx], queue: str, worker_id: str, n: int | None, tx: object = None
) -> Call[list[JobHandle[Tx]]]:
    """Claim jobs with their payloads. A job whose payload cannot be read is retried later."""
    sql, values, read, *_ = store._calls.claim(queue, worker_id, n)

    def handles(rows: Rows) -> list[JobHandle[Tx]]:
        return to_handles(read(rows), store)

    def script() -> Script[list[JobHandle[Tx]]]:
        seen: set[int] = set()
        while True:
            jobs: list[JobHandle[Tx]] = yield Call(sql, values, handles)
            if all(map(_payload_text, jobs)):
                return jobs
            readable = yield from _with_payloads(store._calls, jobs, in_tx=tx is not None)
            # If no payload was readable, claim again, because an empty result would mean that no
            # job is ready. Stop when the same jobs come back: without a backoff they are ready
            # immediately, and this loop would use up all of their attempts.
            if readable or seen.issuperset(job.id for job in jobs):
                return readable
            seen.update(job.id for job in jobs)

    return Call(sql, values, handles, tx, script)


def _with_payloads(
    calls: Calls, jobs: list[JobHandle[Tx]], in_tx: bool
) -> Script[list[JobHandle[Tx]]]:
    """Return the jobs whose payloads could be fetched. Retry or release the others."""
    readable: list[JobHandle[Tx]] = []
    try:
        if len(jobs) > 1 and not in_tx:
            missing = {job.id: job for job in jobs if not job.payload_text}
            texts = yield from fetch_medium_payloads(calls, list(missing), len(jobs))
            for job_id, text in texts.items():
                _set_payload(missing[job_id], text)
        for position, job in enumerate(jobs):
            try:
                if job.payload_text or (yield from fetch_payload(calls, job, in_tx)):
                    readable.append(job)
            except UnreadablePayload as error:
                if sum(len(earlier.payload_text) for earlier in readable) > FETCH_BYTES:
                    yield from _release(jobs[position:])  # the others may have used up the memory
                    break
                log_unreadable(job, error)
                yield job._call("retry", error=str(error))
    except (GeneratorExit, MemoryError):
        raise
    except BaseException:
        yield from _release(jobs)
        raise
    return readable


def _release(jobs: Sequence[JobHandle[Any]]) -> Script[None]:
    with suppress(Exception):  # the remaining claims expire
        for job in jobs:
            yield job._call("release")


def fetch_medium_payloads(calls: Calls, missing: list[int], claimed: int) -> Script[dict[int, str]]:
    """Fetch in one call the `missing` payloads that are within their share of FETCH_BYTES.

    `claimed` is the number of jobs that share those bytes. The result is by job ID.
    """
    if call := calls.medium_payloads(missing, FETCH_BYTES // claimed):
        with suppress(Exception):  # fetch_payload will show which job is the cause
            texts: dict[int, str] = yield call
            return texts
    return {}


def fetch_payload(calls: Calls, job: JobHandle[Any], in_tx: bool = False) -> Script[bool]:
    """Fetch the payload that the claim left out. Return False if the job no longer exists.

    Raises UnreadablePayload, or the call's own error if other calls fail as well.
    """
    # A driver that runs out of memory may report a lost connection. The payload is blamed only
    # after two failures, each followed by a small call that succeeds.
    for _ in range(2):
        try:
            text = yield calls.payload(job.queue, job.id)
        except Exception as error:
            # SQLite rolls back the caller's whole transaction when it runs out of memory.
            if is_permanent(error) or (in_tx and isinstance(error, MemoryError)):
                raise
            try:
                yield calls.next_due(job.queue)
            except Exception:
                raise error from error.__cause__
            reason = ": ".join([type(error).__name__, *str(error).splitlines()[:1]])
        else:
            if text is not None:
                _set_payload(job, text)
            return text is not None
    raise UnreadablePayload(f"the payload could not be read, and may be too large: {reason}")


def log_unreadable(job: JobHandle[Any], error: UnreadablePayload) -> None:
    log.warning("job %d in queue %r, attempt %d: %s", job.id, job.queue, job.counted_attempt, error)


def without_payload(job: JobHandle[Tx]) -> JobHandle[Tx]:
    """Return a copy that can settle the claim, but does not keep the payload in memory."""
    copy = object.__new__(type(job))
    vars(copy).update(vars(job), payload_text="", payload=None)
    return copy


def _set_payload(job: JobHandle[Any], text: str) -> None:
    vars(job)["payload_text"] = text  # the class is frozen, but no caller has seen this job yet
