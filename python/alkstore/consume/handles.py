"""Converts the rows of a claim to job handles."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from ..calls import Rows
from ..calls.methods import CallExecutor
from ..calls.rows import to_datetime
from ..calls.transaction import Tx
from ..job import JobHandle


def to_handles(rows: Rows, store: CallExecutor[Tx]) -> list[JobHandle[Tx]]:
    """Return a handle for each row of CLAIM_COLUMNS.

    The frozen dataclass's __init__ would be many times slower. Neighbors in a batch usually differ
    only in their first three columns, so the others are converted only when they change.
    """
    jobs = []
    previous: Sequence[Any] = ()
    for row in rows:
        if (rest := row[3:]) != previous:
            previous, shared = rest, _shared_fields(rest, store)
        fields = shared.copy()
        fields["id"], fields["payload_text"], fields["serial_key"] = row[0], row[1], row[2]
        job = object.__new__(JobHandle)
        object.__setattr__(job, "__dict__", fields)
        jobs.append(job)
    return jobs


def _shared_fields(rest: Sequence[Any], store: CallExecutor[Tx]) -> dict[str, Any]:
    return {
        "queue": rest[0],
        "priority": rest[1],
        "attempts": rest[2],
        "max_attempts": rest[3],
        "created_at": to_datetime(rest[4]),
        "run_at": to_datetime(rest[5]),
        "expires_at": None if rest[6] is None else to_datetime(rest[6]),
        "worker_id": rest[7],
        "claimed_at": to_datetime(rest[8]),
        "claim_expires_at": to_datetime(rest[9]),
        "alone": bool(rest[10]),
        "counted_attempt": rest[11],
        "limited": bool(rest[12]),
        "_store": store,
    }
