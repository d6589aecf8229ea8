"""[plans] The cost of calendar schedules on SQLite."""

from typing import Any

import pytest

from tests.python.helpers.sqlite_costs import STATISTICS, StepCounter

pytestmark = pytest.mark.slow

SET = """
    INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times, catch_up)
    VALUES ('{name}', 'c', 'q', '1', '{times}', '{catch_up}')"""
JOBS = """
    INSERT INTO alkstore_enqueue(queue, payload)
    WITH RECURSIVE number(n) AS (VALUES (1) UNION ALL SELECT n + 1 FROM number WHERE n < 2000)
    SELECT 'q', n FROM number"""
TICK = "UPDATE test_clock SET now = now + 1"
FIRE = "INSERT INTO alkstore_fire_schedules(name) VALUES ('s')"
EXTEND = "INSERT INTO alkstore_extend_calendar(name, spec, run_times) VALUES ('s', 'c', '[2e9]')"


@pytest.mark.parametrize("statistics", [None, *STATISTICS])
@pytest.mark.parametrize("catch_up", ["all", "latest", "merge"])
def test_a_calendar_reads_no_other_jobs_or_runs(catch_up: str, statistics: str | None) -> None:
    times = list(range(1_000_000_000, 1_000_000_020))
    statements = {
        "set": SET.format(name="s", times=times, catch_up=catch_up),
        "extend": EXTEND,
        "fire": FIRE,
        "tick": TICK,
        "fire again": FIRE,
        "trigger": "INSERT INTO alkstore_trigger_schedule(name) VALUES ('s')",
    }
    calls: dict[str, tuple[str, list[Any]]] = {name: (sql, []) for name, sql in statements.items()}
    database = StepCounter()
    if statistics:
        database.mislead(STATISTICS[statistics])
    alone = database.costs(calls)
    database.connection.execute(JOBS)
    for name in range(5):
        later = list(range(2_000_000_000, 2_000_000_400))
        database.connection.execute(SET.format(name=name, times=later, catch_up=catch_up))
    crowded = database.costs(calls)
    assert {name: steps for name, steps in crowded.items() if steps > alone[name] + 200} == {}
