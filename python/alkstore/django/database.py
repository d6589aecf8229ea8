"""The store that runs on Django's database connection, and the installation of its schema."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from functools import cached_property
from typing import Any, TypeVar

from django.conf import settings
from django.core.exceptions import ImproperlyConfigured
from django.db import DEFAULT_DB_ALIAS, close_old_connections, connection, connections, transaction

from ..calls import Call, Calls, Operation
from ..engines.adapters import POSTGRES, SQLITE, execute_on
from ..engines.installers import installer
from ..engines.interface import Engine
from ..engines.migrations import split_sqlite
from ..engines.sqlite import errors as sqlite_errors
from ..engines.sqlite import installation as sqlite_installation
from ..engines.sqlite.engine import SqliteEngine
from ..engines.sqlite.inspection import inspect, installer_preamble
from ..store import Store, open, postgres_engine
from ..target import postgres_url

T = TypeVar("T")


class DjangoStore(Store):
    """A `Store` for `DATABASES["default"]`. Use the instance `alkstore.django.store`.

    Calls run on Django's connection, inside its current transaction. Long-running operations,
    such as a worker, a lock or `listen`, open their own connections when they need them.
    Calls raise `ImproperlyConfigured` if the database is neither PostgreSQL nor SQLite.
    """

    def __init__(self) -> None:
        self._engines = {}
        self._closed = False

    def _connect(self) -> Engine:
        return open(target())._engine

    @cached_property
    def _calls(self) -> Calls:  # type: ignore[override]
        # Computed on first use, because the store may be created before the settings are loaded.
        return (postgres_engine() if _dialect() == POSTGRES else SqliteEngine).calls

    def _execute(self, describe: Callable[[], Operation[Any]]) -> Any:
        return describe()(self._execute_call)

    def _execute_call(self, call: Call[T]) -> T:
        tx = call.tx or connection
        with _errors_by_code(tx):
            return call.read(execute_on(tx, call, _dialect()))


def alias() -> str:
    """Return the key in `DATABASES` of the database that holds alkstore."""
    name: str = getattr(settings, "ALKSTORE_DATABASE", DEFAULT_DB_ALIAS)
    if name not in list(connections):
        raise ImproperlyConfigured(
            f"ALKSTORE_DATABASE is {name!r}, which is not in DATABASES: "
            f"use one of {', '.join(map(repr, connections))}"
        )
    return name


@contextmanager
def fresh_connections() -> Iterator[None]:
    """Give a task working connections, and clean up after it."""
    close_old_connections()
    try:
        yield
    finally:
        close_old_connections()


def install() -> None:
    """Install the schema, upgrade an older one, or recreate missing objects."""
    if _dialect() == POSTGRES:
        with connection.cursor() as cursor:
            cursor.execute(installer("postgres"))
        return
    connection.ensure_connection()
    if connection.connection.in_transaction:
        _install_in_transaction()
    else:
        sqlite_installation.install(connection.connection)


def _install_in_transaction() -> None:
    """Run the SQLite installer statement by statement: a script would commit the transaction."""
    state = inspect(connection.connection)
    if not state.needs_install:
        return
    script = installer_preamble(connection.connection, state, accept_data_loss=False)
    script += installer("sqlite", transaction=False)
    with transaction.atomic():
        for statement in split_sqlite(script):
            connection.connection.execute(statement).fetchall()


def target() -> str:
    """Return the `alkstore.open` target for Django's database, or its test database in tests."""
    if _dialect() == SQLITE:
        return str(connection.settings_dict["NAME"])
    from psycopg.pq import Conninfo

    known = {option.keyword.decode() for option in Conninfo.get_defaults()}
    params = connection.get_connection_params()
    given = {key: value for key, value in params.items() if key in known and value is not None}
    if role := connection.settings_dict["OPTIONS"].get("assume_role"):
        escaped = role.replace("\\", "\\\\").replace(" ", "\\ ")
        options = given.get("options", os.environ.get("PGOPTIONS", ""))
        given["options"] = f"{options} -c role={escaped}"
    return postgres_url(given)


def _dialect() -> str:
    if connection.vendor not in (POSTGRES, SQLITE):
        raise ImproperlyConfigured(
            f"alkstore requires PostgreSQL or SQLite, "
            f"but DATABASES['default'] is {connection.vendor}"
        )
    return connection.vendor


def _errors_by_code(tx: object) -> AbstractContextManager[None]:
    if _dialect() == SQLITE:
        return sqlite_errors.errors_by_code(tx)
    from ..engines.postgres import errors as postgres_errors

    return postgres_errors.errors_by_code(tx)
