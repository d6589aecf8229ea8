"""Limits the wait of a job's call for an idle transaction.

That transaction may be the caller's own, and the server cannot detect such a deadlock. A
lock_timeout would also end the wait for active work, such as an upgrade.
"""

from collections.abc import Callable
from contextlib import closing, suppress
from time import monotonic
from typing import Any

import psycopg

from ..._calls import Call, Rows
from ..._calls.known import idle_blocker
from ...errors import Busy
from ..adapters import postgres_rows
from . import connections as pg

_IDLE_LIMIT_S = 30.0
_RECHECK_S = 5.0
_CHECK_TIMEOUT_S = 10.0


def execute_on_job(
    connect: Callable[[], pg.Connection], connection: pg.Connection, call: Call[Any]
) -> Rows:
    """Execute a call that locks a job. `connect` opens a connection for each check."""
    check_at, reason = monotonic() + _IDLE_LIMIT_S, None
    if connection.behind_a_pooler:  # it hides the server process, so the check finds this text
        call = call._replace(sql=f"{call.sql} /* job {call.locked_job} */")

    def check() -> None:
        nonlocal check_at, reason
        if monotonic() < check_at:
            return
        waiter = None if connection.behind_a_pooler else connection.info.backend_pid
        if reason := _reason_to_cancel(connect, idle_blocker(waiter, call.sql, _IDLE_LIMIT_S)):
            with suppress(psycopg.Error):  # the call may yet commit
                connection.cancel_safe(timeout=_CHECK_TIMEOUT_S)
        check_at = monotonic() + _RECHECK_S

    connection.while_waiting = check
    try:
        return (pg.execute if call.tx is None else postgres_rows)(connection, call)
    except (psycopg.errors.LockNotAvailable, psycopg.errors.QueryCanceled) as error:
        if reason is None and isinstance(error, psycopg.errors.QueryCanceled):
            raise
        raise Busy(
            f"job {call.locked_job} is locked by an open transaction ({reason or 'lock timeout'}): "
            "if it is your own, pass it as tx=, or make this call after the commit"
        ) from error
    finally:
        connection.while_waiting = None


def _reason_to_cancel(connect: Callable[[], pg.Connection], find: Call[int | None]) -> str | None:
    try:
        with closing(connect()) as other:
            other.response_timeout_s = _CHECK_TIMEOUT_S
            pid = find.read(pg.execute(other, find))
    except Exception:  # the deadlocked calls and their transactions may have all connections
        return "no connection was available to see whether it is idle"
    return f"server process {pid}" if pid else None
