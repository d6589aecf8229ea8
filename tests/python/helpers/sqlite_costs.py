"""Measures the cost of SQLite statements in virtual machine steps, which grow with rows scanned."""

from collections.abc import Mapping
from pathlib import Path
from typing import Any

import apsw

from alkstore._engines.installers import installer

CLOCK = Path(__file__).parents[2] / "sql/sqlite/clock.sql"  # stands still at 1000000000

# Misleading sqlite_stat1 values, because the statistics of a queue are outdated almost at once.
STATISTICS = {
    "nothing there": "1 1 1 1 1",
    "no index helps": "1000000 1000000 1000000 1000000 1000000",
    "every index is unique": "1000000 1 1 1 1",
    "a tiny table": "2 2 2 2 2",
}


class StepCounter:
    """A new database that counts the virtual machine steps of statements."""

    def __init__(self) -> None:
        self.connection = apsw.Connection("")
        self.connection.execute(installer("sqlite"))
        self.connection.execute(CLOCK.read_text())

    def steps(self, sql: str) -> tuple[int, list[Any]]:
        """How many steps a statement took, and its rows."""
        counts = []

        def record(event: dict[str, Any]) -> None:
            counts.append(event["stmt_status"]["SQLITE_STMTSTATUS_VM_STEP"])

        self.connection.trace_v2(apsw.SQLITE_TRACE_PROFILE, record)
        # Bypass the statement cache, because a cached statement's counter is cumulative.
        rows = self.connection.cursor().execute(sql, can_cache=False).fetchall()
        self.connection.trace_v2(0, None)
        [steps] = counts
        return steps, rows

    def costs(self, calls: Mapping[str, tuple[str, list[Any]]]) -> dict[str, int]:
        """Return each call's steps and roll back. `calls` maps names to (SQL, expected rows)."""
        with self.connection as connection:
            connection.execute("SAVEPOINT calls")
            steps = {}
            for name, (sql, expected) in calls.items():
                steps[name], rows = self.steps(sql)
                assert rows == expected, name
            connection.execute("ROLLBACK TO calls")
        return steps

    def mislead(self, statistics: str) -> None:
        """Make SQLite plan with these statistics, regardless of the tables' contents."""
        self.connection.execute("ANALYZE; DELETE FROM sqlite_stat1")
        self.connection.execute("DROP TABLE IF EXISTS sqlite_stat4")
        self.connection.execute(
            "INSERT INTO sqlite_stat1"
            " SELECT tbl_name, name, ? FROM sqlite_schema WHERE type = 'index'",
            (statistics,),
        )
        self.connection.execute("ANALYZE sqlite_schema")  # reload the statistics
