"""What a program can learn about a job or a queue without claiming anything."""

import json
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Any, Generic, Literal, NamedTuple, TypeVar

from ..errors import InvalidPayload
from . import Call, Calls, Rows
from .arguments import RawJson
from .rows import BATCH_COLUMNS, decode_payload, to_datetime

R_co = TypeVar("R_co", covariant=True)

_POSTGRES_PAYLOADS = """
    SELECT h.job_id, convert_to(h.payload::text, 'UTF8')
    FROM (SELECT json_array_elements($1::text::json) AS job LIMIT (SELECT NULL::bigint)) j,
        alkstore.get_history(j.job ->> 1, (j.job ->> 0)::bigint) h
    WHERE h.outcome = 'done'"""
_SQLITE_PAYLOADS = """
    SELECT j.value ->> 0, (
        SELECT CAST(payload AS BLOB) FROM alkstore_job_history
        WHERE job_id = j.value ->> 0 AND +outcome = 'done')
    FROM json_each(?) j"""


@dataclass(frozen=True)
class BatchStatus:
    """A parent's row of the view `batches`. Unlike `Progress`, it is serialized with all fields."""

    remaining: int
    """The number of live children, or the number that were live when the parent ended."""
    dead: int
    """The number of dead children."""
    cancelled: int
    """The number of cancelled children."""
    total: int
    """The number of children that were added."""
    succeeded: int
    """The number of acked children."""
    state: Literal["waiting", "started", "cancelling", "dead", "done", "cancelled"]
    """`waiting`, `started`, `cancelling`, `dead`, `done` or `cancelled`."""


@dataclass(frozen=True)
class Status(Generic[R_co]):
    """A job's state, progress and result, as returned by `Queue.get_status()`."""

    job_id: int
    """The ID of the job. If its state is `unknown`, the other fields are None."""
    queue: str | None
    """The job's queue, which includes its tenant."""
    state: Literal["waiting", "running", "succeeded", "dead", "cancelled", "unknown"]
    """`waiting`, `running`, `dead` or `unknown`. With history, also `succeeded` or `cancelled`."""
    attempts: int | None
    """The number of the latest attempt, including released claims."""
    created_at: datetime | None
    """When the job was enqueued. It can be None for an ended job without progress or a result."""
    run_at: datetime | None
    """When the job is or was due."""
    started_at: datetime | None
    """When the current or final attempt was claimed."""
    ended_at: datetime | None
    """When the job succeeded, died or was cancelled."""
    error: str | None
    """The first line of the latest error, even if a later attempt succeeded."""
    progress: Any
    """The latest value of `JobHandle.set_progress()`."""
    result: R_co | None
    """The result, once the job has succeeded."""
    result_error: str | None
    """Why a job that succeeded has no result, for example because it was too large."""
    batch: BatchStatus | None
    """The counts of the job's children, if it is a parent."""

    @property
    def raw_result(self) -> Any:
        """The result as decoded JSON, even if it does not match the task's return annotation."""
        return vars(self).get("_raw_result", self.result)


STATUS_COLUMNS = (*Status.__match_args__[:-1], *BATCH_COLUMNS.split(", ")[:-1], "batch_state")


# A subclass of a named tuple can have attributes that are not among its items.
class ChildResult(
    NamedTuple(
        "ChildResult",
        [("job_id", int), ("queue", str), ("result", Any), ("result_error", str | None)],
    )
):
    """An item of `JobHandle.child_results()`, as a named tuple."""

    job_id: int
    """The ID of the child."""
    queue: str
    """The child's queue."""
    result: Any
    """The child's result."""
    result_error: str | None
    """Why the child has no result, for example because its history was purged, or None."""

    @property
    def raw_result(self) -> Any:
        """The result as decoded JSON, even if it does not match the task's return annotation."""
        return vars(self).get("_raw_result", self.result)


class Counts(NamedTuple):
    """The result of `Queue.get_counts()`, as a named tuple. Each job is counted once."""

    ready: int = 0
    """The jobs that are due and not claimed."""
    delayed: int = 0
    """The jobs that are due later, including retries."""
    waiting: int = 0
    """The jobs that wait for their children, or behind another job with their `serial_key`."""
    processing: int = 0
    """The jobs with a valid claim."""
    lapsed: int = 0
    """The jobs whose claim has expired."""
    expired: int = 0
    """The expired jobs that have not been swept."""
    dead: int = 0
    """The jobs in the dead-letter queue."""


def to_status(row: Sequence[Any]) -> Status[Any]:
    times = (None if at is None else to_datetime(at) for at in row[4:8])
    fields: list[Any] = [*row[:4], *times, row[8], *map(json_value, row[9:11]), row[11]]
    fields.append(row[-1] and BatchStatus(*row[12:]))
    return Status(*fields)


def to_child_result(row: Sequence[Any]) -> ChildResult:
    return ChildResult(row[0], row[1], json_value(row[2]), row[3])


def child_payloads(calls: Calls, children: Sequence[ChildResult]) -> Call[Rows]:
    """Read the history of acked children, as rows of the job ID and the payload's bytes or None."""
    sql = _SQLITE_PAYLOADS if calls.IS_SQLITE else _POSTGRES_PAYLOADS
    return Call(sql, (json.dumps([child[:2] for child in children]),), list)


def json_value(text: str | None) -> Any:
    try:
        return text and decode_payload(text)
    except InvalidPayload:  # one job must not hide the others that a statement reads
        return RawJson(str(text))
