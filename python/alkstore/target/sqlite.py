"""SQLite file paths, and sqlite:// URLs as SQLAlchemy reads them."""

from __future__ import annotations

import os
import re
import unicodedata
from typing import NamedTuple
from urllib.parse import parse_qsl, unquote

from ..errors import InvalidOption, Unavailable

MEMORY = ":memory:"
# SQLite takes the timeout in milliseconds, as a signed 32-bit integer.
MAX_BUSY_TIMEOUT_S = 2_000_000

_FILE_URI = re.compile(r"file:(?://(?:localhost)?(?=/)|(?!//))(?P<path>[^?#]*)")

# These configure SQLAlchemy's own connection objects, and say nothing about the database.
_DRIVER_PARAMETERS = {"cached_statements", "check_same_thread", "detect_types", "isolation_level"}
_URI_DEFAULTS = {("mode", "rwc"), ("cache", "private")}
_BOOLEANS = dict.fromkeys(("true", "yes", "on", "y", "t", "1"), True)
_BOOLEANS |= dict.fromkeys(("false", "no", "off", "n", "f", "0"), False)

_VALID_FORMS = "use a file path, sqlite:///PATH or postgresql://USER@HOST/DATABASE"
_QUOTES = "\"'`\u2018\u2019\u201c\u201d"
_CHARACTER_NAMES = {
    "\r": "a carriage return (from a file with Windows line endings?)",
    "\n": "a newline",
    "\t": "a tab",
    " ": "a space",
    "\ufeff": "a byte order mark",
}
_SUPPORTED_SCHEMES = ("postgresql", "postgres", "postgis", "sqlite")

# A scheme has at least two characters: C:/app.db is a path.
_SCHEME = re.compile(
    r"[a-z][\w+.-]+(?=:[/\\])|(file|jdbc|mysql|pgsql|postg\w+|sqlite3?)(\+\w+)?(?=:|;?//)",
    re.IGNORECASE,
)
_ASSIGNMENT = re.compile(r"(export +)?(?P<name>[A-Z][A-Z0-9_]+|\w+(?= *= *\W?[\w+]+://)) *=")
_PARAMETERS = re.compile(
    r"(host|hostaddr|port|dbname|user|service|server|data source) *=|.*\b(password|pwd) *=",
    re.DOTALL | re.IGNORECASE,
)
_SERVER_ADDRESS = re.compile(r".*://|.*:.*@|[\w.-]+:\d{4,5}(/|\Z)", re.DOTALL)
_VARIABLE = re.compile(
    r"""
      \$\{\w*\}? | \$\(\w*\)? | \{\{\s*[\w.]*\s*\}*
    | \$[A-Z_][A-Z0-9_]+ | (?<!\w)\$[A-Za-z_]\w*
    | %(?![0-9A-Fa-f]{2}\w*%[0-9A-Fa-f]{2})[A-Za-z_]\w*%  # but not percent-encoding, as in %C3%A9
    """,
    re.VERBOSE,
)
# Refused even in a pathlib.Path, which turns postgresql://host into postgresql:/host.
_NEVER_A_PATH = re.compile(
    r"(file|sqlite|postgres|postgresql):|(host|hostaddr|port|dbname|user|service) *=", re.IGNORECASE
)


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
        if os.name == "nt" and re.match("/[A-Za-z]:", name):  # file:///C:/app.db
            name = name[1:]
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


# Recognizes targets that are not meant as file names, so that SQLite does not create them.
#
# The messages never repeat the target, because it may contain a password.


def check_file_name(name: str, *, is_path_object: bool = False) -> None:
    """Raise InvalidOption if the name is a mistake. The name of an existing file never is."""
    if not name:
        raise _invalid_target(f"is empty: {_VALID_FORMS}")
    if "\0" in name:
        raise _invalid_target("contains a NUL character: remove it")
    if name == ":memory:" or os.path.isfile(name):
        return
    directory, base = os.path.split(name)
    in_directory = os.path.isdir(directory or os.curdir)
    if is_path_object and (os.path.isdir(directory) or not _NEVER_A_PATH.match(name)):
        problem = None if in_directory else _other_syntax(name)
    elif directory and in_directory:  # the directory exists, whatever its name looks like
        problem = _stray_character(name[len(directory) :]) or _unexpanded_variable(base)
    else:
        problem = (
            _stray_character(name.rstrip("/")) or _other_syntax(name) or _unexpanded_variable(name)
        )
    if problem:
        raise _invalid_target(problem)


def check_encoded_name(encoded: str, decoded: str) -> None:
    """Check the file name in a URL, also before decoding, which would hide a variable like %DB%."""
    check_file_name(decoded)
    if not os.path.isfile(decoded) and (problem := _unexpanded_variable(os.path.basename(encoded))):
        raise _invalid_target(problem)


def _stray_character(name: str) -> str | None:
    for verb, character in (("starts", name[:1]), ("ends", name[-1:])):
        if character.isspace() or character == "\ufeff":
            return f"{verb} with {_describe(character)}: remove it"
        if character and character in _QUOTES:
            return f"{verb} with a quotation mark ({character}): remove the quotes from the value"
    for character in name:
        if unicodedata.category(character) == "Cc":
            return f"contains {_describe(character)}: remove it"
    return None


def _describe(character: str) -> str:
    return _CHARACTER_NAMES.get(character, f"the character U+{ord(character):04X}")


def _other_syntax(name: str) -> str | None:
    """Describe the problem if the name looks like a URL, an assignment or a connection string."""
    if assignment := _ASSIGNMENT.match(name):
        return f"starts with '{assignment['name']}=': pass only the value of the variable"
    if scheme := _SCHEME.match(name):
        return _wrong_scheme(scheme[0])
    if name.startswith(":memory"):
        return "starts with ':memory': for an in-memory database, write exactly :memory:"
    if _PARAMETERS.match(name):
        return (
            "looks like a connection string, but not a libpq one: pass a string of lowercase "
            "keywords separated by spaces, such as 'host=localhost dbname=app'"
        )
    if _SERVER_ADDRESS.match(name):
        return _unexpanded_variable(name.partition(":")[0]) or f"is not a valid URL: {_VALID_FORMS}"
    return None


def _wrong_scheme(scheme: str) -> str:
    base = scheme.partition("+")[0].lower()
    if base == "jdbc":
        return "is a JDBC URL: remove 'jdbc:' and any JDBC-only parameters"
    if base in _SUPPORTED_SCHEMES:
        start = "sqlite:///" if base == "sqlite" else f"{base}://"
        return f"is a malformed URL: it must start with exactly {start}"
    return f"has the unsupported scheme {scheme!r}: {_VALID_FORMS}"


def _unexpanded_variable(name: str) -> str | None:
    if variable := _VARIABLE.search(name):
        return f"contains the unexpanded variable {variable[0]}: pass its value instead"
    return None


def _invalid_target(problem: str) -> InvalidOption:
    return InvalidOption(f"invalid_option: the database target {problem}")
