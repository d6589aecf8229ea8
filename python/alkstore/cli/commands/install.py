"""The `install` command, which installs, upgrades or repairs the schema."""

from __future__ import annotations

import argparse
from collections.abc import Iterable

from ...engines.inspection import lost_tables, missing_objects
from ...engines.installers import SCHEMA_VERSION
from ...errors import InvalidOption
from ...ops.formatting import printable
from ...store import run_installer
from ...target import is_postgres, path
from ..database import resolve_target
from ..shared_arguments import Subparsers, add_command, add_target


def register(commands: Subparsers) -> None:
    command = add_command(
        commands,
        "install",
        _install,
        "install alkstore into a database, upgrade it, or recreate missing objects",
        ["alkstore install app.db", "alkstore install postgresql://localhost/app --schema jobs"],
        details="It is safe to run this command again, and while workers are running.",
    )
    add_target(command)
    command.add_argument(
        "--accept-data-loss",
        action="store_true",
        help="recreate dropped tables that held jobs or other data, as empty tables",
    )


def _install(options: argparse.Namespace) -> Iterable[str]:
    database = resolve_target(options)
    location = f"schema {options.schema}" if is_postgres(database) else path(database)
    if location == ":memory:":
        raise InvalidOption(
            "an in-memory database would be lost when this command exits; pass a file path"
        )
    inspection = run_installer(database, options.schema, options.accept_data_loss)
    location = printable(location)
    if inspection.missing:
        recreated = missing_objects(inspection.missing)
        message = f"repaired alkstore {SCHEMA_VERSION} in {location}: recreated {recreated}"
    elif inspection.version is None:
        message = f"installed alkstore {SCHEMA_VERSION} into {location}"
    elif inspection.needs_install:
        earlier = printable(inspection.version)
        message = f"upgraded alkstore from {earlier} to {SCHEMA_VERSION} in {location}"
    else:
        message = f"alkstore {printable(inspection.version)} is already installed in {location}"
    if not inspection.lost:
        return [message]
    return [message, f"WARNING: the rows of these tables are lost: {lost_tables(inspection.lost)}"]
