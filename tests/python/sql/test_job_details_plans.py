"""A filter on the queue of a job details view does not read the jobs of other queues."""

import pytest

from alkstore._ops.connections import connect_views
from tests.python.helpers.job_mixes import add_history, cost, fill

pytestmark = pytest.mark.slow

BACKLOG = 20_000
LIMITS = {"sqlite": 15_000, "postgres": 200}  # less than a scan
TABLES = {
    "sqlite": ("__alkstore_job_2", "__alkstore_dead_job", "__alkstore_attempt"),
    "postgres": ("alkstore._job", "alkstore._dead_job", "alkstore._attempt"),
}
QUERIES = [
    f"SELECT {columns} FROM alkstore.{kind}_job_details WHERE queue {test} {rest}"
    for kind in ("live", "dead", "finished")
    for columns, test, rest in [
        ("*", "= 'small'", "ORDER BY job_id LIMIT 10"),
        ("tenant, task, count(*)", "IN ('small', 'none')", "GROUP BY 1, 2"),
    ]
]


@pytest.mark.parametrize("mix", ["ready", "delayed", "waiting", "expired", "dead", "tenants"])
def test_other_queues_are_not_read(store, engine, target, mix):
    def execute(sql):
        with store.transaction() as tx:
            tx.connection.execute(sql)

    with connect_views(target, "alkstore") as views:
        fill(store, views, "ready" if mix == "tenants" else mix, BACKLOG)
        add_history(store, views, 1, BACKLOG if mix == "dead" else 2)
        live, dead, history = TABLES[engine]
        for table, key in [(live, "id"), (dead, "id"), (history, "job_id")]:
            for name in ("small", "small/tenant=a"):
                first = f"SELECT min({key}) FROM {table} WHERE queue <> 'small'"
                execute(f"UPDATE {table} SET queue = '{name}' WHERE {key} = ({first})")
        if mix == "tenants":
            execute(f"UPDATE {live} SET queue = 'q/tenant=' || (id / 2) WHERE queue = 'q'")
        for _ in range(2):
            for sql in QUERIES:
                assert len([*views.rows(sql, ())]) == 2
                spent = cost(views, lambda sql=sql: [*views.rows(sql, ())])
                assert 0 < spent <= LIMITS[engine], sql
            execute("ANALYZE")
