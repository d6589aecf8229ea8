"""The columns that both engines select for jobs and events, and their conversion to Python.

Timestamps are selected as Unix seconds.
"""

import json
from collections.abc import Sequence
from datetime import UTC, datetime, timedelta
from functools import cached_property, lru_cache
from typing import TYPE_CHECKING, Any

from ..errors import InvalidPayload
from .payloads import TOO_DEEP

EPOCH = datetime(1970, 1, 1, tzinfo=UTC)

_decode_prefix = json.JSONDecoder().raw_decode

_SHARED_COLUMNS = (
    "max_attempts",
    "created_at",
    "run_at",
    "expires_at",
    "worker_id",
    "claimed_at",
    "claim_expires_at",
)
# _consume/claimed_job.py reads these by position. The first three usually differ within a batch.
CLAIM_COLUMNS = (
    *("job_id", "payload", "serial_key"),
    *("queue", "priority", "attempt", *_SHARED_COLUMNS, "alone", "counted_attempt", "limited"),
)
JOB_ID, ATTEMPT, QUEUE, PAYLOAD, LIMITED = map(
    CLAIM_COLUMNS.index, ("job_id", "attempt", "queue", "payload", "limited")
)
SERIAL_KEY, RUN_AT, CLAIMED_AT = map(CLAIM_COLUMNS.index, ("serial_key", "run_at", "claimed_at"))

# In the order of the fields of JobRecord.
JOB_COLUMNS = (
    *("job_id", "queue", "payload", "priority", "attempts", *_SHARED_COLUMNS),
    "state",
    "visibility_timeout_s",
    "backoff_base_s",
    "dead_letter_retention_s",
    "retry_error",
    "last_error",
    "died_at",
    "released",
    "condition",
    "unique_key",
    "serial_key",
)

# In the order of the fields of Attempt.
ATTEMPT_COLUMNS = (
    *("job_id", "queue", "attempt", "outcome", "error", "worker_id"),
    *("run_at", "claimed_at", "ended_at", "payload"),
)

# In the order of the fields of Progress.
BATCH_COLUMNS = "remaining, dead, cancelled, total, succeeded, state"

# In the order of the fields of Event.
EVENT_COLUMNS = ("stream", "event_offset", "payload", "published_at", "after")


# Cached because timestamps repeat, both within a job and among the jobs of a batch.
@lru_cache
def to_datetime(unix_seconds: int) -> datetime:
    """Unlike `datetime.fromtimestamp`, this works after 2038 on a 32-bit system."""
    return EPOCH + timedelta(seconds=unix_seconds)


_TIMESTAMP_INDEXES: dict[tuple[str, ...], list[int]] = {
    columns: [index for index, column in enumerate(columns) if column.endswith("_at")]
    for columns in (JOB_COLUMNS, ATTEMPT_COLUMNS, EVENT_COLUMNS)
}


def values(columns: tuple[str, ...], row: Sequence[Any]) -> list[Any]:
    """Return the row as a list, with the columns that end in `_at` converted to datetimes."""
    converted = list(row)
    for index in _TIMESTAMP_INDEXES[columns]:
        if converted[index] is not None:
            converted[index] = to_datetime(converted[index])
    return converted


if TYPE_CHECKING:
    lazy_attribute = cached_property
else:

    class lazy_attribute(cached_property):
        """`cached_property` that gives the same object to threads that compute it at once."""

        def __get__(self, instance: object, owner: type | None = None) -> Any:
            if instance is None:
                return self
            return instance.__dict__.setdefault(self.attrname, self.func(instance))


def decode_payload(payload_text: str, *source: object) -> Any:
    """Decode JSON text. The words of `source` name the job, event or message in the error.

    Raises InvalidPayload for text that the database accepts but Python cannot decode.
    """
    try:  # the usual case, without whitespace around the value, at half the cost of json.loads
        payload, end = _decode_prefix(payload_text)
        if end == len(payload_text):
            return payload
    except ValueError, RecursionError:
        pass
    try:
        return json.loads(payload_text)
    except RecursionError:
        raise _undecodable(source, TOO_DEEP) from None
    except ValueError as error:
        raise _undecodable(source, error) from error


def _undecodable(source: Sequence[object], reason: object) -> InvalidPayload:
    return InvalidPayload(f"cannot decode the payload of {' '.join(map(str, source))}: {reason}")


class EarlierId(int):
    """The ID of the job that already has an idempotency key. Users get it as a plain int."""


def first_job_id(rows: Sequence[Sequence[Any]]) -> int:
    [(job_id, added)] = rows
    return int(job_id) if added else EarlierId(job_id)


def new_ids(job_id: int | None) -> list[int]:
    """Return the IDs of the jobs that an enqueue with this result has added."""
    return [] if job_id is None or isinstance(job_id, EarlierId) else [job_id]
