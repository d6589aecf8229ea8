"""The PostgreSQL of a store: a pool of connections in autocommit, and sessions beside it."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import AbstractContextManager, ExitStack, closing, contextmanager
from functools import partial
from typing import TypeVar
from weakref import WeakSet

import psycopg
from psycopg.rows import TupleRow

from ...calls import Call, postgres
from ...errors import NotInstalled, StoreClosed, Unavailable
from ..adapters import POSTGRES, ask, execute_on_async, postgres_rows
from ..engine import Engine, Session, check_version
from ..inspection import Inspection, install_command
from ..installers import SCHEMA_VERSION, installed, installer, numbers
from ..log_throttle import LogThrottle
from . import connections as pg
from .notifier import PostgresNotifier
from .pool import Pool

_TRUSTED_FOR_S = 1.0  # a connection for threads of ours, which try again

T = TypeVar("T")


class _Postgres(Session):
    """What an engine and its sessions have in common."""

    calls = postgres
    _schema: str  # quoted
    _pool: Pool

    def execute(self, call: Call[T]) -> T:
        call = self._addressed(call)
        with pg.errors_by_code(call.tx):
            if call.tx is None:
                with self._pool.connection() as connection:
                    rows = postgres_rows(connection, call)
            else:
                rows = ask(call.tx, call, POSTGRES)
        return call.read(rows)

    def _addressed(self, call: Call[T]) -> Call[T]:
        if self._schema == '"alkstore"':
            return call
        return call._replace(sql=call.sql.replace("alkstore.", f"{self._schema}."))


class PostgresEngine(_Postgres, Engine):
    def __init__(self, url: str, schema: str, pool_size: int) -> None:
        self._schema = pg.quoted(schema)
        parameters = pg.parameters(url)
        found = self.inspect(url, schema)
        if found.missing:
            raise found.error(schema)
        self._parameters = parameters
        self._sessions: WeakSet[PostgresSession] = WeakSet()  # which end with the store
        self._pool = Pool(partial(pg.connect, parameters), pool_size)
        self.log_throttled = LogThrottle()
        self.notifier = PostgresNotifier(self._connect, pg.prefix(schema), self.log_throttled)

    @staticmethod
    def inspect(url: str, schema: str) -> Inspection:
        """The state of a schema of a version that this package works with.

        Raises NotInstalled, VersionMismatch, Unavailable.
        """
        with pg.connected(pg.parameters(url)) as connection:
            found, stranger = _inspect(connection, schema)
            if found.version is None:
                raise NotInstalled(
                    f"alkstore is not installed in schema {schema}; "
                    f"run: {install_command(schema)} URL"
                )
            if ("function", "version") not in found.missing:
                # An error for who was granted nothing at all.
                connection.execute("SELECT %s::regprocedure", (f"{pg.quoted(schema)}.version()",))
            # Who was granted its calls, and is no superuser, may use a stranger's, if each runs
            # with the rights of the one who owns them all.
            if stranger is not None and not _runs_as_its_owner(connection, schema):
                raise Unavailable(
                    f"alkstore in schema {schema} belongs to {stranger}, so its functions could "
                    f"run that role's code with the privileges of {connection.info.user}: "
                    "connect as the owner, or as a non-superuser role that the owner has granted "
                    "access to"
                )
        if found.lost and not found.missing:  # in an earlier version
            raise found.error(schema)
        check_version(found.version)
        return found

    @staticmethod
    def install(url: str, schema: str, accept_data_loss: bool) -> Inspection:
        """Install, upgrade or repair, and return what was there before."""
        with pg.connected(pg.parameters(url)) as connection, connection.transaction():
            connection.execute("SET TRANSACTION ISOLATION LEVEL READ COMMITTED")
            found, stranger = _inspect(connection, schema)
            if found.lost and not accept_data_loss and stranger is None:
                raise found.error(schema)
            connection.execute(
                "SELECT set_config('alkstore.schema', %s, true), "
                "set_config('alkstore.accept_data_loss', %s, true)",
                (schema, "on" if accept_data_loss else "off"),
            )
            connection.execute(installer("postgres").encode())
            rows = connection.execute("SELECT current_setting('alkstore.installed')::boolean")
            # Another installer may have been first.
            return _inspect(connection, schema)[0] if rows.fetchall() == [(True,)] else found

    def close(self) -> None:
        self._pool.close()
        for session in list(self._sessions):
            session.close()
        self.notifier.close()

    async def execute_async(self, call: Call[T]) -> T:
        call = self._addressed(call)
        with pg.errors_by_code(call.tx):
            rows = await execute_on_async(call.tx, call, POSTGRES)
        return call.read(rows)

    @contextmanager
    def transaction(self) -> Iterator[psycopg.Connection[TupleRow]]:
        with ExitStack() as stack:
            with pg.errors_by_code():
                connection = stack.enter_context(self._pool.connection())
                stack.enter_context(connection.transaction())
            try:
                with pg.guarded(connection):
                    yield connection
            except psycopg.Rollback as error:
                stack.__exit__(type(error), error, error.__traceback__)
                raise  # psycopg suppresses it, and the block would seem to have committed
            with pg.errors_by_code():
                stack.close()  # the commit

    @contextmanager
    def session(self, worker_id: str = "") -> Iterator[PostgresSession]:
        """The calls on a connection beside the pool, for threads of our own."""
        connect = partial(pg.connect_thread, pg.of_worker(self._parameters, worker_id))
        pool = Pool(connect, 2, _TRUSTED_FOR_S)  # one is made while the other is in use
        with closing(PostgresSession(pool, self._schema)) as session:
            self._sessions.add(session)
            if self._pool.closed:  # else close() sees the session
                raise StoreClosed("the store is closed")
            yield session

    def claiming_session(self, worker_id: str) -> AbstractContextManager[PostgresSession]:
        """What consumers claim by: they leave the pool to the work, and outlive what hangs."""
        return self.session(worker_id)

    def _connect(self) -> pg.Connection:
        if self._pool.closed:
            raise StoreClosed("the store is closed")
        return pg.connect_thread(self._parameters)


class PostgresSession(_Postgres):
    """Connections of its own, which are made when needed, and anew when lost: mostly one."""

    def __init__(self, pool: Pool, schema: str) -> None:
        self._pool = pool
        self._schema = schema

    def close(self) -> None:
        self._pool.close()


def _inspect(
    connection: psycopg.Connection[TupleRow], schema: str
) -> tuple[Inspection, str | None]:
    """What the schema has, and a stranger who owns any of it.

    Only the catalog is read: the functions could be anybody's.
    """
    sql = f"SELECT f.version, f.stranger, f.missing, f.lost FROM ({installed()}) f"
    [(version, stranger, missing, lost)] = connection.execute(sql.encode(), (schema,))
    if version is None or numbers(version) > numbers(SCHEMA_VERSION):
        return Inspection(version), stranger
    missing = missing if version == SCHEMA_VERSION else None
    pairs = (tuple((first, second) for first, second in rows or ()) for rows in (missing, lost))
    return Inspection(version, *pairs), stranger


def _runs_as_its_owner(connection: psycopg.Connection[TupleRow], schema: str) -> bool:
    sql = """
        SELECT NOT r.rolsuper AND (
          SELECT count(DISTINCT p.proowner) = 1
            AND bool_and(p.prosecdef OR p.proname ~ '^(_|grant_|revoke_all$)')
          FROM pg_catalog.pg_proc p JOIN pg_catalog.pg_namespace n ON n.oid = p.pronamespace
          WHERE n.nspname = %s)
        FROM pg_catalog.pg_roles r WHERE r.rolname = current_user"""
    [(answer,)] = connection.execute(sql, (schema,))
    return bool(answer)
