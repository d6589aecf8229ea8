"""Static checks of the SQL and of the Python layers: python -m tests.lint"""

from __future__ import annotations

import sys
from pathlib import Path

from alkstore.engines.installers import compose
from tests.harness.releases import installer, releases
from tests.lint import citus, clauses, layers, objects, pgspot, postgres, sqlite, steps, twins

SQL = Path(__file__).resolve().parents[2] / "sql"


def main() -> int:
    files = {
        str(file.relative_to(SQL.parent)): file.read_text(encoding="utf-8")
        for file in sorted((SQL / "postgres").rglob("*.sql"))
        if file.name != "per_node.sql"  # it makes a schema of its own, beside no installation
    }
    complaints = [
        *(postgres.check(files) or citus.check(files)),
        *pgspot.check(SQL),
        *(f"sql/postgres: {text}" for text in missing_steps()),
        *(f"sql/sqlite: {text}" for text in sqlite.check(compose("sqlite", SQL))),
        *(f"sql/sqlite: {text}" for text in upgrades()),
        *(f"sql/{text}" for text in twins.check(SQL)),
        *(f"sql/{text}" for text in objects.check(SQL)),
        *(f"tests/sql: {text}" for text in clauses.complaints()),
        *(f"python/alkstore: {text}" for text in layers.check(layers.imports(layers.PACKAGE))),
    ]
    print("\n".join(complaints) or "All lint checks passed")
    return 1 if complaints else 0


def former(engine: str) -> dict[str, str]:
    return {version: installer(version, engine) for version in releases()}


def missing_steps() -> list[str]:
    files = (SQL / "postgres/upgrades").glob("*.sql")
    there = {file.stem: file.read_text(encoding="utf-8") for file in files}
    return steps.check(compose("postgres", SQL), there, former("postgres"))


def upgrades() -> list[str]:
    code = "".join(
        (SQL / "sqlite/core" / part).read_text(encoding="utf-8")
        for part in ("version.sql", "upgrade.sql")
    )
    return sqlite.check_upgrades(compose("sqlite", SQL), code, former("sqlite"))


if __name__ == "__main__":
    sys.exit(main())
