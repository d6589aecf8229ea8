"""Runs all static checks of the SQL sources and the Python layers.

    python -m tools.lint

Each check is a module in this directory. `make lint` also runs this command.
"""

import sys
from pathlib import Path

from alkstore._engines.installers import ENGINES, SCHEMA_VERSION, compose
from tests.harness.releases import MissingHistory, all_releases, installer, releases
from tools.lint import (
    citus,
    claim_conditions,
    collations,
    contract_coverage,
    engine_parity,
    imported_tests,
    layers,
    literals,
    pgspot,
    postgres,
    private_interfaces,
    private_sql,
    sqlite,
    upgrade_steps,
    version,
)

SQL = Path(__file__).resolve().parents[2] / "sql"


def main() -> int:
    files = {
        str(file.relative_to(SQL.parent)): file.read_text(encoding="utf-8")
        for file in sorted((SQL / "postgres").rglob("*.sql"))
        # per_node.sql creates its own schema and is not part of an installation.
        if file.name != "per_node.sql"
    }
    listed = private_sql.GUIDE.read_text(encoding="utf-8")
    problems = [
        *(
            postgres.check(files)
            or citus.check(files) + claim_conditions.check(files) + collations.check(files)
        ),
        *pgspot.check(SQL),
        *(f"sql/sqlite: {text}" for text in sqlite.check(compose("sqlite", SQL))),
        *(f"sql/sqlite: {text}" for text in sqlite.check_argument_names(compose("sqlite", SQL))),
        *(f"sql/{text}" for text in engine_parity.check(SQL)),
        *(f"tests/sql: {text}" for text in contract_coverage.problems()),
        *(f"python/alkstore: {text}" for text in layers.check(layers.imports(layers.PACKAGE))),
        *(f"python/alkstore/{text}" for text in literals.check(layers.PACKAGE)),
        *(f"tests/{text}" for text in imported_tests.check(SQL.parent / "tests")),
        *(f"python/alkstore/{text}" for text in private_sql.check(layers.PACKAGE, listed)),
        *(f"python/alkstore/{text}" for text in private_interfaces.check(layers.PACKAGE, listed)),
    ]
    try:
        problems += version_problems()
        problems += [f"sql/postgres: {text}" for text in missing_steps()]
        problems += [f"sql/sqlite: {text}" for text in sqlite_upgrade_problems()]
    except MissingHistory as reason:
        print(f"Skipped the upgrade checks: {reason}")
    sizes = layers.sizes(layers.PACKAGE).most_common()
    print("Lines of Python:", ", ".join(f"{part} {lines}" for part, lines in sizes))
    print("\n".join(problems) or "All lint checks passed")
    return 1 if problems else 0


def version_problems() -> list[str]:
    if SCHEMA_VERSION not in all_releases():
        changelog = (SQL.parent / "CHANGELOG.md").read_text(encoding="utf-8")
        return version.check_registered(changelog, all_releases())
    old = {engine: installer(SCHEMA_VERSION, engine) for engine in ENGINES}
    new = {engine: compose(engine, SQL) for engine in ENGINES}
    return version.check_unchanged(SCHEMA_VERSION, old, new)


def released_installers(engine: str) -> dict[str, str]:
    return {release: installer(release, engine) for release in releases()}


def missing_steps() -> list[str]:
    files = (SQL / "postgres/upgrades").glob("*[0-9].sql")
    steps = {file.stem: file.read_text(encoding="utf-8") for file in files}
    return upgrade_steps.check(compose("postgres", SQL), steps, released_installers("postgres"))


def sqlite_upgrade_problems() -> list[str]:
    code = "".join(
        (SQL / "sqlite/core" / part).read_text(encoding="utf-8")
        for part in ("version.sql", "upgrade.sql")
    )
    return sqlite.check_upgrades(compose("sqlite", SQL), code, released_installers("sqlite"))


if __name__ == "__main__":
    sys.exit(main())
