"""Connections to PostgreSQL, and what goes wrong on them as the package's errors, by code alone."""

from __future__ import annotations

from collections.abc import Generator, Iterator
from contextlib import contextmanager
from selectors import EVENT_READ, DefaultSelector
from time import monotonic
from typing import Any, Self, TypeVar

import psycopg
from psycopg import pq
from psycopg.conninfo import conninfo_to_dict, make_conninfo
from psycopg.rows import TupleRow

from ...errors import BY_CODE, AlkstoreError, Busy, TransactionAborted, Unavailable, driver_error
from ...target.postgres import invalid, unknown_parameter
from ..lost_connections import is_lost, sqlstate, unavailable

# serialization failure, deadlock, lock not available, statement cancelled or out of its time
_BUSY = {"40001", "40P01", "55P03", "57014"}
_SERVER_GONE = ("08", "57P")  # connection exceptions; shutdown, crash, still starting up
# out of disk, memory or connections; files that fail; read-only, as after a failover
_UNUSABLE = ("53", "58", "25006")
_ANSWER_WITHIN_S = 30.0  # longer than any call of a thread of ours should take
ALIVE_WITHIN_S = 1.0  # or a connection is taken for dead; to make another one costs little

# Used unless the URL, a service file or the environment sets them. A peer that has vanished is
# noticed after 20 s, while we wait for an answer (by keepalives) or send (by tcp_user_timeout).
_DEFAULTS = {
    "connect_timeout": 10,
    "keepalives_idle": 5,
    "keepalives_interval": 5,
    "keepalives_count": 3,
    "tcp_user_timeout": 20_000,
    "fallback_application_name": "alkstore",
}

T = TypeVar("T")


class Connection(psycopg.Connection[TupleRow]):
    """A connection that need not wait for ever for a peer which has vanished without a word."""

    answer_within_s: float | None = None  # of each wait for the server
    behind_a_pooler = False
    used_at = 0.0
    in_block = False  # of Store.transaction()
    committed = False  # the caller has executed COMMIT, and has not begun another transaction

    def __del__(self, *_: object) -> None:
        """No ResourceWarning: a pooled connection may stay open until the program ends."""

    def check_transaction(self) -> None:
        """Raise if the transaction of the block has been rolled back."""
        if self.pgconn.transaction_status != pq.TransactionStatus.IDLE:
            self.committed = False
        elif not self.committed:
            raise TransactionAborted(
                "the transaction was rolled back inside its block, by a ROLLBACK or a failed "
                "COMMIT: raise an exception to roll back, and run the whole transaction again"
            )

    # psycopg runs every operation through this undocumented method. It has no documented way to
    # limit the wait for an answer, and tcp_user_timeout does not cover a proxy that stops relaying.
    def wait(self, gen: Generator[Any, Any, T], *more: Any, **options: Any) -> T:
        if self.in_block:
            self.check_transaction()  # or the statement would commit by itself
        if self.answer_within_s is None:
            return super().wait(gen, *more, **options)
        return super().wait(_in_time(gen, self.answer_within_s), *more, **options)


class _Cursor(psycopg.Cursor[Any]):
    def execute(self, *values: Any, **options: Any) -> Self:
        super().execute(*values, **options)
        if self.statusmessage == "COMMIT" and isinstance(self.connection, Connection):
            self.connection.committed = True
        return self


@contextmanager
def guarded(connection: Connection) -> Iterator[None]:
    """Raise at the end of a transaction's block unless the transaction can commit.

    PostgreSQL answers the COMMIT of a failed transaction with a rollback and no error, and psycopg
    does not try to commit on a connection that it knows to be lost.
    """
    try:
        connection.in_block, connection.committed = True, False
        yield
        if connection.closed:
            raise Unavailable("the connection to PostgreSQL was lost before the commit")
        if connection.info.transaction_status == pq.TransactionStatus.INERROR:
            raise TransactionAborted(
                "the transaction was rolled back because a statement failed and the block caught "
                "the error: let the error propagate, or run that statement in a savepoint"
            )
        connection.check_transaction()
    finally:
        connection.in_block = False
        if connection.info.transaction_status == pq.TransactionStatus.IDLE:
            connection.close()  # psycopg may still count savepoints that have ended


def _in_time(gen: Generator[Any, Any, T], seconds: float) -> Generator[Any, Any, T]:
    """The same waiting, as long as it takes no longer; psycopg asks ten times a second."""
    give_up_at = monotonic() + seconds
    try:
        awaited = next(gen)
        while True:
            ready = yield awaited
            if not ready and monotonic() >= give_up_at:
                raise psycopg.OperationalError(f"no response within {seconds:g} s")
            awaited = gen.send(ready)
    except StopIteration as end:
        answer: T = end.value
        return answer


def check(connection: Connection, within_s: float) -> None:
    """Raise when the server does not answer."""
    before, connection.answer_within_s = connection.answer_within_s, within_s
    connection.execute("")
    connection.answer_within_s = before


def has_news(connection: Connection) -> bool:
    """Whether the server has said something unasked. Mostly it has hung up."""
    with DefaultSelector() as selector:
        selector.register(connection, EVENT_READ)
        return bool(selector.select(0))


