"""PostgreSQL URLs and libpq connection strings. No message here shows any part of a password."""

import os
import re
from collections.abc import Callable, Collection, Mapping
from urllib.parse import parse_qs, quote, unquote, unquote_to_bytes, urlencode

from ...errors import Unavailable

_SCHEME = re.compile(r"[\s\ufeff]*(postgres|postgresql|postgis)(\+\w+)?://")
# Splits a URL as libpq does. urlsplit refuses some host lists, and ends a password at a ? or #.
_URL = re.compile(
    r"(?P<login>\w+://(?:[^/@]*@)?)(?P<hosts>[^/?]*)(?P<database>[^?]*)\??(?P<query>.*)", re.DOTALL
)
_HOST = re.compile(r"(\[[^\]]*\]|[^:]*)(:\d*)?")
_CONNINFO = re.compile(
    r"\s*(\w+\s*=.*\s)?(host|hostaddr|port|dbname|user|password|service|sslmode)\s*=", re.DOTALL
)
_PAIR = re.compile(
    r"""\s*(?P<key>\w+)\s*=(?P<gap>\s*)
        (?: '(?P<quoted>(?:\\.|[^'\\])*)' | (?!')(?P<bare>(?:\\.|[^\s\\])*)\\? )""",
    re.ASCII | re.DOTALL | re.VERBOSE,
)
_PASSWORD = re.compile(r"(password|pwd)\s*=", re.IGNORECASE)
_MAY_HOLD_PASSWORD = ("password", "sslpassword", "options")
_SSL_MODES = ("disable", "allow", "prefer", "require", "verify-ca", "verify-full")
_ESCAPE_HINT = "in a password, write @ as %40 and / as %2F"


class RenewableUrl(str):
    """A URL whose credentials may expire. `renew` returns the URL for the next connection.

    `renew` is called from any thread. It must be picklable, and raise Unavailable if it fails.
    """

    renew: Callable[[], str]


def is_url(text: str) -> bool:
    return _SCHEME.match(text) is not None


def driver(text: str) -> str | None:
    """The driver that an SQLAlchemy URL names, such as `asyncpg` in `postgresql+asyncpg://`."""
    scheme = _SCHEME.match(text)
    return scheme[2].removeprefix("+") if scheme and scheme[2] else None


def is_conninfo(text: str) -> bool:
    """True for libpq's keyword form, such as `host=localhost dbname=app`."""
    return _CONNINFO.match(text) is not None


def libpq_url(text: str) -> str:
    """The URL that libpq accepts for a URL or connection string. Raises Unavailable."""
    if "\0" in text:  # libpq would ignore the rest
        raise invalid("it contains a NUL character")
    scheme = _SCHEME.match(text)
    if scheme is None:
        return postgres_url(_read_conninfo(text))
    name = "postgresql" if scheme[1] == "postgis" else scheme[1]
    rest = text[scheme.end() :].rstrip()
    url = f"{name}://{_from_sqlalchemy(rest, scheme[2]) if scheme[2] else rest}"
    _check_credentials(url)
    return url


def _from_sqlalchemy(rest: str, driver: str) -> str:
    """Rewrite the part of a URL after its scheme, so that libpq reads what SQLAlchemy would."""
    login = re.match(r"([^:/?@\[]*):([^@]*)@", rest)  # this password may contain / and ?
    if login and not re.search(r"\?\w+=", login[2]):  # otherwise the @ may be in a parameter
        password = quote(unquote_to_bytes(login[2].encode(errors="surrogateescape")), safe="")
        rest = f"{login[1]}:{password}@{rest[login.end() :]}"
    _check_credentials(f"postgresql://{rest}")
    query = _parts(f"postgresql://{rest}")["query"]
    start = rest.removesuffix(f"?{query}")
    if not all("=" in pair for pair in query.split("&") if pair):
        return rest  # libpq reports the parameter, which parse_qs would drop
    values = parse_qs(query, errors="surrogateescape")
    given = {key: each[-1] for key, each in values.items()}
    if "port" not in given:
        hosts = [re.fullmatch(r"([\w.-]*):(\d+)|.*", h, re.S) for h in values.get("host", [])]
        if len(hosts) > 1 or any(host and host[2] for host in hosts):
            given["host"] = ",".join(host[1] if host[2] else host[0] for host in hosts if host)
            given["port"] = ",".join(host[2] or "" for host in hosts if host)
    if driver == "+asyncpg" and given.get("ssl") in _SSL_MODES:
        given.setdefault("sslmode", given.pop("ssl"))
    # An unescaped @ stays, because unknown_parameter takes it for the end of a password.
    query = urlencode(given, safe="@" * ("@" in query), quote_via=quote, errors="surrogateescape")
    return f"{start}?{query}".removesuffix("?")


