"""The select lists for jobs and events on PostgreSQL."""

from __future__ import annotations

from functools import cache

from .rows import CLAIM_COLUMNS


@cache
def select_list(names: tuple[str, ...]) -> str:
    """Return a select list with timestamps as Unix seconds.

    Numbers depend neither on the session's time zone nor on the range of Python's datetime.
    """
    # date_part() is cheaper than extract(), which builds a numeric, and a job has five timestamps.
    casts = {"payload": "payload::text"} | {
        name: f"date_part('epoch', {name})::bigint" for name in names if name.endswith("_at")
    }
    return ", ".join(casts.get(name, name) for name in names)


@cache
def brief_claim_columns(max_bytes: str) -> str:
    """Return the columns of a claim, with an empty string for a payload above `max_bytes`."""
    brief = f"CASE WHEN octet_length(payload::text) <= {max_bytes} THEN payload::text ELSE '' END"
    return select_list(CLAIM_COLUMNS).replace("payload::text", f"{brief} AS payload")
