"""A shard that stops answering, with and without the recipe of docs/operations/router.md."""

import os
import re
import threading
from collections.abc import Iterator
from datetime import UTC, datetime
from tempfile import NamedTemporaryFile
from urllib.parse import urlsplit

import psycopg
import pytest
from psycopg.conninfo import conninfo_to_dict

import alkstore
from alkstore.cli.worker_process import run
from alkstore.worker import state
from tests.harness import pgbouncer
from tests.harness.front import (
    configure_shards,
    remote_statement_timeouts,
    rows,
    set_statement_timeout,
    shards_of,
)
from tests.harness.proxy import Proxy
from tests.python.helpers.manual import ROOT, blocks
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import running

PAGE = (ROOT / "docs/operations/router.md").read_text()
RECIPE = PAGE.partition("## When a shard hangs")[2].partition("\n## ")[0]
HEALTHY, HANGING = "b/tenant=x", "b/tenant=v"  # on shard 0, which is the home of b, and on shard 1


@pytest.fixture
def shards(pg_url: str) -> list[str]:
    rows(pg_url, "SELECT alkstore_front.spread_tenants('b')")
    return shards_of(pg_url)


@pytest.fixture
def proxy(shards: list[str]) -> Iterator[Proxy]:
    """The way to shard 1, which hangs while the proxy swallows its traffic."""
    with Proxy("127.0.0.1", urlsplit(shards[1]).port) as proxy:
        yield proxy


@pytest.fixture
def pool_mode() -> str:
    return "session"


@pytest.fixture
def recipe(
    pg_url: str, pool_mode: str, shards: list[str], proxy: Proxy, monkeypatch: pytest.MonkeyPatch
) -> Iterator[None]:
    """Follow the page, with this test's addresses and role."""
    if pgbouncer.program() is None:
        pytest.skip("no pgbouncer")
    [ini], [alter_server] = blocks(RECIPE, "ini"), blocks(RECIPE, "sql")
    for n, url in enumerate([shards[0], proxy.url(shards[1])]):
        address = "host={host} port={port} dbname={dbname}".format_map(conninfo_to_dict(url))
        ini = ini.replace(f"host=shard{n} dbname=jobs", address)
    assert f"pool_mode = {pool_mode}" in RECIPE
    ini = ini.replace("pool_mode = session", f"pool_mode = {pool_mode}")
    [line] = re.findall(r'`(".*")` in `userlist.txt`', RECIPE)
    with NamedTemporaryFile("w") as users:  # PgBouncer's user cannot enter tmp_path
        print(line.replace("alkstore_owner", "postgres"), file=users, flush=True)
        os.chmod(users.name, 0o644)
        ini = ini.replace("/etc/pgbouncer/userlist.txt", users.name).replace("6432", "{port}")
        monkeypatch.setattr(pgbouncer, "CONFIGURATION", ini + "unix_socket_dir =\n")
        with pgbouncer.PgBouncer(proxy.port) as pooler:
            rows(pg_url, alter_server.replace("6432", str(pooler.port)))
            login = "OPTIONS (user 'postgres', password 'secret')"
            rows(pg_url, f"ALTER USER MAPPING FOR CURRENT_USER SERVER alkstore {login}")
            yield


@pytest.mark.slow
def test_a_hanging_shard_makes_a_worker_unready_but_not_unhealthy(
    pg_url: str, shards: list[str], proxy: Proxy, monkeypatch: pytest.MonkeyPatch
) -> None:
    configure_shards(pg_url, [shards[0], proxy.url(shards[1])])
    for module, name in [(state, "_STALL_S"), (state, "STUCK_S"), (run, "_SLOW_PROBE_S")]:
        monkeypatch.setattr(module, name, 1.5)
    monkeypatch.setattr(state, "_STALL_REPORTED_S", 0)
    monkeypatch.setattr(run, "_PROBE_INTERVAL_S", 0.1)
    with alkstore.open(pg_url) as store, running(store, {"b": print}, tenants=True) as thread:
        worker = thread._worker
        checks = run._HealthChecks(worker)
        threading.Thread(target=checks.probe, args=[worker.stop]).start()
        until(lambda: not checks._why_not_ready())
        with proxy:  # its end lets the worker stop
            proxy.swallows = True
            until(lambda: worker._health.problem() and not checks._why_not_live(), 25)
            assert checks._why_not_ready()


@pytest.mark.slow
@pytest.mark.usefixtures("recipe")
def test_with_pgbouncer_the_jobs_of_the_healthy_shard_run(
    pg_url: str, shards: list[str], proxy: Proxy, caplog: pytest.LogCaptureFixture
) -> None:
    rows(shards[0], f"ALTER DATABASE {urlsplit(shards[0]).path[1:]} SET datestyle = 'SQL, DMY'")
    ran: list[alkstore.JobHandle] = []
    with alkstore.open(pg_url) as store, running(store, {"b": ran.append}, tenants=True):
        healthy, hanging = store.queue(HEALTHY), store.queue(HANGING)
        due = datetime(2100, 1, 2, tzinfo=UTC)
        store.queue("c").enqueue(1, run_at=due)
        assert rows(pg_url, "SELECT alkstore.next_due('c')") == [(due,)]

        proxy.swallows = True
        with pytest.raises(alkstore.Unavailable, match="timeout"):
            hanging.enqueue("lost")
        until(lambda: "shard 1 is unreachable" in caplog.text)
        ids = [healthy.enqueue(n) for n in range(20)]
        until(lambda: not rows(shards[0], f"SELECT 1 FROM alkstore.jobs WHERE queue = '{HEALTHY}'"))
        assert sorted(job.id for job in ran) == ids


@pytest.mark.slow
@pytest.mark.parametrize("pool_mode", ["transaction"])
@pytest.mark.usefixtures("recipe")
def test_in_transaction_mode_a_worker_can_have_several_queues_on_the_hanging_shard(
    pg_url: str, proxy: Proxy, caplog: pytest.LogCaptureFixture
) -> None:
    names = "SELECT 'q' || n FROM generate_series(1, 20) n"
    hanging = rows(pg_url, f"{names} WHERE alkstore_front.queue_shard('q' || n) = 1 LIMIT 3")
    ran: list[alkstore.JobHandle] = []
    handlers = {queue: ran.append for (queue,) in [*hanging, ("c",)]}
    with alkstore.open(pg_url) as store, psycopg.connect(pg_url, autocommit=True) as idle:
        idle.execute("SELECT alkstore.next_due(%s)", hanging[0])
        proxy.swallows = True
        with running(store, handlers):
            ids = [store.queue("c").enqueue(n) for n in range(20)]
            until(lambda: len(ran) == 20 and "claim failed" in caplog.text)
        assert sorted(job.id for job in ran) == ids


@pytest.mark.parametrize("pool_mode", ["session", "transaction"])
@pytest.mark.usefixtures("recipe")
def test_pgbouncer_disables_the_statement_timeout_of_a_shard(
    pg_url: str, shards: list[str]
) -> None:
    for shard in shards:
        set_statement_timeout(shard)
    for _ in range(3):  # later sessions reuse PgBouncer's connections
        assert remote_statement_timeouts(pg_url, "alkstore") == ["0", "0"]
