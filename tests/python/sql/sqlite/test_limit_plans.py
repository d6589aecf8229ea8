"""[plans] The cost of calls on a limited queue on SQLite does not grow with its backlog."""

from __future__ import annotations

from typing import Any

import pytest

from tests.python.helpers.sqlite_costs import STATISTICS
from tests.python.sql.sqlite.test_plans import CLAIM, DELAYED, NEXT_DUE, READY, Database, by_id

USAGE = "SELECT held_by FROM alkstore_limit_usage"
# For each limit: the arguments of set_limit, and next_due once eight jobs are claimed.
LIMITS = {"concurrency": ("8, NULL, NULL", 1000000301), "rate": ("NULL, 8, 1", 1000000001)}


@pytest.mark.parametrize("limit", LIMITS)
def test_calls_cost_the_same_behind_any_backlog(limit: str) -> None:
    arguments, next_due = LIMITS[limit]
    calls: dict[str, tuple[str, list[Any]]] = {
        "last allowed claim": (CLAIM.format(n=9), [("8",)]),
        "held claim": (CLAIM.format(n=9), [(None,)]),
        "next_due": (NEXT_DUE, [(next_due,)]),
        "limit_usage": (USAGE, [(limit,)]),
        "ack": (by_id("ack", 1), [(1,)]),
        "snooze": (by_id("release", 2, ", delay_s", ", 60"), [(2,)]),
    }
    database = Database()
    database.connection.execute(f"INSERT INTO alkstore_set_limit VALUES ('q', {arguments})")
    database.store(READY, 100)
    database.store(DELAYED, 100)
    database.steps(CLAIM.format(n=7))
    hundred = database.costs(calls)
    database.store(READY, 100_000)
    database.store(DELAYED, 100_000)
    assert database.costs(calls) == hundred
    del calls["next_due"]  # its search for queue names does not force an index
    for statistics in STATISTICS.values():
        database.mislead(statistics)
        misled = database.costs(calls)
        assert [name for name, steps in misled.items() if steps > hundred[name] + 150] == []
    database.connection.close()
