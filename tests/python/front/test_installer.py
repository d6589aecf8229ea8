"""Running the installer on a router, and recovering a router that an older one has overwritten."""

from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest

import alkstore
from tests.harness import front, releases
from tests.harness.front import psql, rows
from tests.python.conftest import Databases
from tests.python.helpers.every_call import make_every_call
from tests.python.helpers.waiting import until

PAYLOADS = "SELECT payload::text FROM alkstore.jobs"


@pytest.fixture
def router(databases: Databases, empty_pg_url: str) -> Iterator[str]:
    """A router of 0.21.1, whose shard has a job and is already upgraded."""
    name = databases.create()
    shard = databases.url(name)
    rows(shard, releases.installer("0.21.1", "postgres"))
    front.configure_shards(empty_pg_url, [shard])
    generator = releases.unpacked("0.21.1") / "alkstore/sql/postgres/front.sql"
    psql(empty_pg_url, psql(shard, f"\\i '{generator}'"))
    rows(empty_pg_url, "SELECT alkstore.enqueue('on shard', '1')")
    alkstore.install(shard)
    yield empty_pg_url
    databases.drop(name)


def front_script(router: str) -> str:
    return psql(front.shards_of(router)[0], f"\\i '{front.GENERATOR}'")


def test_the_installer_refuses_an_older_router(router: str) -> None:
    with pytest.raises(alkstore.VersionMismatch, match=r"each shard.*front\.sql"):
        alkstore.open(router)
    with pytest.raises(alkstore.Unavailable, match=r"is a router.*front\.sql"):
        alkstore.install(router, accept_data_loss=True)
    assert rows(router, PAYLOADS) == [("1",)]
    psql(router, front_script(router))
    alkstore.open(router).close()


def test_front_sql_does_not_hide_what_an_overwritten_router_has_stored(router: str) -> None:
    rows(router, releases.installer("0.24.1", "postgres"))
    use = """
        SELECT alkstore.enqueue('q', '2') FROM generate_series(1, 2);
        SELECT alkstore.fail(queue, job_id, attempt, 'no') FROM alkstore.claim('q', 'w');
        SELECT alkstore.schedule('s', '@every 1h', 'q', '1'), alkstore.publish('s', '1')"""
    rows(router, use)
    script = front_script(router)
    rows(router, "CREATE TABLE saved_jobs AS TABLE alkstore._job")
    for table in ["_job", "_dead_job", "_schedule", "_event"]:
        with pytest.raises(RuntimeError, match=rf"no shard has: alkstore\.{table} \(1\)"):
            psql(router, script)
        assert rows(router, f"DELETE FROM alkstore.{table} RETURNING 1") == [(1,)]
    with pytest.raises(RuntimeError, match=r"^WARNING: .* overwritten"):
        psql(router, script)
    rows(router, "SELECT alkstore.enqueue(queue, payload) FROM saved_jobs ORDER BY id")
    assert sorted(rows(router, PAYLOADS)) == [("1",), ("2",)]
    rows(router, "SELECT alkstore.cancel(queue, job_id) FROM alkstore.jobs")
    psql(router, script)  # it warns only once
    with psycopg.connect(router, autocommit=True) as connection:
        make_every_call(connection)


def test_front_sql_does_not_hide_a_concurrent_enqueue(router: str) -> None:
    rows(router, releases.installer("0.24.1", "postgres"))
    script, enqueue = front_script(router), "SELECT alkstore.enqueue('q', '2')"
    waiting = """
        SELECT 1 FROM pg_stat_activity
        WHERE datname = current_database() AND wait_event = 'relation'"""
    with ThreadPoolExecutor() as pool, psycopg.connect(router) as producer:
        producer.execute(enqueue)
        upgrade = pool.submit(psql, router, script)
        until(lambda: rows(router, waiting) or upgrade.done())
        producer.commit()
        assert "alkstore._job (1)" in str(upgrade.exception())

        producer.execute("DELETE FROM alkstore._job")
        upgrade = pool.submit(psql, router, script)
        until(lambda: rows(router, waiting))
        late = pool.submit(rows, router, enqueue)
        until(lambda: len(rows(router, waiting)) == 2)
        producer.commit()
        assert "ERROR" not in str(upgrade.exception())
        assert isinstance(late.exception(), psycopg.errors.CheckViolation)
