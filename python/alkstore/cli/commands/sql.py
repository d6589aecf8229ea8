"""The `sql` command, which prints an installer or a migration script."""

from __future__ import annotations

import argparse
from collections.abc import Iterable

from ...engines.installers import ENGINES, installer
from ...engines.migrations import migration_script
from ..errors import UsageError
from ..output_encoding import use_utf8
from ..shared_arguments import DEFAULT_SCHEMA, Subparsers, add_command


def register(commands: Subparsers) -> None:
    command = add_command(
        commands,
        "sql",
        _sql,
        "print the SQL that installs alkstore",
        [
            "alkstore sql postgres | psql",
            "alkstore sql sqlite | sqlite3 app.db",
            "alkstore sql postgres --migration > migrations/0002_alkstore.sql",
        ],
    )
    command.add_argument("engine", choices=ENGINES, help="the database engine")
    command.add_argument(
        "--migration",
        action="store_true",
        help="print a script for migration tools, without BEGIN, COMMIT or placeholders",
    )
    # Not stored as `schema`: before the command, --schema is also accepted without --migration.
    command.add_argument(
        "--schema",
        dest="migration_schema",
        metavar="SCHEMA",
        help="with --migration, the PostgreSQL schema to install into (default: alkstore)",
    )


def _sql(options: argparse.Namespace) -> Iterable[str]:
    use_utf8()
    schema = options.migration_schema
    if not options.migration:
        if schema is not None:
            raise UsageError(
                f"--schema {schema!r} needs --migration; "
                "for the plain installer, run SET alkstore.schema before it"
            )
        return [installer(options.engine).rstrip("\n")]
    if schema is None and options.schema != DEFAULT_SCHEMA:
        schema = options.schema
    try:
        return [migration_script(options.engine, schema=schema).rstrip("\n")]
    except ValueError as error:
        raise UsageError(str(error)) from None
