"""The search for queues whose jobs all wait for a serial key stays cheap with many tenants."""

import psycopg
import pytest

pytestmark = pytest.mark.slow

TENANTS = 300


def test_the_cost_does_not_depend_on_the_statistics(pg_url):
    def plan():
        explain = "EXPLAIN (ANALYZE, BUFFERS, FORMAT JSON) TABLE alkstore._held_by_keys"
        [([explained],)] = connection.execute(explain)
        return explained["Plan"]

    def enqueue(queue, jobs):
        call = f"alkstore.enqueue({queue}, '1', serial_key => 'k' || i)"
        connection.execute(f"SELECT count({call}) FROM generate_series(1, {jobs}) i")

    with psycopg.connect(pg_url) as connection:
        enqueue("'q'", 2000)
        connection.execute("ANALYZE alkstore._job, alkstore._keyed_job")
        enqueue("'q/tenant=' || i", TENANTS)
        assert plan()["Shared Hit Blocks"] < 10 * TENANTS
        connection.execute("ANALYZE alkstore._job, alkstore._keyed_job")
        assert plan()["Total Cost"] < 1000
