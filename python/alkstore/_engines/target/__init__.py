"""Database targets: file paths, URLs and libpq connection strings.

No other package parses a target. Parsing never creates a file or opens a connection.
"""

import os
import re

from ...errors import InvalidOption
from . import postgres, sqlite
from .postgres import postgres_url as postgres_url
from .sqlite import MAX_BUSY_TIMEOUT_S as MAX_BUSY_TIMEOUT_S
from .sqlite import SqliteTarget, check_file_name

Target = str | os.PathLike[str]

_SQLITE_URL = re.compile(r"sqlite(\+\w+)?://")  # SQLAlchemy's URLs may name a driver


def is_postgres(target: Target) -> bool:
    """True for a PostgreSQL target, False for an SQLite one. Raises InvalidOption for neither."""
    text = _text(target)
    if postgres.is_url(text):
        return True
    if isinstance(target, str) and postgres.is_conninfo(text) and not os.path.isfile(text):
        return True
    if not _SQLITE_URL.match(text):
        check_file_name(text, is_path_object=not isinstance(target, str))
    return False


def url(target: Target) -> str:
    """The URL that libpq takes for a PostgreSQL target. Raises InvalidOption, Unavailable."""
    if isinstance(target, postgres.RenewableUrl):
        return target
    if not is_postgres(target):
        raise InvalidOption(
            "invalid_option: the database target names an SQLite file: use a postgresql:// URL"
        )
    return postgres.libpq_url(_text(target))


def with_database(target: Target, name: str) -> str:
    """The URL of another database on the same PostgreSQL server."""
    return postgres.with_database(url(target), name)


def display_name(target: Target) -> str:
    """Return the name of the database for display, without credentials or parameters."""
    if is_postgres(target):
        return postgres.display_name(url(target))
    return os.path.basename(path(target))


def path(target: Target) -> str:
    """The absolute path of an SQLite file, or :memory:."""
    return sqlite_target(target).path


def sqlite_target(target: Target) -> SqliteTarget:
    """Read a path literally, and an sqlite:// URL as SQLAlchemy does.

    Raises InvalidOption, Unavailable.
    """
    text = _text(target)
    if scheme := _SQLITE_URL.match(text):
        return sqlite.read_url(text[scheme.end() :])
    check_file_name(text, is_path_object=not isinstance(target, str))
    return SqliteTarget(sqlite.absolute(text))


def _text(target: object) -> str:
    """Convert a string, a path, or a URL object such as yarl's or pydantic's, to text."""
    if isinstance(target, bytes | os.PathLike):
        return os.fsdecode(target)
    text = str(target)
    if render := getattr(target, "render_as_string", None):  # SQLAlchemy's str() hides the password
        return re.sub("^postgresql:", "postgresql+psycopg:", render(hide_password=False))
    if isinstance(target, str) or postgres.is_url(text):
        return text
    raise TypeError(f"the database target must be a str or a path, not {type(target).__name__}")