def postgres_url(parameters: Mapping[str, object]) -> str:
    """The URL for libpq connection parameters."""
    others = {key: value for key, value in parameters.items() if key != "dbname"}
    # libpq does not decode + as a space.
    query = urlencode(others, quote_via=quote, errors="surrogateescape")
    return with_database(f"postgresql://?{query}", str(parameters.get("dbname", "")))


def with_database(url: str, name: str) -> str:
    parts = _parts(url)
    query = "&".join(pair for pair in parts["query"].split("&") if not pair.startswith("dbname="))
    database = quote(name, safe="", errors="surrogateescape")
    return f"{parts['login']}{parts['hosts']}/{database}?{query}".removesuffix("?")


def display_name(url: str) -> str:
    parts, given = _parts(url), dict(_parameters(url))
    hosts = parts["hosts"] or ":".join(given[key] for key in ("host", "port") if key in given)
    return hosts + parts["database"]


def location(url: str) -> tuple[str | None, ...]:
    """The parts of a URL that select the server and the database."""
    parts, given = _parts(url), dict(_parameters(url))
    user = given.get("user") or unquote(re.split("[:@]", parts["login"].partition("//")[2])[0])
    database = given.get("dbname") or unquote(parts["database"][1:])
    if not (database or "service" in given or {"PGDATABASE", "PGSERVICE"} & os.environ.keys()):
        database = user  # libpq's default
    return parts["hosts"], database, *map(given.get, ("host", "hostaddr", "port", "service"))


def unknown_parameter(url: str, known: Collection[str]) -> str | None:
    """Describe the first unknown parameter, without its name if that may be part of a password."""
    parts = _parts(url)
    # An unescaped @ or / in a password, followed by a ?, turns the rest of it into the query.
    in_password = (
        "@" in parts["query"] and ":" in parts["login"].partition("//")[2] + parts["hosts"]
    )
    for key, value in _parameters(url):
        if key in known or (key, value) == ("ssl", "true"):  # libpq accepts this one from JDBC
            in_password = in_password or key.endswith("password")
        elif in_password:
            return (
                "unknown parameter after the password: remove it or, if it is part of the "
                "password, percent-encode the password (quote it in a connection string)"
            )
        elif re.fullmatch(r"[\w.-]+", key):
            return f"unknown parameter {key!r}: use only the parameters of libpq"
    return None


def invalid(reason: str) -> Unavailable:
    return Unavailable(f"invalid PostgreSQL URL: {reason}")


def _parts(url: str) -> re.Match[str]:
    parts = _URL.fullmatch(url)
    assert parts, "every text that starts with a scheme matches"
    return parts


def _parameters(url: str) -> list[tuple[str, str]]:
    pairs = (pair.partition("=") for pair in _parts(url)["query"].split("&") if pair)
    return [(unquote(key), unquote(value)) for key, _, value in pairs]


def _check_credentials(url: str) -> None:
    """Refuse a URL in which libpq would take part of the password for something else.

    Connection errors name the host, port, user and database, and so would show the password.
    """
    parts = _parts(url)
    if "@" in parts["hosts"] + parts["database"]:
        raise invalid(_ESCAPE_HINT)
    if re.search(r"[?&]password=", parts["login"]):
        raise invalid("in a query parameter, write @ as %40")
    values = [value for key, value in _parameters(url) if key not in _MAY_HOLD_PASSWORD]
    if any(map(_PASSWORD.search, (parts["hosts"], parts["database"], *values))):
        raise invalid("write parameters as ?name=value&name=value, with @ as %40")
    if not all(map(_HOST.fullmatch, parts["hosts"].split(","))):
        raise invalid(f"expected HOST or HOST:PORT with a numeric port; {_ESCAPE_HINT}")


def _read_conninfo(text: str) -> dict[str, str]:
    """Parse the keyword form as libpq does."""
    parameters: dict[str, str] = {}
    position = 0
    while text[position:].strip():
        pair = _PAIR.match(text, position)
        if pair is None:
            raise _invalid_conninfo(
                "expected keyword=value; put a value that contains spaces in single quotes"
            )
        key, bare = pair["key"], pair["bare"]
        value = re.sub(r"\\(.)", r"\1", pair["quoted"] or bare or "", flags=re.DOTALL)
        # libpq reads `host= password=x` as a host named "password=x", and reports it so.
        if bare and pair["gap"] and re.match(r"[a-z_]+=", bare):
            raise _invalid_conninfo("a keyword has no value; write an empty value as ''")
        if key not in _MAY_HOLD_PASSWORD and _PASSWORD.search(value):
            raise _invalid_conninfo("separate the keyword=value pairs with spaces")
        if key == "dbname" and "://" in value:
            raise _invalid_conninfo("dbname contains a URL; pass the URL by itself")
        parameters[key] = value
        position = pair.end()
    return parameters


def _invalid_conninfo(reason: str) -> Unavailable:
    return Unavailable(f"invalid PostgreSQL connection string: {reason}")
