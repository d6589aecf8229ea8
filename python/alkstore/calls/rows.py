"""The columns that both engines select for jobs and events, and their conversion to Python.

Timestamps are selected as Unix seconds.
"""

from __future__ import annotations

import json
from collections.abc import Sequence
from datetime import UTC, datetime, timedelta
from functools import lru_cache
from typing import Any

from ..errors import InvalidPayload
from .payloads import TOO_DEEP, on_empty_stack

EPOCH = datetime(1970, 1, 1, tzinfo=UTC)

_decode_prefix = json.JSONDecoder().raw_decode

# The columns are in the order of the fields of Job and JobRecord. JobHandle._from_row reads
# CLAIM_COLUMNS by position.
_SHARED_COLUMNS = (
    "max_attempts",
    "created_at",
    "run_at",
    "expires_at",
    "worker_id",
    "claimed_at",
    "claim_expires_at",
)
CLAIM_COLUMNS = (
    "job_id",
    "queue",
    "payload",
    "priority",
    "attempt",
    *_SHARED_COLUMNS,
    "alone",
    "serial_key",
    "counted_attempt",
    "limited",
)
JOB_ID, QUEUE, PAYLOAD, ALONE, LIMITED = map(
    CLAIM_COLUMNS.index, ("job_id", "queue", "payload", "alone", "limited")
)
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

# In the order of the fields of Event.
EVENT_COLUMNS = ("stream", "event_offset", "payload", "published_at", "after")


# Cached because timestamps repeat, both within a job and among the jobs of a batch.
@lru_cache
def to_datetime(unix_seconds: int) -> datetime:
    return EPOCH + timedelta(seconds=unix_seconds)


_TIMESTAMP_INDEXES: dict[tuple[str, ...], list[int]] = {
    columns: [index for index, column in enumerate(columns) if column.endswith("_at")]
    for columns in (JOB_COLUMNS, EVENT_COLUMNS)
}


def values(columns: tuple[str, ...], row: Sequence[Any]) -> list[Any]:
    """Return the row as a list, with the columns that end in `_at` converted to datetimes."""
    converted = list(row)
    for index in _TIMESTAMP_INDEXES[columns]:
        if converted[index] is not None:
            converted[index] = to_datetime(converted[index])
    return converted


def decode_payload(payload_text: str, source: str) -> Any:
    """Decode JSON text. `source` names the job, event or message in the error.

    Raises InvalidPayload for text that the database accepts but Python cannot decode.
    """
    try:  # the usual case, without whitespace around the value, at half the cost of json.loads
        payload, end = _decode_prefix(payload_text)
        if end == len(payload_text):
            return payload
    except (ValueError, RecursionError):
        pass
    try:
        try:
            return json.loads(payload_text)
        except RecursionError:
            return on_empty_stack(json.loads, payload_text)
    except RecursionError:
        raise InvalidPayload(f"cannot decode the payload of {source}: {TOO_DEEP}") from None
    except ValueError as error:
        raise InvalidPayload(f"cannot decode the payload of {source}: {error}") from error
