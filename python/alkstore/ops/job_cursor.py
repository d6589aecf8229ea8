"""A position in a list of jobs, and its form as a cursor in a URL."""

from __future__ import annotations

import hashlib
import json
from base64 import urlsafe_b64decode, urlsafe_b64encode
from typing import NamedTuple

from ..calls.arguments import short_repr
from ..errors import InvalidOption

_CHECKSUM_BYTES = 6


class Position(NamedTuple):
    """How far a search has come. job_order.py explains the terms."""

    as_of: int  # the time of the first page
    queue: str
    stage: int
    merged: bool = False  # the queue's overdue jobs are listed in claim order
    crowded_at: int | None = None  # from this time on, the stage is listed by ID
    key: tuple[int | str, ...] = ()  # all jobs whose sort key starts with this have been read


def encode(position: Position, search: str) -> str:
    """Return a cursor that is valid only for the search that `search` describes."""
    body = json.dumps(position, separators=(",", ":")).encode()
    checksum = hashlib.sha256(search.encode() + body).digest()[:_CHECKSUM_BYTES]
    # The body comes first, so that a cursor never starts with a dash, like a command-line option.
    return urlsafe_b64encode(body + checksum).decode().rstrip("=")


def decode(cursor: str, search: str) -> Position:
    """Return a cursor's position. The checksum detects mistakes; it is not a signature."""
    try:
        body = urlsafe_b64decode(cursor + "==")[:-_CHECKSUM_BYTES]
        as_of, queue, stage, merged, crowded_at, key = json.loads(body)
        position = Position(as_of, queue, stage, merged, crowded_at, tuple(key))
        if encode(position, search) == cursor:
            return position
    except (ValueError, TypeError, RecursionError):
        pass
    raise invalid_cursor(cursor)


def invalid_cursor(cursor: object) -> InvalidOption:
    return InvalidOption(
        f"invalid_option: the cursor {short_repr(cursor)} is damaged or belongs to a search with "
        "other filters. Start again from the first page."
    )
