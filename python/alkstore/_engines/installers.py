"""Composes the installers from the SQL files: as scripts and as migrations."""

import re
import sqlite3
from collections.abc import Sequence
from pathlib import Path

ENGINES = ("postgres", "sqlite")

_VERSION_FILE = "postgres/core/version.sql"


def _find_sql() -> Path:
    """Return the folder of SQL files: inside an installed package, or at the root of a checkout."""
    package = Path(__file__).parents[1]
    for folder in (package / "sql", package.parent.parent / "sql"):
        if (folder / _VERSION_FILE).exists():
            return folder
    raise ImportError(
        f"alkstore cannot find its SQL files in {package / 'sql'}: a frozen program must include "
        "the package's data files (with PyInstaller, pass --collect-all alkstore), and a ZIP "
        "archive must be unpacked"
    )


_SQL = _find_sql()

#: The version of the schema, and of the package.
SCHEMA_VERSION: str = re.findall(
    r"SELECT '([^']+)'", (_SQL / _VERSION_FILE).read_text(encoding="utf-8")
)[0]

#: The oldest schema that has every call and column that this package uses.
OLDEST_SCHEMA = "0.36.0"

# Matches the schema name as an identifier, or in a literal that names the schema or one of its
# objects. It also matches comments and other literals, so that `_mark_schema` can skip them whole.
_SCHEMA_NAME = re.compile(
    r"--[^\n]*|'alkstore'|'alkstore\.\w+'::(?:pg_catalog\.)?reg\w+"
    r"|'(?:[^']|'')*'|\balkstore\b(?=[.;]| FROM\b| IS\b)"
)

_LEADING_COMMENTS = re.compile(r"\A(?:\s|--[^\n]*|/\*.*?\*/)*", re.DOTALL)
_DO_BLOCK = re.compile(r"DO (\$\w*\$)(.*)\1;\s*", re.DOTALL)
_SCHEMA_SETTING = re.compile(r"(pg_catalog\.)?current_setting\('alkstore\.schema', true\)")

# Characters that a tool or driver may rewrite even inside a string literal.
_UNSAFE = re.compile(
    r"""
      [?%$\\]            # placeholders, and the character that escapes them
    | (?<!:):(?![:=\s])  # :name and "-- migrate:up", but not :: or :=
    | (?<=--)>           # Drizzle's breakpoint
    | (?<=--[ ])\+       # "-- +goose Up" and similar directives
    | [^\n -~]           # anything that depends on the file's encoding
    """,
    re.VERBOSE,
)


def parse_version(version: str) -> tuple[int, ...]:
    """Parse a version into a tuple that compares correctly: 0.10.0 is later than 0.9.0."""
    return tuple(int(part) for part in version.split("."))


def installer(engine: str, *, transaction: bool = True) -> str:
    """Return the SQL script that installs or upgrades alkstore, for use with any client.

    For a migration tool, use `migration_statements` instead. On SQLite, run the script with
    `executescript`, which first commits any open transaction. After an error, roll back or close
    the connection. If you commit instead, the old version number remains, and running the installer
    again completes the work.

    Args:
        engine: "postgres" or "sqlite".
        transaction: Whether the SQLite script begins and commits its own transaction. Pass False
            to manage the transaction yourself; outside one, a savepoint keeps the script atomic.
            The PostgreSQL script is a single statement, which runs in your transaction if one is
            open.

    Raises:
        ValueError: The engine is unknown.
    """
    if engine not in ENGINES:
        raise ValueError(f"unknown engine {engine!r}: use {' or '.join(map(repr, ENGINES))}")
    text = compose(engine, _SQL)
    return text if transaction else re.sub(r"^(BEGIN IMMEDIATE|COMMIT);\n", "", text, flags=re.M)


def compose(engine: str, sql: Path) -> str:
    """Concatenate the files that `install.sql` lists into one script."""
    if engine == "postgres":
        return _postgres_installer(sql, _postgres_parts(sql))

    def read_part(command: re.Match[str]) -> str:
        return _read(sql.parent / command[1]) + "\n"

    # The first line is only for the sqlite3 shell.
    _, _, text = _read(sql / "sqlite/install.sql").partition("\n")
    text = re.sub(r"^\.(?!read ).*\n", "", text, flags=re.MULTILINE)
    text = re.sub(r"^\.read (.*)\n", read_part, text, flags=re.MULTILINE)
    return (
        f"-- alkstore {SCHEMA_VERSION} for SQLite (3.38 or later), in one file.\n"
        "-- In the sqlite3 shell, run `.timeout 10000` first to wait for other writers.\n"
        f"{text}"
    )


