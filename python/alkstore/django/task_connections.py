"""Keeps Django's connections usable from one task to the next.

Every check happens when a task first uses a connection, so an unused database costs nothing.
"""

from __future__ import annotations

import logging
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from functools import partial
from traceback import extract_tb
from typing import Any

from django.core.exceptions import ImproperlyConfigured, SynchronousOnlyOperation
from django.db import Error, OperationalError, connections

from ..engines.adapters import POSTGRES
from ..engines.backoff import Backoff
from ..engines.log_throttle import LogThrottle
from ..errors import Unavailable
from .transactions import driver_status

log = logging.getLogger("alkstore")
_log_throttled = LogThrottle()

# How long a task waits for alkstore's database. Django's pool waits as long by default.
_CONNECT_TIMEOUT_S = 30.0


@contextmanager
def for_task(own: Any) -> Iterator[None]:
    """Run a task. `own` is this thread's connection to the database that holds alkstore."""
    # A transaction that is already open belongs to the caller, such as a TestCase.
    callers = [connection for connection in _connected() if connection.in_atomic_block]
    for connection in _connected():
        if connection not in callers:
            connection.close_if_unusable_or_obsolete()
            connection.health_check_enabled, connection.health_check_done = True, False
    _enable_pool_checks()
    try:
        with _waiting_for_server(own):
            yield
    finally:
        for connection in _connected():
            if connection not in callers:
                with suppress(Exception):  # a failed cleanup must not run the task again
                    _clean_up(connection)


def _connected() -> list[Any]:
    used: list[Any] = connections.all(initialized_only=True)
    return [each for each in used if each.connection is not None or each.in_atomic_block]


def _clean_up(connection: Any) -> None:
    if connection.in_atomic_block or driver_status(connection) in ("INTRANS", "INERROR"):
        if connection.settings_dict["AUTOCOMMIT"]:
            log.warning(
                "a task left a transaction open on database %r, and it was rolled back",
                connection.alias,
            )
        # Otherwise Django would not reconnect until the abandoned atomic() block ends.
        connection.in_atomic_block = connection.closed_in_transaction = False
        connection.close()
    else:
        connection.close_if_unusable_or_obsolete()


def _enable_pool_checks() -> None:
    """Make Django's psycopg pools check each connection that they hand out."""
    for name, database in connections.settings.items():
        if database["OPTIONS"].get("pool") and connections[name].vendor == POSTGRES:
            connection: Any = connections[name]
            with suppress(Exception):  # a task that uses this database gets the error itself
                # Django only accepts a check when it creates the pool, and only psycopg's own.
                connection.pool._check = partial(_check_pooled, connection.pool)


def _check_pooled(pool: Any, connection: Any) -> None:
    try:
        pool.check_connection(connection)
    except Exception:
        # Replace the other dead connections too. The pool pauses twice as long after each one that
        # it finds, so a few of them would exceed its timeout.
        pool.check()
        raise


@contextmanager
def _waiting_for_server(connection: Any) -> Iterator[None]:
    """Retry failed attempts to connect, so that a restart of the server does not fail the task.

    This is only for alkstore's database, without which the worker cannot make progress anyway.
    """
    connect = connection.connect
    if connection.vendor == POSTGRES:
        connection.connect = partial(_connect_with_retries, connection, connect)
    try:
        yield
    finally:
        connection.connect = connect


def _connect_with_retries(connection: Any, connect: Callable[[], None]) -> None:
    deadline, backoff = time.monotonic() + _CONNECT_TIMEOUT_S, Backoff()
    while True:
        try:
            return connect()
        except (connection.Database.OperationalError, OperationalError) as error:
            failure = error
        except (connection.Database.Error, Error, ImproperlyConfigured, SynchronousOnlyOperation):
            raise
        except Exception as error:
            failure = provider_failure(connection.alias, error)
        connection.close()
        if time.monotonic() >= deadline:
            raise failure
        _log_throttled("a task is waiting for database %r: %s", connection.alias, failure)
        time.sleep(backoff.next_s())


def provider_failure(using: str, error: Exception) -> Unavailable:
    """Describe a failure to get credentials without its message, which may contain a secret."""
    frame = extract_tb(error.__traceback__)[-1]
    return Unavailable(
        f"cannot get the connection parameters of DATABASES[{using!r}]: "
        f"{type(error).__name__} at {frame.filename}:{frame.lineno}"
    )