def parameters(url: str) -> dict[str, Any]:
    try:
        found = conninfo_to_dict(url)
    except UnicodeError:
        raise invalid("it is not valid UTF-8; in a password, write % as %25") from None
    except psycopg.ProgrammingError as error:
        known = {option.keyword.decode() for option in pq.Conninfo.get_defaults()}
        # Up to what it quotes, which may be a password.
        reason = _one_line(error).partition('"')[0].rstrip(": ")
        raise invalid(unknown_parameter(url, known) or reason) from None
    configured = _configured(found.get("service"))
    defaults = {key: configured.get(key) or value for key, value in _DEFAULTS.items()}
    return {**defaults, **found, "client_encoding": "UTF8", "autocommit": True}


def _configured(service: str | int | None) -> dict[str, str]:
    """The parameters that libpq takes from a service file and the environment."""
    if service is None:
        options = pq.Conninfo.get_defaults()
    else:
        # libpq only reads a named service when it connects. The invalid sslmode makes it stop
        # after it has read the parameters, and before it uses the network.
        attempt = pq.PGconn.connect_start(make_conninfo(service=service, sslmode="-").encode())
        options = attempt.info
        attempt.finish()
    return {
        each.keyword.decode(): each.val.decode(errors="replace") for each in options if each.val
    }


def of_worker(parameters: dict[str, Any], worker_id: str) -> dict[str, Any]:
    """The same, for sessions that say whose they are."""
    name = f"{parameters['fallback_application_name']} {worker_id}".rstrip()
    return {**parameters, "fallback_application_name": name}


def connect(parameters: dict[str, Any]) -> Connection:
    """A connection for a caller, who may wait as long as he likes.

    What one server session prepared another does not know, or knows as another statement, and
    PgBouncer in transaction mode gives each transaction any of its sessions. A pooler shows by the
    process id: the one that it named when we connected is no server's.
    """
    connection = Connection.connect(**parameters, cursor_factory=_Cursor)
    try:
        connection.answer_within_s = _ANSWER_WITHIN_S
        if backend(connection) != connection.info.backend_pid:
            connection.behind_a_pooler = True
            connection.prepare_threshold = None
        connection.answer_within_s = None
    except BaseException:
        connection.close()
        raise
    return connection


def connect_thread(parameters: dict[str, Any]) -> Connection:
    """A connection for a thread of ours, which must not hang, not even for a lock on a row."""
    connection = connect(parameters)
    try:
        connection.answer_within_s = _ANSWER_WITHIN_S
        if not connection.behind_a_pooler:  # else the setting would be made for others
            # No other isolation will do to read streams.
            connection.execute(
                "SET lock_timeout = '200ms'; SET default_transaction_isolation = 'read committed'"
            )
    except BaseException:
        connection.close()
        raise
    return connection


def backend(connection: Connection) -> int:
    """The process that answers."""
    [(pid,)] = connection.execute("SELECT pg_catalog.pg_backend_pid()")
    return int(pid)


def shares_its_session(connection: Connection, for_other_thread: Connection) -> bool:
    """Whether a pooler gives the server's session to others between two statements.

    If it does, another connection gets it, or one of them changes its session, whether the pooler
    takes the last used one or each in turn: so one asks once and the other twice, a few times over.
    """
    ours, others = set(), set()
    for _ in range(5):
        ours.add(backend(connection))
        others |= {backend(for_other_thread), backend(for_other_thread)}
    return bool(ours & others) or len(ours) > 1 or len(others) > 1


@contextmanager
def connected(parameters: dict[str, Any]) -> Iterator[psycopg.Connection[TupleRow]]:
    """A connection for the block, with whatever fails in it told in one line."""
    try:
        with psycopg.connect(**parameters) as connection:
            yield connection
    except psycopg.Error as error:
        reason = _refusal(error) or _one_line(error)
        raise Unavailable(f"cannot use the PostgreSQL database: {reason}") from error


def prefix(schema: str) -> str:
    """What the name of a call begins with, in a statement that takes values."""
    return f"{quoted(schema)}.".replace("%", "%%")


def quoted(identifier: str) -> str:
    return '"' + identifier.replace('"', '""') + '"'


@contextmanager
def errors_by_code(tx: object = None) -> Iterator[None]:
    """For any driver: all of them have an error's code and text, if by different names.

    tx: the caller's connection, if the block uses one.
    """
    try:
        yield
    except AlkstoreError:
        raise
    except Exception as raised:
        cause = driver_error(raised) or raised
        code = sqlstate(cause)
        if code in BY_CODE:
            raise BY_CODE[code](_refusal(cause)) from cause
        if code in _BUSY:
            raise Busy(_one_line(cause)) from cause
        gone = isinstance(cause, psycopg.OperationalError) and not code
        if gone or code.startswith(_SERVER_GONE) or (tx is not None and is_lost(raised, tx)):
            message = f"PostgreSQL cannot be reached: {_one_line(cause)}"
            raise (Unavailable(message) if tx is None else unavailable(message, raised)) from cause
        if code.startswith(_UNUSABLE):
            raise Unavailable(f"PostgreSQL cannot be used: {_refusal(cause)}") from cause
        raise


def _refusal(error: Any) -> str:
    if hasattr(error, "diag"):  # psycopg's, old and new
        parts = (error.diag.message_primary, error.diag.message_hint)
    else:
        own = error if hasattr(error, "hint") else error.__cause__  # SQLAlchemy hides asyncpg's
        parts = (own.message, own.hint)
    return ". ".join(part for part in parts if part)


def _one_line(error: Exception) -> str:
    return " ".join(str(error).split())
