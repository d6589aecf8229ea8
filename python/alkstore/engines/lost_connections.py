"""Detects that the caller's connection is lost or closed, without importing its driver."""

from __future__ import annotations

import sqlite3
from contextlib import suppress
from functools import cache
from inspect import getattr_static, isdatadescriptor
from operator import attrgetter
from typing import Any

from ..calls.transaction import Transaction
from ..errors import Unavailable, driver_error

_PENDING_ROLLBACK_AFTER_DISCONNECT = "8s2b"  # SQLAlchemy's error code


def is_lost(raised: Exception, tx: object) -> bool:
    """True if a call on `tx` failed because its connection is lost, closed or cannot be opened."""
    if isinstance(raised, TypeError):  # an unsupported tx, whatever its state
        return False
    return _reports_loss(raised) or _is_closed(tx)


def _reports_loss(raised: Exception) -> bool:
    cause = driver_error(raised)
    if getattr(raised, "connection_invalidated", False):
        return True
    if getattr(raised, "code", None) == _PENDING_ROLLBACK_AFTER_DISCONNECT:
        return True
    if isinstance(cause, sqlite3.ProgrammingError):
        return "closed database" in str(cause)
    if isinstance(cause, ValueError):  # aiosqlite has no class or attribute for this
        return str(cause) in ("no active connection", "Connection closed")
    if isinstance(cause, OSError):  # from asyncpg; its command_timeout keeps the connection
        return not isinstance(cause, TimeoutError) or cause.errno is not None
    from_libpq = any(
        kind.__name__ == "OperationalError" and kind.__module__.startswith("psycopg")
        for kind in type(cause).__mro__
    )
    return from_libpq and not sqlstate(cause)


def _is_closed(tx: Any) -> bool:
    if isinstance(tx, Transaction):
        return _is_closed(tx._connection)
    if hasattr(tx, "closed_in_transaction"):  # Django
        return bool(tx.closed_in_transaction or _is_closed(tx.connection))
    if hasattr(tx, "is_closed"):  # asyncpg
        with suppress(Exception):
            return bool(tx.is_closed())
        return True  # a pool has taken the connection back, as it does when one is lost
    return bool(getattr(tx, "closed", False))  # psycopg, SQLAlchemy


def sqlstate(error: Exception) -> str:
    """The SQLSTATE of any PostgreSQL driver's error, or an empty string."""
    return getattr(error, "sqlstate", None) or getattr(error, "pgcode", None) or ""


def unavailable(message: str, original: Exception) -> Unavailable:
    """An Unavailable that is also an instance of the original's class, with its attributes.

    Code around the caller's own connection usually catches the errors of that driver.
    """
    base: Any = type(original)
    kind = _combined_class(base)
    error: Unavailable = base.__new__(kind)
    vars(error).update(vars(original), _message=message, _original=original)
    error.args = original.args
    return error


@cache
def _combined_class(original: type[Exception]) -> Any:
    # Attributes that are stored in C, such as psycopg2's pgcode, are not in vars().
    delegated = {
        name: property(attrgetter(f"_original.{name}"))
        for name in dir(original)
        if not name.startswith("_")
        and name != "args"
        and isdatadescriptor(getattr_static(original, name))
    }
    methods = {
        "__module__": Unavailable.__module__,
        "__str__": lambda self: self._message,
        "__reduce__": lambda self: (unavailable, (self._message, self._original)),
    }
    return type(Unavailable.__name__, (Unavailable, original), delegated | methods)
