"""The calls on schedules for SQLite. The `sqlite` module exports them as part of `Calls`."""

from __future__ import annotations

import time
from collections.abc import Sequence
from typing import Any

from ..errors import AlkstoreError
from . import Call, Execute, Rows, value
from .sqlite_rows import from_json, insert_sql


def next_boundary_s() -> Call[float | None]:
    sql = "SELECT min(max(next_run_at - ?, last_error IS NOT NULL)) FROM alkstore_schedules"
    return Call(sql, (time.time(),), value)


def leader_expires_s() -> Call[float]:
    sql = "SELECT expires_at + 1 - ? FROM alkstore_locks WHERE name = '__alkstore_scheduler'"
    return Call(sql, (time.time(),), lambda rows: rows[0][0] if rows else 0.0)


def fire_schedules(execute: Execute, name: str | None, n: int | None) -> Rows:
    sql = f"""
        {insert_sql("fire_schedules", "name", "n")} RETURNING (
            SELECT json_group_array(json_array(name, queue, job_id, boundary))
            FROM alkstore_fired)"""
    try:
        return execute(Call(sql, (name, n), from_json))
    except AlkstoreError:
        raise
    # Unlike PL/pgSQL, a trigger cannot catch the error of one schedule and continue. Fire the
    # schedules separately instead, and record the error of the one that fails.
    except Exception as error:
        if name is None:
            return _fire_each(execute, n)
        sql = "INSERT INTO __alkstore_schedule_failed(name, error) VALUES (?, ?)"
        return execute(Call(sql, (name, str(error)), lambda _: []))


def _fire_each(execute: Execute, n: int | None) -> Rows:
    """Fire the due schedules one by one, until they have enqueued n jobs."""
    fired: list[Sequence[Any]] = []
    for (name,) in execute(_due_schedules()):
        fired += fire_schedules(execute, name, None)
        if n is not None and len(fired) >= n:
            break
    return fired


def _due_schedules() -> Call[Rows]:
    sql = """
        SELECT name FROM alkstore_schedules, __alkstore_clock WHERE next_run_at <= now
        ORDER BY next_run_at, name"""
    return Call(sql, (), list)
