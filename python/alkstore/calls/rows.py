"""Rows to values. Both engines select these columns, instants as unix seconds."""

from __future__ import annotations

import json
from collections.abc import Sequence
from datetime import UTC, datetime, timedelta
from functools import lru_cache
from typing import Any

from ..errors import InvalidPayload
from .payloads import TOO_DEEP, on_empty_stack

EPOCH = datetime(1970, 1, 1, tzinfo=UTC)

# In the order of the fields of Job and JobRecord; JobHandle._of takes each by its place.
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


@lru_cache  # of a job's instants several are the same, and those of its neighbours too
def instant(unix_seconds: int) -> datetime:
    return EPOCH + timedelta(seconds=unix_seconds)


_INSTANTS: dict[tuple[str, ...], list[int]] = {
    columns: [place for place, column in enumerate(columns) if column.endswith("_at")]
    for columns in (JOB_COLUMNS, EVENT_COLUMNS)
}


def values(columns: tuple[str, ...], row: Sequence[Any]) -> list[Any]:
    """The row's values, with the columns named `…_at` as datetimes."""
    values = list(row)
    for place in _INSTANTS[columns]:
        if values[place] is not None:
            values[place] = instant(values[place])
    return values


def decoded(payload_text: str, whose: str) -> Any:
    """The payload. Raises InvalidPayload where Python cannot read what the database can."""
    try:
        try:
            return json.loads(payload_text)
        except RecursionError:
            return on_empty_stack(json.loads, payload_text)
    except RecursionError:
        raise InvalidPayload(f"cannot decode the payload of {whose}: {TOO_DEEP}") from None
    except ValueError as error:
        raise InvalidPayload(f"cannot decode the payload of {whose}: {error}") from error
