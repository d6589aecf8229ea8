"""What statements cost on SQLite: steps of its virtual machine, which count every row looked at."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Any

import apsw

from alkstore.engines.installers import installer

CLOCK = Path(__file__).parents[2] / "sql/sqlite/clock.sql"  # stands still at 1000000000

# What ANALYZE leaves is right for a moment. Here: of a moment without jobs, and never right.
STATISTICS = {
    "nothing there": "1 1 1 1 1",
    "no index helps": "1000000 1000000 1000000 1000000 1000000",
    "every index is unique": "1000000 1 1 1 1",
    "a tiny table": "2 2 2 2 2",
}


class Counting:
    """A fresh database that counts the steps of a statement."""

    def __init__(self) -> None:
        self.connection = apsw.Connection("")
        self.connection.execute(installer("sqlite"))
        self.connection.execute(CLOCK.read_text())

    def steps(self, sql: str) -> tuple[int, list[Any]]:
        """How many steps a statement took, and its rows."""
        seen = []

        def note(event: dict[str, Any]) -> None:
            seen.append(event["stmt_status"]["SQLITE_STMTSTATUS_VM_STEP"])

        self.connection.trace_v2(apsw.SQLITE_TRACE_PROFILE, note)
        # Not from the cache of statements: such a one counts on.
        rows = self.connection.cursor().execute(sql, can_cache=False).fetchall()
        self.connection.trace_v2(0, None)
        [steps] = seen
        return steps, rows

    def costs(self, calls: Mapping[str, tuple[str, list[Any]]]) -> dict[str, int]:
        """The steps of each call, whose rows are given beside it; nothing that they do stays."""
        with self.connection as connection:
            connection.execute("SAVEPOINT calls")
            steps = {}
            for name, (sql, expected) in calls.items():
                steps[name], rows = self.steps(sql)
                assert rows == expected, name
            connection.execute("ROLLBACK TO calls")
        return steps

    def mislead(self, statistics: str) -> None:
        """Let SQLite plan by these statistics, whatever is there."""
        self.connection.execute("ANALYZE; DELETE FROM sqlite_stat1")
        self.connection.execute("DROP TABLE IF EXISTS sqlite_stat4")
        self.connection.execute(
            "INSERT INTO sqlite_stat1"
            " SELECT tbl_name, name, ? FROM sqlite_schema WHERE type = 'index'",
            (statistics,),
        )
        self.connection.execute("ANALYZE sqlite_schema")  # read them, as opening the file would
