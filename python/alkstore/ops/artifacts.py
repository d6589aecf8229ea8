"""Writes the files of `make build`: the installers, migrations and PostgreSQL extension."""

from __future__ import annotations

from pathlib import Path

from ..engines.installers import (
    _SQL,
    ENGINES,
    SCHEMA_VERSION,
    _postgres_installer,
    _postgres_parts,
    _read,
    installer,
    migration_statements,
)

#: Drizzle splits a migration file at this line. For every other tool it is a comment.
BREAKPOINT = "--> statement-breakpoint"

# All earlier releases. PostgreSQL needs an extension upgrade script named after each.
_EARLIER_RELEASES = [
    "0.1.0",
    "0.2.0",
    "0.3.0",
    "0.4.0",
    "0.4.1",
    "0.5.0",
    "0.6.0",
    "0.7.0",
    "0.8.0",
    "0.8.1",
    "0.9.0",
    "0.10.0",
    "0.11.0",
    "0.12.0",
    "0.13.0",
    "0.14.0",
    "0.15.0",
    "0.16.0",
    "0.17.0",
]


def compose_extension(sql: Path) -> str:
    """Return the installer as the script for CREATE EXTENSION and ALTER EXTENSION … UPDATE."""
    version_check, schema, *rest = _postgres_parts(sql)
    # An error message quotes the whole statement, so the checks that can refuse the installation
    # get a short statement of their own.
    blocks = [_postgres_installer(sql, [version_check, *parts]) for parts in ([schema], rest)]
    script = _read(sql / "postgres/extension.sql").replace("{version}", SCHEMA_VERSION)
    return script.replace(
        "-- {installer}\n", "\n".join(block[block.index("DO ") :] for block in blocks)
    )


def extension_files() -> dict[str, str]:
    """The files of the PostgreSQL extension, by name."""
    control = _read(_SQL / "postgres/alkstore.control").replace("{version}", SCHEMA_VERSION)
    files = {"alkstore.control": control, "Makefile": _read(_SQL / "postgres/extension.mk")}
    for earlier in ["", *(f"{version}--" for version in _EARLIER_RELEASES)]:
        files[f"alkstore--{earlier}{SCHEMA_VERSION}.sql"] = compose_extension(_SQL)
    return files


def write_files(directory: Path) -> None:
    """Write the installers, migrations and extension files, for `make build`."""
    files = {f"extension/{name}": text for name, text in extension_files().items()}
    for engine in ENGINES:
        files[f"alkstore-{engine}.sql"] = installer(engine)
        files[f"alkstore-{engine}-migration.sql"] = migration_script(engine)
    for name, text in files.items():
        file = directory / name
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text, encoding="utf-8")


def migration_script(engine: str, *, schema: str | None = None) -> str:
    """Return the statements as the text of a migration file, separated by breakpoints."""
    statements = migration_statements(engine, schema=schema)
    name = "SQLite" if engine == "sqlite" else "PostgreSQL"
    header = f"-- Installs alkstore {SCHEMA_VERSION} on {name}, or upgrades an earlier version.\n"
    return header + f"{BREAKPOINT}\n".join(f"{statement};\n" for statement in statements)
