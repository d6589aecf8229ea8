"""Read-only connections to the views. They never install or change anything."""

from __future__ import annotations

import os
import re
import sqlite3
from collections.abc import Generator, Iterator, Sequence
from contextlib import closing, contextmanager
from typing import Any

from ..engines.engine import check_version
from ..engines.inspection import Inspection, install_command
from ..engines.sqlite.connections import connected, errors_by_code
from ..engines.sqlite.objects import inspect
from ..errors import NotInstalled
from ..store import Store, _checked, _postgres, open
from ..target import Target, is_postgres, path, url
from .views import CUT, DIFFERS, Row, Views

_PATIENCE = "5s"  # for who has locked a table of PostgreSQL, as for who writes to SQLite
_LINE = 200  # characters of an error by which it is told from others


@contextmanager
def reading(target: Target, schema: str) -> Iterator[Views]:
    """Open the views of an existing database in which alkstore is installed.

    Raises NotInstalled, MissingObjects, VersionMismatch, Unavailable or Busy.
    """
    if is_postgres(target):
        found = _postgres().inspect(url(target), _checked(schema))
        _check_readable(found, schema, ["trigger", "index"])
        views: Views = _PostgresViews(url(target), schema)
    else:
        views = _SqliteViews(path(target))
    with closing(views.connection):
        yield views


def installed(target: Target, schema: str) -> Store:
    """Open a store in an existing installation, so that a mistyped path creates no file."""
    if not is_postgres(target):
        _existing(path(target)).close()
    return open(target, schema=schema)


def _existing(path: str) -> sqlite3.Connection:
    if not os.path.exists(path):
        raise NotInstalled(
            f"database file {path} does not exist: check the path, or run `alkstore install`"
        )
    with connected(path, busy_timeout_s=5.0, create=False) as connection:
        connection.execute("PRAGMA query_only = ON")
        found = inspect(connection)
        _check_readable(found, "alkstore", ["trigger"])  # views name indexes in INDEXED BY
        if found.version is None:
            raise NotInstalled(f"alkstore is not installed in {path}: run `alkstore install`")
        check_version(found.version)
        return connection


def _check_readable(found: Inspection, schema: str, unneeded: Sequence[str]) -> None:
    """Raise MissingObjects, unless only objects of kinds that no view needs are missing."""
    if found.lost or any(kind not in unneeded for kind, _ in found.missing):
        raise found.error(schema)


def _alike(error: bytes | None) -> str | None:
    if error is None:
        return None
    line = error.partition(b"\n")[0].decode("utf-8", "backslashreplace")
    return re.sub(DIFFERS, "...", line[:_LINE])


class _SqliteViews(Views):
    clock = "SELECT now FROM __alkstore_clock"
    version = "SELECT version FROM alkstore.version"
    instant = "{}"
    moment = "%s"
    position = "instr"
    alike = "alike(CAST(last_error AS blob))"  # text would have to be UTF-8
    payload = "NULL"
    skipped = "payload"

    def __init__(self, path: str) -> None:
        self.connection = _existing(path)
        self.connection.create_function("alike", 1, _alike, deterministic=True)

    def rows(self, sql: str, values: Sequence[Any]) -> Iterator[tuple[Any, ...]]:
        sql = sql.replace("alkstore.", "alkstore_").replace("%s", "?")
        with errors_by_code():
            yield from self.connection.execute(sql, values)

    @contextmanager
    def snapshot(self) -> Iterator[None]:
        if self.connection.in_transaction:
            yield
            return
        with errors_by_code():
            self.connection.execute("BEGIN")
            try:
                yield
            finally:
                if self.connection.in_transaction:  # no error has ended it
                    self.connection.execute("COMMIT")

    def _jobs(
        self, which: str, order: str, whole: bool, values: Sequence[str], limit: int | None
    ) -> Generator[Row, None, None]:
        # One by one: a sort would first read the payloads of all, long ones elsewhere in the file.
        # In the snapshot of the statement that is being read.
        text = "payload" if whole else f"substr(payload, 1, {CUT})"
        sql = f"SELECT {text} FROM alkstore.jobs WHERE queue = %s AND job_id = %s"
        for job in super()._jobs(which, order, whole, values, limit):
            [(job["payload"],)] = self.rows(sql, (job["queue"], job["job_id"]))
            yield job


class _PostgresViews(Views):
    clock = "SELECT alkstore._now() AS now"
    version = "SELECT alkstore.version()"
    instant = "extract(epoch FROM {})::bigint"
    moment = "to_timestamp(%s)"
    position = "strpos"
    alike = f"""regexp_replace(
        left(split_part(last_error, chr(10), 1), {_LINE}), '{DIFFERS}', '...', 'g')"""
    payload = "payload::text"
    _together = False

    def __init__(self, url: str, schema: str) -> None:
        import psycopg

        from ..engines.postgres import connections as pg

        self._errors_by_code = pg.errors_by_code
        self._prefix = pg.prefix(schema)
        self.install = install_command(schema)
        with pg.errors_by_code():
            # Behind a pooler, what one server session has prepared another does not know.
            self.connection = psycopg.connect(**pg.parameters(url), prepare_threshold=None)
        # Said by each transaction: a setting of the session a pooler would hand to others.
        self.connection.read_only = True
        self.connection.isolation_level = psycopg.IsolationLevel.REPEATABLE_READ

    def rows(self, sql: str, values: Sequence[Any]) -> Iterator[tuple[Any, ...]]:
        sql = sql.replace("alkstore.", self._prefix)
        with self.snapshot(), self._errors_by_code(), self.connection.cursor() as cursor:
            yield from cursor.stream(sql.encode(), values)

    @contextmanager
    def snapshot(self) -> Iterator[None]:
        if self._together:
            yield
            return
        with self._errors_by_code(), self.connection.transaction():
            self.connection.execute(f"SET LOCAL lock_timeout = '{_PATIENCE}'")
            self._together = True
            try:
                yield
            finally:
                self._together = False
