"""Run the router examples of docs/operations/router.md."""

import re
import subprocess
from datetime import UTC, datetime

import psycopg
import pytest
from psycopg.conninfo import make_conninfo

import alkstore
from tests.harness.front import (
    psql,
    remote_statement_timeouts,
    rows,
    set_statement_timeout,
    shards_of,
)
from tests.python.conftest import Databases
from tests.python.helpers.manual import ROOT, blocks, run
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import running

PAGE = (ROOT / "docs/operations/router.md").read_text()
RANGE = int(re.findall(r"`job_id / (\d+)`", PAGE)[0])


def test_the_examples_spread_a_hot_queue_and_add_a_shard(
    pg_url: str, empty_pg_url: str, databases: Databases
) -> None:
    third = databases.create(databases.template)
    shards = [*shards_of(pg_url), databases.url(third)]
    second = databases.create()
    hosts = {"front": empty_pg_url, "front2": databases.url(second)}
    hosts |= {f"shard{n}": url for n, url in enumerate(shards)}
    rows(shards[2], f"ALTER DATABASE {third} SET datestyle = 'SQL, DMY'")
    [(name, user)] = rows(empty_pg_url, "SELECT current_database(), current_user")
    page = PAGE.replace("DATABASE jobs", f"DATABASE {name}").replace("'postgres'", f"'{user}'")
    for host, url in hosts.items():
        page = page.replace(f"host={host} dbname=jobs", make_conninfo(url, sslmode="disable"))
    configure_shards, tenants, notices, add_shard, grow, *rest = blocks(page, "sql")
    move_tenant, _, routers, spread, produce, move = rest  # test_hanging_shard.py runs the second
    (generate,) = (f"cd {ROOT} && {line}" for line in blocks(page, "sh"))

    for url in hosts.values():
        set_statement_timeout(url)

    with psycopg.connect(empty_pg_url, autocommit=True) as connection:
        connection.execute(configure_shards)
        assert run(generate) == ""
        connection.execute(notices + tenants + spread + produce * 50)
        with alkstore.open(empty_pg_url) as store:
            done: list[alkstore.JobHandle] = []
            with running(store, {"clicks/0": done.append, "clicks/1": done.append}):
                until(lambda: not connection.execute("TABLE alkstore.jobs").fetchall())
            assert len({job.id for job in done}) == len(done) == 100
            places = {(job.queue, job.id // RANGE) for job in done}
            assert places == {("clicks/0", 0), ("clicks/1", 1)}

            reports = store.queue("reports")
            old = reports.enqueue("before") // RANGE
            connection.execute(add_shard)
            assert run(generate) == ""
            assert reports.enqueue("still") // RANGE == old
            due = datetime(2100, 1, 2, tzinfo=UTC)
            assert store.queue("clicks/2").enqueue(1, run_at=due) == 2 * RANGE + 1
            assert rows(empty_pg_url, "SELECT alkstore.next_due('clicks/2')") == [(due,)]
            connection.execute(move)
            assert reports.enqueue("after") == 2 * RANGE + 2
            assert [job.payload for job in reports.claim_batch("w", 9)] == ["after"]
            connection.execute(tenants.replace("emails", "exports"))
            for queue, expected in {"emails": {0, 1}, "exports": {0, 1, 2}}.items():
                ids = [store.queue(f"{queue}/tenant={n}").enqueue(1) for n in range(20)]
                assert {job_id // RANGE for job_id in ids} == expected

            psql(hosts["front2"], subprocess.check_output(["pg_dump", empty_pg_url], text=True))
            rows(hosts["front2"], routers)
            connection.execute(routers)
            assert remote_statement_timeouts(empty_pg_url, "alkstore") == ["0"] * 3
            assert remote_statement_timeouts(empty_pg_url, "alkstore_routers") == ["0"] * 2
            rows(hosts["front2"], grow)
            ids = [store.queue(f"emails/tenant={n}").enqueue(1) for n in range(40)]
            assert {job_id // RANGE for job_id in ids[:20]} == {0, 1}
            assert {job_id // RANGE for job_id in ids[20:]} == {0, 1, 2}
            rows(hosts["front2"], move_tenant)
            assert store.queue("emails/tenant=acme").enqueue(1) // RANGE == 1
    with alkstore.open(shards[old]) as store:
        left = store.queue("reports").claim_batch("w", 9)
        assert [job.payload for job in left] == ["before", "still"]
    databases.drop(third)
    databases.drop(second)


def test_a_call_that_is_cancelled_on_its_shard_ends(pg_url: str) -> None:
    [option] = re.findall(r"(query_timeout) '\d+'", blocks(PAGE, "sql")[0])
    cancel = """
        CREATE FUNCTION cancel() RETURNS trigger LANGUAGE plpgsql
        AS 'BEGIN PERFORM pg_cancel_backend(pg_backend_pid()), pg_sleep(60); END';
        CREATE TRIGGER cancel BEFORE INSERT ON alkstore._job EXECUTE FUNCTION cancel()"""
    rows(shards_of(pg_url)[0], cancel)
    rows(pg_url, f"ALTER SERVER alkstore OPTIONS ({option} '1')")
    for _ in range(5):  # whether PL/Proxy misses the reply depends on how its packets arrive
        with pytest.raises(psycopg.OperationalError, match=r"query timeout|user request"):
            rows(pg_url, "SET statement_timeout = '60s'; SELECT alkstore.enqueue('b', '1')")
