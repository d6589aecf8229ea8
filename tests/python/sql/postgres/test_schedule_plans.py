"""[plans] The cost of calendar schedules on PostgreSQL."""

from statistics import median

import pytest

from alkstore._calls import postgres
from tests.python.helpers.postgres_costs import READY, Session

pytestmark = pytest.mark.slow

TIMES = "ARRAY(SELECT alkstore._now() + n * interval '1 s' FROM generate_series({}, {}) n)"
OTHERS = f"""
    SELECT alkstore.set_schedule(s::text, 'c', 'q', '1', {TIMES.format(1001, 1100)})
    FROM generate_series(1, 300) s"""


def costs(session: Session, catch_up: str) -> dict[str, float]:
    times = TIMES.format(1, 20)
    calls = {
        "set": f"set_schedule('s', 'c', 'q', '1', {times}, catch_up => '{catch_up}')",
        "extend": f"extend_calendar('s', 'c', {TIMES.format(20, 21)})",
        "fire": "fire_schedules('s')",
        "trigger": "trigger_schedule('s')",
    }
    pages: dict[str, list[int]] = {name: [] for name in calls}
    for _ in range(11):
        session.advance(1)
        for name, call in calls.items():
            pages[name].append(session.pages(f"SELECT * FROM alkstore.{call}"))
    return {name: median(counts) for name, counts in pages.items()}


@pytest.mark.parametrize("catch_up", ["all", "latest", "merge"])
def test_a_calendar_costs_about_the_same_among_many_jobs_and_calendars(
    session: Session, catch_up: str
) -> None:
    """The plans are cached while _job is nearly empty. _planned_run relies on its statistics."""
    costs(session, catch_up)
    session.run("VACUUM ANALYZE")
    alone = costs(session, catch_up)
    session.store(READY, 30_000)
    session.run(OTHERS)
    session.run("ANALYZE alkstore._planned_run")
    crowded = costs(session, catch_up)
    assert {name: pages for name, pages in crowded.items() if pages > 3 * alone[name] + 20} == {}


def test_an_idle_scheduler_reads_few_pages_among_many_schedules(session: Session) -> None:
    session.run("""
        SELECT alkstore.set_schedule(n::text, '@every 1d', 'q', to_json(repeat('x', 1000)))
        FROM generate_series(1, 1500) n;
        ANALYZE alkstore._schedule, alkstore._schedule_detail""")
    for sql in "SELECT * FROM alkstore.fire_schedules()", postgres.next_boundary_s().sql:
        assert median(session.pages(sql) for _ in range(13)) < 30
