"""sql/postgres and sql/sqlite have the same files, so that who changes one finds the other.

And they name the same version, each itself, since `psql` and `sqlite3` install from a checkout
without a build. All else reads it in sql/postgres/core/version.sql.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from pathlib import Path

# Files that one engine alone has, and why.
POSTGRES_ALONE = {
    "installer.sql": "SQLite's parts are statements that do no harm when they run again",
    "extension.sql": "SQLite has no CREATE EXTENSION",
    "citus.sql": "a SQLite file is on one machine",
    "front.sql": "likewise",
    "per_node.sql": "likewise",
    "uninstall.sql": "in SQLite the objects are dropped by their prefix",
    "core/installed.sql": "in a SQLite file nothing is anybody's",
    "core/schema.sql": "SQLite has no schemas; its objects are told by their prefix",
    "core/wake.sql": "SQLite consumers watch PRAGMA data_version",
    "core/rights.sql": "SQLite has no roles",
    "core/privileges.sql": "likewise",
    "upgrades/0.5.0.sql": "on SQLite no table changes, and views are always replaced",
    "ops/doctor/rights.sql": "likewise",
    "ops/doctor/server.sql": "SQLite has no server",
    "ops/doctor/waits.sql": "SQLite does not show who holds its lock",
    "core/sequences.sql": "SQLite's counters are rows, and are copied with the others",
    "ops/doctor/sequences.sql": "likewise",
    "queue/choose.sql": "SQLite decides whose turn it is when a job is added or ends",
    "queue/pick.sql": "with one writer, a SQLite claim picks once",
    "queue/walk.sql": "SQLite has no dead rows",
    "queue/get_job.sql": "in SQLite a SELECT from alkstore_jobs",
}
SQLITE_ALONE = {"core/lost.sql": "on PostgreSQL core/installed.sql looks for lost tables"}


def check(
    sql: Path,
    postgres_alone: Mapping[str, str] = POSTGRES_ALONE,
    sqlite_alone: Mapping[str, str] = SQLITE_ALONE,
) -> list[str]:
    """The complaints about a folder with both trees."""
    postgres, sqlite = (
        {file.relative_to(sql / engine).as_posix() for file in (sql / engine).rglob("*.sql")}
        for engine in ("postgres", "sqlite")
    )
    complaints = []
    for engine, alone, allowed in (
        ("postgres", postgres - sqlite, postgres_alone),
        ("sqlite", sqlite - postgres, sqlite_alone),
    ):
        complaints += [f"{engine}/{name} has no twin" for name in sorted(alone - allowed.keys())]
        complaints += [
            f"{engine}/{name} is listed as having no twin, but is not there or has one"
            for name in sorted(allowed.keys() - alone)
        ]
    versions = {
        version
        for file in sql.rglob("*.sql")
        for version in re.findall(r"'(\d+\.\d+\.\d+)'", file.read_text(encoding="utf-8"))
    }
    if len(versions) > 1:
        complaints.append(f"*/*.sql name several versions: {', '.join(sorted(versions))}")
    return complaints
