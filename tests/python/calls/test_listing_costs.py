"""The cost of a page of live jobs does not grow with the backlog."""

from __future__ import annotations

import sqlite3
from contextlib import closing

import psycopg
import pytest

from alkstore.calls import listings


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
