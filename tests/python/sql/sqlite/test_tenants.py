"""Tenants on SQLite: costs, idle calls, lost tables and the upgrade."""

import sqlite3
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

import alkstore
from alkstore._calls import sqlite as sqlite_calls
from tests.harness import releases
from tests.harness.features import use_every_feature
from tests.python.sql.sqlite_plans import DELAYED, READY, Database

pytestmark = pytest.mark.slow


def test_calls_cost_the_same_behind_any_backlog() -> None:
    """[active-tenants] [plans]"""
    claim = """
        INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q/tenant=a', 'w')
        RETURNING (SELECT count(*) FROM alkstore_claimed)"""
    sweep = "INSERT INTO alkstore_sweep_expired(queue) VALUES ('q')"
    active = "SELECT tenant_queue FROM alkstore_active_tenants WHERE queue = 'q'"
    calls: dict[str, tuple[str, list[Any]]] = {
        "active_tenants": (active, [("q/tenant=a",)]),
        "first claim": (claim, [(1,)]),
        "second claim": (claim, [(1,)]),
        "sweep": (sweep, []),
    }
    database = Database()
    database.connection.execute("INSERT INTO alkstore_set_limit VALUES ('q/tenant=', 8, 8, 1)")
    costs = []
    for count in (100, 20_000):
        for kind, tenant in ((READY, "a"), (DELAYED, "b")):
            database.store(kind, count, expires_at="2000000000")
            database.connection.execute(
                "UPDATE __alkstore_job_2 SET queue = ? WHERE queue = 'q'", [f"q/tenant={tenant}"]
            )
        costs.append(database.costs(calls))
    assert costs[0] == costs[1]
    database.connection.close()


def test_calls_that_change_nothing_write_nothing(tmp_path: Path) -> None:
    """[idle]"""
    path = tmp_path / "app.db"
    with alkstore.open(path) as store, closing(sqlite3.connect(path)) as observer:
        queue = store.queue("q")
        full, delayed, paused = map(queue.tenant, ("full", "delayed", "paused"))
        queue.set_limit(concurrency=1, per_tenant=True)
        full.enqueue_batch([1, 2])
        delayed.enqueue(1, delay_s=3600)
        paused.enqueue(1)
        paused.pause()
        assert [len(full.claim_batch("w", 2)) for _ in range(2)] == [1, 0]
        before = observer.execute("PRAGMA data_version").fetchall()
        for tenant in (full, delayed, paused, queue.tenant("unknown")):
            assert tenant.claim_one("w") is None
            assert not tenant.set_limit()
        with store.transaction() as tx:
            claim = "INSERT INTO alkstore_claim_with_capacity(queue, worker_id) VALUES (?, 'w')"
            tx.connection.executemany(claim, [[delayed.name], [paused.name]])
        assert not queue.set_limit(concurrency=1, per_tenant=True)
        assert queue.sweep_expired() == (0, 0)
        assert queue.active_tenants() == ["full"]
        assert observer.execute("PRAGMA data_version").fetchall() == before


def test_queue_reads_work_in_a_file_that_django_has_not_migrated() -> None:
    with closing(sqlite3.connect(":memory:", isolation_level=None)) as database:

        def execute(call):
            return call.read(database.execute(call.sql, call.values).fetchall())

        database.executescript(releases.installer(releases.releases()[-1], "sqlite"))
        enqueue = "INSERT INTO alkstore_enqueue(queue, payload) VALUES (?, '1')"
        database.executemany(enqueue, [["q/tenant=b"], ["q/tenant=a"], ["other/tenant=c"]])
        assert sqlite_calls.active_tenants(["q"])(execute) == ["q/tenant=a", "q/tenant=b"]
        assert sqlite_calls.next_due("q")(execute) is None
        assert sqlite_calls.dead_jobs("q", 1)(execute) == []


def test_a_queue_inherits_limits_after_an_upgrade_from_0_11_0(tmp_path: Path) -> None:
    path = tmp_path / "app.db"
    with closing(sqlite3.connect(path)) as database:
        database.executescript(releases.installer("0.11.0", "sqlite"))
        use_every_feature(path)
        database.executescript("""
            INSERT INTO alkstore_set_limit(queue, concurrency) VALUES ('q/tenant=own', 3);
            INSERT INTO alkstore_enqueue(queue, payload) SELECT 'q/tenant=a', value
            FROM json_each('["1", "2", "3"]');
            INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q/tenant=a', 'w')""")
    alkstore.install(path)
    with alkstore.open(path) as store:
        queue = store.queue("q")
        queue.set_limit(concurrency=2, per_tenant=True)
        assert [job.payload for job in queue.tenant("a").claim_batch("w", 9)] == [2]
        assert queue.tenant("own").get_limit() == (3, None, None)


@pytest.mark.parametrize(
    ("table", "own_limit", "claimed"),
    [("__alkstore_queue_limit", None, 2), ("__alkstore_inherited_limit", (1, None, None), 0)],
)
def test_a_tenant_after_the_loss_of_a_table(
    tmp_path: Path, table: str, own_limit: object, claimed: int
) -> None:
    """Without the list of inherited limits, a tenant keeps its copy as its own limits."""
    path = tmp_path / "app.db"
    with alkstore.open(path) as store:
        queue = store.queue("q")
        queue.set_limit(concurrency=1, per_tenant=True)
        queue.tenant("a").enqueue_batch([1, 2, 3])
        assert len(queue.tenant("a").claim_batch("w", 9)) == 1
    with closing(sqlite3.connect(path)) as database:
        database.execute(f"DROP TABLE {table}")
        with pytest.raises(alkstore.MissingObjects):
            alkstore.install(path)
        assert alkstore.install(path, accept_data_loss=True)
        assert database.execute("SELECT * FROM __alkstore_inherited_limit").fetchall() == []
    with alkstore.open(path) as store:
        tenant = store.queue("q").tenant("a")
        assert (tenant.get_limit(), len(tenant.claim_batch("w", 9))) == (own_limit, claimed)
