"""Finds and opens the database that the command line names."""

from __future__ import annotations

import argparse
import os
from contextlib import AbstractContextManager

from ..ops.connections import connect_views, open_existing_store
from ..ops.views import Views
from ..store import Store
from ..target import is_postgres
from .errors import UsageError
from .shared_arguments import DEFAULT_SCHEMA


def resolve_target(options: argparse.Namespace) -> str:
    """Return the database from the command line, or else from ALKSTORE_URL."""
    positional: str | None = getattr(options, "target", None)
    if positional is not None and options.url is not None:
        raise UsageError("the database is given twice: pass either TARGET or --url, not both")
    explicit = positional if options.url is None else options.url
    database: str | None = os.environ.get("ALKSTORE_URL") or None if explicit is None else explicit
    if database is None:
        raise UsageError("no database given: pass --url TARGET or set ALKSTORE_URL")
    if not is_postgres(database) and options.schema != DEFAULT_SCHEMA:
        raise UsageError(
            f"--schema {options.schema!r} applies only to PostgreSQL: omit it for SQLite"
        )
    return database


def open_store(options: argparse.Namespace) -> Store:
    """Open a store for a command that writes. It never creates a database file."""
    return open_existing_store(resolve_target(options), options.schema)


def open_views(options: argparse.Namespace) -> AbstractContextManager[Views]:
    """Open a read-only connection to the views."""
    return connect_views(resolve_target(options), options.schema)
