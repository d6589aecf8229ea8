"""The cost of task statistics and backlog samples on SQLite, and their extreme values."""

import json
from typing import Any

import apsw
import pytest

from tests.python.helpers.sqlite_costs import STATISTICS
from tests.python.sql.sqlite_plans import DELAYED, READY, Database

pytestmark = pytest.mark.slow

CHECK_IN = "INSERT INTO alkstore_check_in(worker_id, queue, handlers) VALUES ('w', 'q', 1)"
REPORT = """INSERT INTO alkstore_check_in_tasks VALUES ('q', '[{"task": "0", "done": 1}]')"""


def report(database: Database, *entries: Any, queue: str = "q") -> None:
    database.connection.execute(
        "INSERT INTO alkstore_check_in_tasks VALUES (?, ?)", (queue, json.dumps(entries))
    )


def rows(database: Database, sql: str) -> list[Any]:
    return list(database.connection.execute(sql))


def fill(database: Database) -> None:
    for queue in "pqr":
        report(database, *({"task": str(n), "done": 1} for n in range(1, 200)), queue=queue)


@pytest.mark.parametrize("statistics", [None, *STATISTICS])
def test_costs_do_not_depend_on_other_tasks_or_delayed_jobs(statistics: str | None) -> None:
    stats = "SELECT runs FROM alkstore_task_stats WHERE queue = 'q' AND task = '0' AND span = 'day'"
    calls: Any = {"stats": (stats, [(1,)]), "report": (REPORT, []), "check-in": (CHECK_IN, [])}
    database = Database()
    database.connection.execute(REPORT)
    if statistics:
        database.mislead(STATISTICS[statistics])
    before = database.costs(calls)
    fill(database)
    database.store(DELAYED, 1000)
    database.connection.execute("""
        INSERT INTO __alkstore_backlog_sample
        SELECT 'q', 999999900 - 300 * id, 0, 0 FROM __alkstore_job_2""")
    after = database.costs(calls)
    assert [name for name in calls if after[name] > before[name] + 100] == []


def test_check_ins_merge_at_most_200_rows_a_minute() -> None:
    database = Database()
    fill(database)
    database.connection.execute("UPDATE __alkstore_task_activity SET started_at = 999990000")
    database.connection.execute(CHECK_IN)
    database.connection.execute(CHECK_IN)
    periods = "SELECT period_s, sum(runs) FROM alkstore_task_activity GROUP BY 1"
    assert rows(database, periods) == [(300, 397), (3600, 200)]


def test_a_sample_stops_at_250000_jobs() -> None:
    database = Database()
    database.store(READY, 250_001)
    database.connection.execute(CHECK_IN)
    assert rows(database, "SELECT ready, capped FROM alkstore_backlog_history") == [(250_000, 1)]


def test_durations_of_every_magnitude_are_rounded_half_up() -> None:
    database = Database()
    expected = {(9 << n) - 1: 8 << n for n in range(47)} | {9 << n: 10 << n for n in range(47)}
    report(database, *({"task": str(ms), "took": {ms: 1}} for ms in expected))
    rounded = rows(database, "SELECT took_ms, took_p50_ms FROM alkstore_task_activity")
    assert dict(rounded) == expected


def test_huge_sums_do_not_overflow() -> None:
    database = Database()
    entry = {"task": "a", "done": 1, "took": {10**15 - 1: 2**31 - 1}}
    report(database, entry, entry)
    assert rows(database, "SELECT took_ms FROM alkstore_task_activity") == [(2**63 - 1,)]
    assert len(rows(database, "SELECT * FROM alkstore_task_stats")) == 3


def test_a_name_must_be_valid_unicode_without_nul() -> None:
    database = Database()
    for name in ("a\0", "\\\0", "\ud800", "a\udfffb"):
        with pytest.raises(apsw.ConstraintError, match="AK003"):
            report(database, {"task": name})
    name = "\\u0000\ufffd\uffff\U0001f600"
    report(database, {"task": name})
    assert rows(database, "SELECT task FROM alkstore_task_activity") == [(name,)]