def inspection_query() -> str:
    """Return the installer's query for a schema's version, missing objects and untrusted owner."""
    text = _read(_SQL / "postgres/core/installed.sql")
    query = text.partition(" FROM (\n")[2].partition("\n    ) f;")[0]
    return query.replace("pg_catalog.quote_ident(n.nspname) = 'alkstore'", "n.nspname = %s")


def _postgres_parts(sql: Path) -> list[str]:
    names = re.findall(r"^\\ir (.*)$", _read(sql / "postgres/install.sql"), re.MULTILINE)
    return [_read(sql / "postgres" / name) for name in names]


def _postgres_installer(sql: Path, parts: Sequence[str]) -> str:
    installer = _read(sql / "postgres/installer.sql").replace("{version}", SCHEMA_VERSION)
    version_check, *rest = map(_mark_schema, parts)
    return installer.replace("{installed}", version_check).replace("{body}", "\n".join(rest))


def _mark_schema(sql: str) -> str:
    """Replace the schema name with the placeholder `@alkstore@`."""

    def mark(match: re.Match[str]) -> str:
        is_name = match[0] in ("alkstore", "'alkstore'") or re.search(r"'::[\w.]+$", match[0])
        return match[0].replace("alkstore", "@alkstore@", 1) if is_name else match[0]

    return _SCHEMA_NAME.sub(mark, sql)


def _read(file: Path) -> str:
    return file.read_text(encoding="utf-8")


def migration_statements(engine: str, *, schema: str | None = None) -> list[str]:
    """Return the statements that install or upgrade alkstore, for a migration tool.

    Run them in order on one connection, without parameters. They contain no BEGIN, COMMIT or
    placeholder, and install the same schema as `installer`.

    Args:
        engine: "sqlite", "postgres", or "postgresql" as Django and SQLAlchemy call it.
        schema: The PostgreSQL schema to install into. The default is the setting
            `alkstore.schema`, or else "alkstore". It is ignored on SQLite.

    Raises:
        ValueError: The engine is unknown or the schema name is invalid.
    """
    text = installer("postgres" if engine == "postgresql" else engine, transaction=False)
    return split_sqlite(text) if engine == "sqlite" else [_postgres_statement(text, schema)]


def split_sqlite(script: str) -> list[str]:
    """Split a script into statements, without the comments between them and the semicolons.

    SQLite stores the text of a statement, so nothing inside one is changed.
    """
    statements = []
    pending = ""
    for part in script.split(";"):
        pending += f"{part};"
        if sqlite3.complete_statement(pending):
            statements.append(_LEADING_COMMENTS.sub("", pending).removesuffix(";"))
            pending = ""
    return [statement for statement in statements if statement]


def _postgres_statement(script: str, schema: str | None) -> str:
    """Rewrite the installer's DO block with an escape string in place of its dollar quotes.

    The server decodes the string before it reads the code, so the code is unchanged.
    """
    block = _DO_BLOCK.fullmatch(_LEADING_COMMENTS.sub("", script))
    assert block, "the PostgreSQL installer must be a single DO block"
    code = block[2]
    if schema is not None:
        if "\0" in schema or not 1 <= len(schema.encode()) <= 63:
            raise ValueError(f"invalid schema name {schema!r}: use 1 to 63 bytes, without NUL")
        # A SET would also apply to later migrations in the same transaction.
        code = _SCHEMA_SETTING.sub(lambda _: _escape_string(schema), code)
    return f"DO {_escape_string(code)}"


def _escape_string(text: str) -> str:
    def escape(match: re.Match[str]) -> str:
        code = ord(match[0])
        return f"\\x{code:02x}" if code < 0x80 else f"\\U{code:08x}"

    return "E'" + _UNSAFE.sub(escape, text).replace("'", "''") + "'"
