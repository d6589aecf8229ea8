"""The installers in a form that migration tools accept."""

from __future__ import annotations

import re
import sqlite3

from .installers import SCHEMA_VERSION, installer

#: Drizzle splits a migration file at this line. For every other tool it is a comment.
BREAKPOINT = "--> statement-breakpoint"

_LEADING_COMMENTS = re.compile(r"\A(?:\s|--[^\n]*|/\*.*?\*/)*", re.DOTALL)
_DO_BLOCK = re.compile(r"DO (\$\w*\$)(.*)\1;\s*", re.DOTALL)
_SCHEMA_SETTING = "current_setting('alkstore.schema', true)"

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


def migration_script(engine: str, *, schema: str | None = None) -> str:
    """Return the statements as the text of a migration file, separated by breakpoints."""
    statements = migration_statements(engine, schema=schema)
    name = "SQLite" if engine == "sqlite" else "PostgreSQL"
    header = f"-- Installs alkstore {SCHEMA_VERSION} on {name}, or upgrades an earlier version.\n"
    return header + f"{BREAKPOINT}\n".join(f"{statement};\n" for statement in statements)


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
        code = code.replace(_SCHEMA_SETTING, _escape_string(schema))
    return f"DO {_escape_string(code)}"


def _escape_string(text: str) -> str:
    def escape(match: re.Match[str]) -> str:
        code = ord(match[0])
        return f"\\x{code:02x}" if code < 0x80 else f"\\U{code:08x}"

    return "E'" + _UNSAFE.sub(escape, text).replace("'", "''") + "'"
