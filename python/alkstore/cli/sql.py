"""The command sql, which prints an installer."""

from __future__ import annotations

import argparse
from collections.abc import Iterable

from ..engines.installers import ENGINES, installer
from .common import Commands, add_command
from .output import use_utf8


def add(commands: Commands) -> None:
    command = add_command(
        commands,
        "sql",
        _sql,
        "print the SQL that installs alkstore",
        ["alkstore sql postgres | psql", "alkstore sql sqlite | sqlite3 app.db"],
    )
    command.add_argument("engine", choices=ENGINES)


def _sql(options: argparse.Namespace) -> Iterable[str]:
    use_utf8()
    return [installer(options.engine).rstrip("\n")]
