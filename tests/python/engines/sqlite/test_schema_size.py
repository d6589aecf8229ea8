"""The SQL that alkstore stores in a file has a budget, because every new connection parses it."""

import sqlite3
from contextlib import closing

import alkstore

BUDGET_BYTES = 273_000


def test_the_stored_sql_stays_within_its_budget() -> None:
    with closing(sqlite3.connect(":memory:")) as db:
        db.executescript(alkstore.installer("sqlite"))
        sizes = db.execute("""
            SELECT name, length(CAST(sql AS BLOB)) FROM sqlite_schema
            WHERE sql IS NOT NULL ORDER BY 2 DESC""").fetchall()
    total = sum(size for _, size in sizes)
    assert 0 < total < BUDGET_BYTES, (
        f"sqlite_schema holds {total:,} bytes of SQL, and must stay under {BUDGET_BYTES:,}. "
        "Every new connection to the application's file parses all of it, so do not raise the "
        "budget. Move repeated text into a shared view or subroutine, and move comments above "
        "their CREATE statement, where they are not stored. The largest objects are: "
        + ", ".join(f"{name} ({size:,})" for name, size in sizes[:10])
    )
