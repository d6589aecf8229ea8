"""The cost of a listing does not grow with the jobs that it leaves out."""

import sqlite3
from contextlib import closing

import psycopg
import pytest

from alkstore._calls import Round, listings
from tests.python.helpers.tiers import on_postgres, on_sqlite


def cost(target, listing):
    """Return the pages that PostgreSQL accesses, or SQLite's steps in tens, and the job count."""
    costs = []
    is_postgres = target.startswith("postgresql:")
    if is_postgres:
        connection = psycopg.connect(target, cursor_factory=psycopg.RawCursor)
    else:
        connection = sqlite3.connect(target)
        connection.execute("SELECT 1 FROM sqlite_schema").fetchall()
        connection.set_progress_handler(lambda: costs.append(1), 10)

    def execute(call):
        if is_postgres:
            explain = f"EXPLAIN (ANALYZE, BUFFERS, FORMAT JSON) {call.sql}"
            [[[plan]]] = connection.execute(explain, call.values)
            assert "JIT" not in plan
            costs.append(plan["Plan"]["Shared Hit Blocks"] + plan["Plan"]["Shared Read Blocks"])
        return call.read(connection.execute(call.sql, call.values).fetchall())

    with closing(connection):
        jobs = listing(execute)
    return sum(costs), len(jobs)


def fetched(connection, table):
    """Return how many rows of a table the transaction has read."""
    query = """
        SELECT seq_tup_read + idx_tup_fetch FROM pg_stat_xact_user_tables WHERE relname = %s"""
    return connection.execute(query, [table]).fetchone()[0]


@pytest.mark.slow
@pytest.mark.sync_only
def test_a_page_costs_the_same_with_ten_times_the_backlog(store, target):
    def measure(added):
        ids = store.queue("big").enqueue_batch(range(added))
        small = [store.queue(f"small {added}"), store.queue("big").tenant(added)]
        for queue in small:
            queue.enqueue_batch(range(5))
        store.queue("big").claim_batch("w", 5)
        with store.transaction() as tx:
            tx.connection.execute("ANALYZE")
        pages = [
            ("big", None, 0),
            ("big", "waiting", ids[added // 2]),
            ("big", "running", 0),
            *((queue.name, None, 0) for queue in small),
        ]
        return [cost(target, listings.live_jobs(store._calls, *page, 5)) for page in pages]

    for (before, _), (after, found) in zip(measure(10_000), measure(90_000), strict=True):
        assert found == 5
        assert after <= 2 * before + 50


@pytest.mark.slow
@pytest.mark.sync_only
def test_the_newest_dead_jobs_cost_the_same_among_ten_times_as_many(store, target):
    def measure(added):
        store.queue("q").enqueue_batch(range(added))
        jobs = store.queue("q").claim_batch("w", added)
        store._engine.run_round(Round({"q": [(job.id, 1, "fail", None, None) for job in jobs]}))
        with store.transaction() as tx:
            tx.connection.execute("ANALYZE")
        return cost(target, store._calls.dead_jobs("q", 10))

    (before, _), (after, found) = measure(300), measure(2700)
    assert found == 10
    assert after <= 2 * before + 10


@pytest.mark.slow
@pytest.mark.sync_only
def test_finished_jobs_cost_the_same_when_another_tenant_has_ten_times_as_many(store, target):
    queue = store.queue("q")
    queue.set_history(3600)

    def finish(tenant, count):
        queue.tenant(tenant).enqueue_batch([{"task": "t"}] * count)
        jobs = queue.tenant(tenant).claim_batch("w", count)
        queue.tenant(tenant).ack_batch(jobs)
        return jobs[count // 2].id

    def measure(added):
        middle = finish("big", added)
        with store.transaction() as tx:
            tx.connection.execute("ANALYZE")
        pages = [
            (name, task, after)
            for name, start in [("q/tenant=small", small), ("q/tenant=big", middle), ("q", middle)]
            for task in (None, "t")
            for after in (None, start)
        ]
        pages.append(("q/tenant=small", "no such task", None))
        return [cost(target, listings.finished_jobs(store._calls, *page, 5)) for page in pages]

    small = finish("small", 10)
    before, after = measure(500), measure(4500)
    assert [found for _, found in after] == [5] * 12 + [0]
    for (few, _), (many, _) in zip(before, after, strict=True):
        assert many <= 2 * few + 10


@pytest.mark.slow
@pytest.mark.sync_only
@on_postgres
def test_finished_jobs_cost_the_same_when_one_of_many_tenants_has_ten_times_as_many(store, target):
    """The planner expects the average tenant, which has fewer jobs than a page."""

    def rows_read(step):
        with psycopg.connect(target) as connection:
            connection.execute(f"""
                TRUNCATE alkstore._attempt;
                INSERT INTO alkstore._attempt (
                  job_id, attempt, run_at, claimed_at, ended_at, prune_at, outcome, worker_id,
                  payload, queue)
                SELECT i, 1, t, t, t, t, 'done', 'w', '{{"task": "t"}}',
                  'q/tenant=' || CASE WHEN i % 2 = 0 THEN 'large' ELSE (i % 1000)::text END
                FROM generate_series(1, 30000) i, to_timestamp(i) t
                WHERE i % 2 = 1 OR i % {step} = 0 ORDER BY i;
                ANALYZE alkstore._attempt""")
        with psycopg.connect(target) as connection:
            for task in (None, "t"):
                assert len(store.queue("q").finished_jobs(task=task, tx=connection)) == 100
            return fetched(connection, "_attempt")

    assert rows_read(step=2) <= 1.5 * rows_read(step=20)


@pytest.mark.slow
@pytest.mark.sync_only
@on_postgres
@pytest.mark.parametrize("plan", ["force_custom_plan", "force_generic_plan"])
def test_a_count_reads_only_the_jobs_of_its_queue(store, target, plan):
    store.queue("q-bulk").enqueue_batch(range(10_000))
    queue = store.queue("q")
    for source in (queue, queue.tenant("a")):
        source.enqueue_batch(range(10))
    with store.transaction() as tx:
        tx.connection.execute("ANALYZE")
    with psycopg.connect(target, prepare_threshold=0) as connection:
        connection.execute(f"SET plan_cache_mode = {plan}")
        assert queue.get_counts(tx=connection).ready == 20
        assert fetched(connection, "_job") < 100


@on_sqlite
@pytest.mark.sync_only
def test_the_tenants_of_other_queues_cost_nothing(store, target):
    def look_for_jobs(execute):
        assert execute(store._calls.next_due("m")) is None
        return execute(store._calls.active_tenants(["m"]))

    def measure(tenants):
        with store.transaction() as tx:
            for tenant in range(tenants):
                for other in "az":
                    store.queue(other).tenant(tenant).enqueue(1, delay_s=tenant % 2 * 600, tx=tx)
        return cost(target, look_for_jobs)

    store.queue("m").tenant("own").enqueue(1)
    steps, _ = measure(10)
    assert measure(100) == (steps, 1)
