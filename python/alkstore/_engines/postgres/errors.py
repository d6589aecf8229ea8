"""Translates the errors of any PostgreSQL driver to alkstore's exceptions, by SQLSTATE."""

import re
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import psycopg

from ...errors import BY_CODE, AlkstoreError, Busy, Unavailable, driver_error
from ..adapters import is_closed, is_lost, sqlstate, unavailable
from ..installers import installer

# Serialization failure, deadlock, lock not available, and statement cancelled or timed out.
_BUSY = {"40001", "40P01", "55P03", "57014"}
# Connection exceptions, and a server that is shutting down, has crashed or is starting up.
_SERVER_GONE = ("08", "57P")
# Out of disk, memory or connections; I/O errors; and a read-only server, as after a failover.
_UNUSABLE = ("53", "58", "25006")
# libpq gives no SQLSTATE for a failed connection. These are the words of PostgreSQL, PgBouncer,
# Supavisor, RDS Proxy and libpq itself. A server that is starting up says none of them.
_LOGIN_REFUSED = (
    r"authentication failed|no password supplied|not permitted to log in|pg_hba\.conf"
    r'|role ".*" does not exist|no such user|permission denied for database'
    r"|provided for the role .* is wrong|has no credentials for the role"
    r"|too many authentication failures|user not found in the database|Wrong password"
)
_LOGINS_THROTTLED = "authentication failed because of too many competing requests"  # RDS Proxy
# The limits of the server, a role or a database, and those of PgBouncer, Supavisor and RDS Proxy.
_CONNECTION_LIMIT = (
    r"too many (clients|connections)|connection slots are reserved"
    r"|no more connections allowed|client connections exceeded|query_wait_timeout"
    r"|[Mm]ax client(s| connections) reached"
    r"|client connections to the proxy exceeded|Rate of connection to proxy exceeded"
    rf"|{_LOGINS_THROTTLED}|Timed-out waiting to acquire database connection"
)
# Finds the lists in core/rights.sql, which say what each grant function provides.
_RIGHTS = r"\('(producer|application|worker|scheduler|viewer|operator)', '\{([^}]*)\}'"


@contextmanager
def errors_by_code(tx: object = None) -> Iterator[None]:
    """Translate the database errors raised in the block. Other exceptions pass through.

    `tx` is the caller's connection, if the block uses one. If it is lost, the Unavailable is also
    an instance of the driver's exception class.
    """
    try:
        yield
    except Exception as error:
        raise_by_code(error, tx)
        raise


def raise_by_code(raised: Exception, tx: object = None) -> None:
    """Raise the alkstore exception that corresponds to an error. Return if there is none."""
    if isinstance(raised, AlkstoreError):
        return
    cause = driver_error(raised) or raised
    code = sqlstate(cause)
    if code in BY_CODE:
        raise BY_CODE[code](server_message(cause)) from cause
    if code == "42501" and not hasattr(raised, "__notes__"):
        add_grant_advice(raised, cause)
    is_disconnected = isinstance(cause, psycopg.OperationalError) and not code
    if is_disconnected or code.startswith(_SERVER_GONE) or (tx is not None and is_lost(raised, tx)):
        message = f"PostgreSQL cannot be reached: {one_line(cause)}"
        raise (Unavailable(message) if tx is None else unavailable(message, raised)) from cause
    if code.startswith(_UNUSABLE):
        raise Unavailable(f"PostgreSQL cannot be used: {server_message(cause)}") from cause
    if _ends_session(cause):
        raise unavailable(f"PostgreSQL has ended the session: {one_line(cause)}", raised) from cause
    if code in _BUSY:
        raise Busy(one_line(cause)) from cause


def raise_if_lost(raised: Exception, tx: object) -> None:
    """Raise Unavailable if a statement of the application has failed because `tx` is lost."""
    cause = driver_error(raised)
    if is_closed(tx) and (_ends_session(cause) or not sqlstate(cause)):
        raise_by_code(raised, tx)


def _ends_session(error: Exception) -> bool:
    """True for a fatal error. It can have any code, such as a timeout's or a pooler's XX000."""
    diag = getattr(error, "diag", None)
    return diag is not None and (diag.severity_nonlocalized or diag.severity) in ("FATAL", "PANIC")


def is_login_refusal(error: Exception) -> bool:
    """True if an attempt to connect has reached the server, but failed for its credentials."""
    text = str(error)
    return re.search(_LOGIN_REFUSED, text) is not None and _LOGINS_THROTTLED not in text


def is_connection_limit(error: BaseException) -> bool:
    """True if an attempt to connect was refused because there are too many connections."""
    return isinstance(error, psycopg.OperationalError) and bool(
        re.search(_CONNECTION_LIMIT, str(error))
    )


def add_grant_advice(error: Exception, refusal: Exception) -> None:
    """Add a note that names the grant function for what the server has refused."""
    words = set(re.findall(r"\w+", str(refusal).partition("\n")[0], re.ASCII))
    rights = re.findall(_RIGHTS, installer("postgres"))
    kinds = [kind for kind, names in rights if words.intersection(re.findall(r"\w+", names))]
    if not kinds and "schema" in words:  # the role has no grant at all
        kinds = ["producer to enqueue jobs,", "worker to run them"]
    if kinds:
        functions = " or ".join(f"alkstore.grant_{kind}" for kind in kinds)
        error.add_note(f"grant the role access with {functions}")


def server_message(error: Any) -> str:
    """Return the server's primary message and hint, without details or context."""
    if hasattr(error, "diag"):  # psycopg 2 and 3
        parts = (error.diag.message_primary, error.diag.message_hint)
    else:
        # SQLAlchemy wraps asyncpg's error in one of its own.
        original = error if hasattr(error, "hint") else error.__cause__
        parts = (original.message, original.hint)
    return ". ".join(part for part in parts if part)


def one_line(error: Exception) -> str:
    return " ".join(str(error).split())
