"""The recipes of docs/guides/sql.md return what their comments show, with the grants they name."""

import re

import psycopg
import pytest

from tests.python.documents.guides import AT_ONCE, at_once, for_engine, granted, read, run_sql
from tests.python.helpers.clock import Clock, after
from tests.python.helpers.manual import blocks
from tests.python.helpers.workers import count, execute, is_gone

pytestmark = pytest.mark.slow

PAGE = read("guides/sql", "sql")
RECIPES = {
    section.partition("\n")[0]: found
    for section in PAGE.split("\n## ")
    if (found := blocks(section, "sql"))
}
# These have their own tests, the first two in test_sweep_all.py and cli/test_pause_all.py.
del RECIPES["Sweep everything"], RECIPES["Pause everything"]
[DEBOUNCE] = RECIPES.pop("Debounce a job")
[TRIGGER] = RECIPES.pop("Debounce from a trigger")
[CALENDAR] = RECIPES.pop("Schedule jobs by a calendar")
CREATE_BATCH, CANCEL_BATCH = RECIPES.pop("Cancel a nested batch")

# The last line of a statement, and the result that it shows. A function's body is indented.
LAST_LINE = re.compile(r"^\S.*;(?:  -- (.*))?$", re.MULTILINE)


@pytest.fixture
def check(store, engine, target):
    """Runs a block, and compares each statement's rows with its comment."""

    def check(block):
        script = for_engine(engine, block)
        shown = LAST_LINE.findall(script)
        assert sum(map(bool, shown)) == script.count("--")
        rows = run_sql(block, target, LAST_LINE.sub(r"\g<0>\nSELECT '<end>';", script))
        results = [each.strip(", ") for each in ", ".join(rows).split("<end>")[:-1]]
        assert [want and got for want, got in zip(shown, results, strict=True)] == shown

    return check


def claim(store, queue):
    return store.queue(queue).claim_batch("a test", 100)


@pytest.mark.parametrize("heading", RECIPES)
def test_a_recipe_returns_what_is_shown(check, heading):
    for block in RECIPES[heading]:
        check(block)


def test_the_calendar_plans_the_first_of_each_month(store, engine, target):
    run_sql(CALENDAR, target, 2 * for_engine(engine, CALENDAR))
    prefix = "alkstore_" if engine == "sqlite" else "alkstore."
    schedules = execute(store, f"SELECT name, spec, queue FROM {prefix}schedules")
    assert schedules == [("invoices", "monthly", "billing")]
    runs = execute(store, f"SELECT payload ->> 'month' FROM {prefix}planned_runs")
    assert len(runs) > 64
    assert {month[-3:] for (month,) in runs} == {"-01"}


# -- Debouncing


@pytest.fixture
def change(check):
    return lambda version: check(DEBOUNCE.replace('{"version": 1}', str(version)))


def test_the_last_change_runs_after_the_delay_and_after_the_running_job(change, store, target):
    clock = Clock(target)
    for version in (1, 2):
        change(version)
        clock.advance(29)
        assert claim(store, "index") == []
    clock.advance(1)
    [running] = claim(store, "index")
    change(3)
    clock.advance(30)
    assert claim(store, "index") == []
    assert running.ack()
    assert [job.payload for job in (running, *claim(store, "index"))] == [2, 3]


def test_changes_postpone_a_job_by_at_most_five_minutes(change, store, target):
    clock = Clock(target)
    for version, wait_s in [(1, 290), (2, 11), (3, 30)]:
        change(version)
        clock.advance(wait_s)
    [first] = claim(store, "index")
    assert (first.payload, first.run_at, first.ack()) == (2, after(300), True)
    assert [job.payload for job in claim(store, "index")] == [3]


@pytest.fixture
def producer(store, target):
    """The URL of a role that has debounced job 1."""
    Clock(target)
    with granted(DEBOUNCE, target) as url:
        with psycopg.connect(url) as connection:
            connection.execute(for_engine("postgres", DEBOUNCE))
        yield url


@pytest.mark.parametrize("engine", ["postgres"])
def test_concurrent_changes_with_any_payload_type_share_one_job(producer, store, engine):
    def change(number):
        kind = ["text", "json", "jsonb"][number % 3]
        with psycopg.connect(producer) as connection:
            connection.execute(
                f"SELECT alkstore.debounce('q', %s, %s::{kind}, 30)", ["k" * 255, "[1]"]
            )

    at_once(change, [(number,) for number in range(AT_ONCE)])
    assert count(store, engine, "queue = 'q'") == 1


@pytest.mark.parametrize("engine", ["postgres"])
def test_the_call_fails_if_its_snapshot_misses_the_waiting_job(producer, store):
    with psycopg.connect(producer, options="-c statement_timeout=60s") as connection:
        connection.isolation_level = psycopg.IsolationLevel.REPEATABLE_READ
        connection.execute("SELECT 1")
        store.queue("q").enqueue(1, unique_key="k")
        with pytest.raises(psycopg.errors.SerializationFailure):
            connection.execute("SELECT alkstore.debounce('q', 'k', '2', 30)")


@pytest.mark.parametrize("engine", ["postgres"])
def test_the_statement_trigger_writes_one_job_for_each_key(store, target):
    with granted(TRIGGER, target) as url, psycopg.connect(target, autocommit=True) as owner:
        owner.execute("""
            CREATE TABLE products AS SELECT n % 2 shop, n AS version FROM generate_series(1, 500) n;
            GRANT ALL ON products TO PUBLIC""")
        owner.execute(TRIGGER)
        with psycopg.connect(url) as producer:
            producer.execute("UPDATE products SET version = version + 1")
        jobs = owner.execute("SELECT payload FROM alkstore.jobs ORDER BY job_id").fetchall()
    assert jobs == [({"shop": 0, "version": 501},), ({"shop": 1, "version": 500},)]


# -- Cancelling a nested batch


@pytest.fixture
def reports(check, store):
    check(CREATE_BATCH)
    return store.queue("reports")


def test_one_call_cancels_a_small_batch_with_running_children(reports, check, store, engine):
    running = claim(store, "parts")
    check(CANCEL_BATCH)
    assert [job.ack() for job in running] == [False, False]
    assert count(store, engine, "true") == 0


def test_no_parent_starts_between_the_steps(reports, store, engine, target):
    step = for_engine(engine, CANCEL_BATCH).replace("1000", "1")
    while run_sql(CANCEL_BATCH, target, step)[0].endswith(("|f", "|0")):
        assert claim(store, "reports") == []
    assert count(store, engine, "true") == 0


def test_cancelling_the_children_ends_the_parent_unless_it_is_paused(reports, store):
    reports.pause()
    assert all(map(store.queue("parts").cancel, (3, 4)))
    assert claim(store, "reports") == []
    assert reports.get_job(2).state == "pending"
    reports.resume()
    assert claim(store, "reports") == []
    assert reports.get_job(2).last_error == "job 4 is cancelled"


def test_cancelling_the_parent_leaves_its_children(reports, check, store, engine):
    assert reports.cancel(1)
    check(CANCEL_BATCH.replace("-- 4|", "-- 0|"))
    assert count(store, engine, "true") == 3


def test_cancelling_the_inner_batch_ends_the_outer_parent(reports, check, store):
    check(CANCEL_BATCH.replace("'reports', 1", "'reports', 2").replace("-- 4|", "-- 3|"))
    assert is_gone(store.queue("parts"), 3, 4)
    assert [child.outcome for child in reports.get_children(1)] == ["cancelled"]
    assert claim(store, "reports") == []
    assert reports.get_job(1).last_error == "job 2 is cancelled"
