"""Database targets: file paths and URLs. No other module takes a database URL apart."""

from __future__ import annotations

import os
import re
from collections.abc import Mapping
from typing import NamedTuple
from urllib.parse import parse_qsl, quote, unquote, urlencode

from .errors import InvalidOption, Unavailable

Target = str | os.PathLike[str]

MEMORY = ":memory:"
MAX_BUSY_TIMEOUT_S = 2_000_000

# Other URLs, and libpq's `host=localhost dbname=app`: taken for paths they would make such files.
_NO_PATH = re.compile(
    r".*://|(file|sqlite|postgres|postgresql):|(host|hostaddr|port|dbname|user|service) *=",
    re.DOTALL | re.IGNORECASE,
)
_DRIVER = re.compile(r"^(sqlite|postgres|postgresql)\+\w+(?=://)")  # as in SQLAlchemy's URLs
# As libpq reads it. urlsplit refuses some lists of hosts, and ends a password at a ? or #.
_POSTGRES_URL = re.compile(
    r"(?P<login>\w+://(?:[^/@]*@)?)(?P<hosts>[^/?]*)(?P<database>[^?]*)\??(?P<query>.*)", re.DOTALL
)
_FILE_URI = re.compile(r"file:(?://(?:localhost)?(?=/)|(?!//))(?P<path>[^?#]*)")

# These configure SQLAlchemy's own connection objects, and say nothing about the database.
_DRIVER_PARAMETERS = {"cached_statements", "check_same_thread", "detect_types", "isolation_level"}
_URI_DEFAULTS = {("mode", "rwc"), ("cache", "private")}
_BOOLEANS = {
    **dict.fromkeys(("true", "yes", "on", "y", "t", "1"), True),
    **dict.fromkeys(("false", "no", "off", "n", "f", "0"), False),
}


class SqliteTarget(NamedTuple):
    path: str  # absolute, or :memory:
    busy_timeout_s: float | None = None  # the URL's `timeout`


def is_postgres(target: Target) -> bool:
    return url(target).startswith(("postgresql://", "postgres://"))


def url(target: Target) -> str:
    """The target without the driver that SQLAlchemy's URLs name."""
    return _DRIVER.sub(r"\1", str(target))


def display_name(target: Target) -> str:
    """Which database the target names, without credentials or parameters."""
    if not is_postgres(target):
        return os.path.basename(path(target))
    return re.sub(r"^\w+://([^/]*@)?", "", url(target)).partition("?")[0]


def check_credentials(target: Target) -> None:
    """Refuse a PostgreSQL URL in which libpq would take part of the password for a host.

    Connection errors name the host, port and database, and so would show the password.
    """
    parts = _postgres_parts(target)
    if "@" in parts["hosts"] + parts["database"]:
        raise Unavailable("invalid PostgreSQL URL: in a password, write @ as %40 and / as %2F")


def with_database(target: Target, name: str) -> str:
    """The URL of another database on the same PostgreSQL server."""
    parts = _postgres_parts(target)
    query = "&".join(each for each in parts["query"].split("&") if not each.startswith("dbname="))
    return f"{parts['login']}{parts['hosts']}/{quote(name, safe='')}?{query}".removesuffix("?")


def postgres_url(parameters: Mapping[str, object]) -> str:
    """The URL for libpq connection parameters."""
    others = {key: value for key, value in parameters.items() if key != "dbname"}
    query = urlencode(others, quote_via=quote)  # libpq does not read + as a space
    return with_database(f"postgresql://?{query}", str(parameters.get("dbname", "")))


def _postgres_parts(target: Target) -> re.Match[str]:
    parts = _POSTGRES_URL.fullmatch(url(target))
    if parts is None:
        raise InvalidOption("invalid_option: the target must be postgresql://URL")
    return parts


def path(target: Target) -> str:
    """The absolute path of an SQLite file, or :memory:."""
    return sqlite_target(target).path


def sqlite_target(target: Target) -> SqliteTarget:
    """Read a path literally, and an sqlite:// URL as SQLAlchemy does.

    Raises InvalidOption, Unavailable.
    """
    text = url(os.fsdecode(target))
    if not text.startswith("sqlite://"):
        return SqliteTarget(_absolute(text))
    literal = text.removeprefix("sqlite://").removeprefix("/")
    name, _, query = literal.partition("?")
    name = unquote(name) or MEMORY
    parameters = parse_qsl(query, keep_blank_values=True)
    options = dict(parameters)
    is_uri = _boolean("uri", options.get("uri", "false")) and name.startswith("file:")
    if is_uri and (uri := _FILE_URI.fullmatch(name)):
        name = unquote(uri["path"])
    found = _absolute(name)
    _check_literal_file(literal, found)
    for key, value in parameters:
        is_default = is_uri and (key, value) in _URI_DEFAULTS
        if key not in {"uri", "timeout", *_DRIVER_PARAMETERS} and not is_default:
            raise InvalidOption(
                f"invalid_option: the SQLite URL parameter {key!r} is not supported: "
                "remove it, or pass the path of the file instead of a URL"
            )
    return SqliteTarget(found, _timeout_s(options["timeout"]) if "timeout" in options else None)


def _absolute(name: str) -> str:
    if not name or "\0" in name or _NO_PATH.match(name):  # not shown: it may hold a password
        expected = "a file path, sqlite:///PATH or postgresql://URL"
        raise InvalidOption(f"invalid_option: the target must be {expected}")
    # Absolute, so that it is the same file after a chdir and a fork.
    try:
        return name if name == MEMORY else os.path.abspath(name)
    except OSError as error:
        reason = f"the current folder: {error.strerror}"
        raise Unavailable(f"cannot open {name} as an SQLite database: {reason}") from error


def _check_literal_file(literal: str, found: str) -> None:
    """Packages before 0.5.0 used the rest of the URL as the file name, and may have left jobs."""
    if literal == MEMORY or not os.path.isfile(literal):
        return
    if os.path.exists(found) and os.path.samefile(literal, found):
        return
    raise InvalidOption(
        f"invalid_option: the URL names {found!r}, but the file {os.path.abspath(literal)!r} "
        "exists and may hold jobs, because alkstore before 0.5.0 opened it for this URL. "
        "To use that file or finish its jobs, pass its path instead of the URL. "
        "To use the URL, stop its processes and move that file away, with its -wal and -shm files"
    )


def _boolean(key: str, value: str) -> bool:
    if (meaning := _BOOLEANS.get(value.strip().lower())) is None:
        raise InvalidOption(
            f"invalid_option: the SQLite URL parameter {key} must be true or false, not {value!r}"
        )
    return meaning


def _timeout_s(value: str) -> float:
    try:
        if 0 <= float(value) <= MAX_BUSY_TIMEOUT_S:
            return float(value)
    except ValueError:
        pass
    raise InvalidOption(
        "invalid_option: the SQLite URL parameter timeout must be "
        f"from 0 to {MAX_BUSY_TIMEOUT_S} seconds, not {value!r}"
    )
