"""SQLite file paths, and sqlite:// URLs as SQLAlchemy reads them."""

from __future__ import annotations

import os
import re
from typing import NamedTuple
from urllib.parse import parse_qsl, unquote

from ..errors import InvalidOption, Unavailable
from .file_name_checks import check_encoded_name

MEMORY = ":memory:"
# SQLite takes the timeout in milliseconds, as a signed 32-bit integer.
MAX_BUSY_TIMEOUT_S = 2_000_000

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


def read_url(rest: str) -> SqliteTarget:
    """Read what follows sqlite:// in a URL. Raises InvalidOption, Unavailable."""
    literal = rest.removeprefix("/")
    encoded, _, query = literal.partition("?")
    name = unquote(encoded) or MEMORY
    parameters = parse_qsl(query, keep_blank_values=True)
    options = dict(parameters)
    is_uri = _boolean("uri", options.get("uri", "false")) and name.startswith("file:")
    if is_uri and (uri := _FILE_URI.fullmatch(name)):
        name = unquote(uri["path"])
    check_encoded_name(encoded, name)
    path = absolute(name)
    _check_literal_file(literal, path)
    for key, value in parameters:
        is_default = is_uri and (key, value) in _URI_DEFAULTS
        if key not in {"uri", "timeout", *_DRIVER_PARAMETERS} and not is_default:
            raise InvalidOption(
                f"invalid_option: the SQLite URL parameter {key!r} is not supported: "
                "remove it, or pass the path of the file instead of a URL"
            )
    return SqliteTarget(path, _timeout_s(options["timeout"]) if "timeout" in options else None)


def absolute(name: str) -> str:
    """The absolute path for a file name, with a leading ~ expanded. Raises Unavailable."""
    # Without a separator, ~app.db is a file name and not the home directory of a user.
    if (name == "~" or os.path.dirname(name)) and not os.path.isfile(name):
        name = os.path.expanduser(name)
    # Absolute, so that it is the same file after a chdir and a fork.
    try:
        return name if name == MEMORY else os.path.abspath(name)
    except OSError as error:
        reason = f"cannot access the current directory: {error.strerror}"
        raise Unavailable(f"cannot open {name} as an SQLite database: {reason}") from error


def _check_literal_file(literal: str, path: str) -> None:
    """Refuse the URL if a different file is named by its undecoded text.

    Versions before 0.5.0 used that text as the file name, so the file may still hold jobs.
    """
    if literal == MEMORY or not os.path.isfile(literal):
        return
    if os.path.exists(path) and os.path.samefile(literal, path):
        return
    raise InvalidOption(
        f"invalid_option: the URL names {path!r}, but the file {os.path.abspath(literal)!r} "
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
