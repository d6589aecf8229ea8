"""Workers, apps and tools on a queue whose tenants are spread over a router's shards."""

import json
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from typing import Any
from unittest.mock import Mock

import pytest
from psycopg.conninfo import conninfo_to_dict
from starlette.testclient import TestClient

import alkstore
import alkstore.web
from alkstore._consume import tenant_listing
from alkstore.cli.worker_process import run
from alkstore.tasks import App
from alkstore.tasks.core import waiting
from tests.harness.front import rows, shards_of
from tests.python.helpers.clock import Clock
from tests.python.helpers.outage import outage
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import running

TENANTS = "x", "v"  # on shard 0, which is the home of the queue b, and on shard 1
UNSPREAD = "c", "a"  # queues on shard 0 and on shard 1
JOBS = "SELECT job_id FROM alkstore.jobs"
either_shard = pytest.mark.parametrize("down", [0, 1], ids=["home", "other"])


@pytest.fixture(autouse=True)
def shards(pg_url: str, monkeypatch: pytest.MonkeyPatch) -> list[str]:
    monkeypatch.setattr(tenant_listing, "_FIND_TENANTS_S", 0.1)
    rows(pg_url, "SELECT alkstore_front.spread_tenants('b')")
    return shards_of(pg_url)


class Shop:
    """An app that declares every kind of setting, and records what it runs."""

    def __init__(self, url: str, concurrency: int = 1) -> None:
        self.app = app = App(url, name="shop")
        self.ran: list[str] = []
        self.dead: list[str] = []
        self.ticked = threading.Event()

        @app.task(name="work", queue="b", keep_result=True)
        def work(text: str) -> str:
            if text == "fail":
                raise alkstore.Fail(text)
            self.ran.append(text)
            return text

        @app.task(name="tick", queue="b", schedule="@every 1s")
        def tick() -> None:
            self.ticked.set()

        self.work = work
        app.on_dead(lambda job: self.dead.append(job.tenant))
        app.history("b", keep_s=600)
        app.limit("b", concurrency=concurrency, per_tenant=True)

    @contextmanager
    def serving(self) -> Iterator[alkstore.Worker]:
        stop = alkstore.StopToken()
        with self.app.store, ThreadPoolExecutor() as pool:
            worker = self.app.worker(stop=stop, sweep_s=1, poll_s=1)
            ended = pool.submit(worker.run)
            try:
                yield worker
            finally:
                stop.set()
                ended.result()


def schedule_work(shards: list[str], shard: int) -> None:
    job = f"'b/tenant={TENANTS[shard]}', '{json.dumps({'task': 'work', 'args': ['scheduled']})}'"
    rows(shards[shard], f"SELECT alkstore.schedule('s', '@every 1s', {job})")


def python(*arguments: str) -> str:
    command = [sys.executable, *arguments]
    return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True, timeout=90).stdout


def test_an_app_and_the_tools_cover_every_shard(pg_url: str, shards: list[str]) -> None:
    shop = Shop(pg_url)
    python("-m", "alkstore", "pause", "b", "--url", pg_url)
    ids = {tenant: shop.work.using(tenant=tenant).enqueue(tenant) for tenant in TENANTS}
    for tenant in TENANTS:
        shop.work.using(tenant=tenant).enqueue("fail")
        shop.app.store.queue(f"b/tenant={tenant}").enqueue("expires", expires_s=1)
    with shop.serving():
        for shard in shards:
            until(lambda url=shard: rows(url, "TABLE alkstore.dead_jobs"))  # by a sweep
            assert rows(shard, "SELECT concurrency FROM alkstore.limits") == [(1,)]
        assert not shop.ran
        shop.app.store.queue("b").resume()
        until(lambda: len(shop.dead) == 4 and shop.ticked.is_set())
        assert sorted(shop.dead) == sorted(2 * TENANTS)
        until(lambda: len(shop.ran) == 2)
    with (shop := Shop(pg_url)).app.store:
        for tenant, job_id in ids.items():
            assert shop.work.using(tenant=tenant).get_status(job_id).result == tenant
    assert [len(rows(shard, "TABLE alkstore.schedules")) for shard in shards] == [1, 0]
    assert '"dead": 4' in python("-m", "alkstore", "stats", "--json", "--url", pg_url)
    with TestClient(
        alkstore.web.app(pg_url, behind_login=True), base_url="http://localhost"
    ) as client:
        assert client.get("/").is_success
        assert str(ids["v"] + 1) in client.get("/dead?queue=b").text


@pytest.mark.parametrize("shard", [0, 1])
def test_the_base_queue_reads_a_job_on_any_shard(
    pg_url: str, shards: list[str], shard: int
) -> None:
    with alkstore.open(pg_url) as store, alkstore.open(shards[shard]) as direct:
        base, own = store.queue("b"), direct.queue("b").tenant(TENANTS[shard])
        base.set_history(600)
        parent, *children = own.enqueue_batch(range(3))
        own.add_children(parent, own.name, children)
        assert own.claim_batch("w", 1)[0].ack()
        assert base.get_progress(parent) == store.queue("a").get_progress(parent) == (1, 0, 0)
        other = base.tenant(TENANTS[1 - shard])
        assert other.get_progress(parent).state is None
        with outage(shards[1 - shard]):
            assert base.get_job(parent).queue == base.get_status(parent).queue == own.name
            assert [each.outcome for each in base.get_history(children[0])] == ["done"]


@either_shard
def test_an_outage_does_not_fail_the_waits_for_another_shard(
    pg_url: str, shards: list[str], down: int
) -> None:
    with alkstore.open(pg_url) as store:
        queues = [*map(store.queue("b").tenant, TENANTS)]
        ids = [queue.enqueue(1) for queue in queues]
        assert queues[1 - down].claim_one("w").fail()
        waiters = [waiting._Waiter("b", job_id, None, Mock()) for job_id in ids]
        with outage(shards[down]):
            waiting._Poller(store)._read(waiters)
            assert queues[1 - down].get_status(ids[down]).state == "unknown"
        assert (waiters[1 - down].outcome().state, waiters[down].is_over) == ("dead", False)


@either_shard
def test_a_busy_worker_finishes_the_jobs_of_the_other_shard(
    pg_url: str, shards: list[str], down: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    each = "generate_series(1, 400) t, generate_series(1, 2)"
    rows(pg_url, f"SELECT alkstore.enqueue('b/tenant=' || t, '1') FROM {each}")
    expected, is_down = sorted(rows(pg_url, JOBS)), threading.Event()
    ran: list[tuple[int]] = []
    failures: list[object] = []

    def handle(job: Any) -> None:
        ran.append((job.id,))
        assert is_down.wait(60)

    with alkstore.open(pg_url) as store:
        is_outage = store._engine.is_outage
        monkeypatch.setattr(
            store._engine, "is_outage", lambda e: failures.append(e) or is_outage(e)
        )
        with running(store, {"b": handle}, tenants=True, concurrency=32):
            until(lambda: len(ran) == 32)
            with outage(shards[down]):
                is_down.set()
                started_at = time.monotonic()
                until(lambda: not rows(shards[1 - down], JOBS))
                assert len(failures) < 200 + 20 * (time.monotonic() - started_at)
            until(lambda: not rows(pg_url, JOBS))
    assert sorted(ran) == expected


@either_shard
def test_an_idle_worker_finds_tenants_during_an_outage(
    pg_url: str,
    shards: list[str],
    down: int,
    monkeypatch: pytest.MonkeyPatch,
    caplog: pytest.LogCaptureFixture,
) -> None:
    monkeypatch.setattr(tenant_listing, "_IDLE_AFTER_S", 0.5)
    monkeypatch.setattr(
        tenant_listing, "has_work", idle_check := Mock(wraps=tenant_listing.has_work)
    )
    ran: list[Any] = []
    with alkstore.open(pg_url) as store, running(store, {"b": ran.append}, tenants=True):
        until(lambda: idle_check.called)
        with outage(shards[down]):
            until(lambda: f"shard {down} is unreachable" in caplog.text)
            store.queue(f"b/tenant={TENANTS[1 - down]}").enqueue(1)
            until(lambda: ran)
        store.queue(f"b/tenant={TENANTS[down]}").enqueue(1)
        until(lambda: len(ran) == 2)


@either_shard
def test_a_worker_fires_schedules_and_stays_ready_during_an_outage(
    pg_url: str, shards: list[str], down: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(run, "_PROBE_INTERVAL_S", 0.1)
    shop = Shop(pg_url)
    assert rows(pg_url, f"SELECT alkstore_front.queue_shard('{UNSPREAD[down]}')") == [(down,)]
    shop.app.task(name="other", queue=UNSPREAD[down])(lambda: None)
    with shop.serving() as worker:
        until(shop.ticked.is_set)
        checks = run._HealthChecks(worker)
        with outage(shards[down]):
            schedule_work(shards, 1 - down)
            until(lambda: len(shop.ran) >= 2)
            threading.Thread(target=checks.probe, args=[worker.stop]).start()
            until(lambda: not worker._health.claims_succeed and not checks._why_not_ready())
            with outage(shards[1 - down]):
                until(lambda: checks._why_not_ready() == "the database is not answering")


@either_shard
def test_an_app_starts_during_an_outage_if_its_settings_are_stored(
    pg_url: str, shards: list[str], down: int, caplog: pytest.LogCaptureFixture
) -> None:
    first, changed, same = Shop(pg_url), Shop(pg_url, concurrency=2), Shop(pg_url)
    with first.app.store:
        first.app.worker(burst=True, scheduler=False).run()
    with ExitStack() as stack:
        with outage(shards[down]):
            for text in ("up", "fail"):
                same.work.using(tenant=TENANTS[1 - down]).enqueue(text)
            with changed.serving() as worker:
                until(lambda: "cannot set the limit" in caplog.text)
                until(lambda: "declarations" in run._HealthChecks(worker)._why_not_ready())
            assert not changed.ran
            stack.enter_context(same.serving())
            schedule_work(shards, 1 - down)
            until(lambda: {*same.ran} == {"up", "scheduled"} and same.dead)
        same.work.using(tenant=TENANTS[down]).enqueue("back")
        until(lambda: "back" in same.ran and same.ticked.is_set())


DJANGO = """
import json, os, signal, sys, time, django
from django.conf import settings
from django.core.management import call_command

settings.configure(
    INSTALLED_APPS=["alkstore.django"],
    DATABASES={
        "default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"},
        "jobs": json.loads(sys.argv[1]),
    },
    ALKSTORE_DATABASE="jobs",
    ALKSTORE_HISTORY=600,
    TASKS={"default": {"BACKEND": "alkstore.django.tasks.AlkstoreBackend", "QUEUES": ["b"]}},
)
django.setup()
call_command("migrate", verbosity=0)
from alkstore.django import store
from django.tasks import signals, task

left = {(tenant, status) for tenant in sys.argv[2:] for status in ("SUCCESSFUL", "FAILED")}

@task(queue_name="b")
def work(tenant):
    return tenant

def finished(task_result, **_):
    left.remove((task_result.args[0], task_result.status))
    if not left:
        os.kill(os.getpid(), signal.SIGTERM)

signals.task_finished.connect(finished)
results = [work.using(tenant=tenant).enqueue(tenant) for tenant in sys.argv[2:]]
for tenant in sys.argv[2:]:
    payload = {"task": "__main__.work", "args": [tenant]}
    queue = store.queue(f"b/tenant={tenant}")
    expires_at = queue.get_job(queue.enqueue(payload, expires_s=1)).expires_at
while time.time() < expires_at.timestamp() + 1:  # only a notice can report an expired job
    time.sleep(0.1)
call_command("alkstore_worker", "--concurrency", "1", "--sweep-s", "1")
print(*(work.get_result(result.id).return_value for result in results))
try:
    work.after([work.prepare("child")]).enqueue("parent")
except Exception as error:
    assert "a batch needs a transaction" in str(error), error
"""


def test_django_serves_the_tenants_of_the_shards_that_are_up(
    pg_url: str, shards: list[str]
) -> None:
    database = {key.upper().removeprefix("DB"): it for key, it in conninfo_to_dict(pg_url).items()}
    settings = json.dumps(database | {"ENGINE": "django.db.backends.postgresql"})
    rows(pg_url, "SELECT alkstore_front.spread_notices('django_signals')")
    assert python("-c", DJANGO, settings, *TENANTS).split()[-2:] == [*TENANTS]
    with outage(shards[0]):
        python("-c", DJANGO, settings, TENANTS[1])
    assert rows(pg_url, "SELECT state FROM alkstore.jobs") == 3 * [("dead",)]


@either_shard
def test_a_result_for_a_failed_shard_does_not_hold_the_handler(
    pg_url: str, shards: list[str], down: int
) -> None:
    shop, is_down = Shop(pg_url), threading.Event()
    healthy = shop.work.using(tenant=TENANTS[1 - down])

    @shop.app.task(name="stranded", queue="b", keep_result=True)
    def stranded() -> bool:
        shop.ran.append("stranded")
        return is_down.wait(60)

    with shop.serving():
        job_id = stranded.using(tenant=TENANTS[down]).enqueue()
        until(lambda: shop.ran)
        with outage(shards[down]):
            is_down.set()
            assert healthy.wait(healthy.enqueue("up"), timeout_s=60).result == "up"
        assert stranded.wait(job_id, timeout_s=60).result is True
    assert shop.ran == ["stranded", "up"]


def test_end_claims_reaches_the_tenants_on_every_shard(pg_url: str) -> None:
    for queue in *UNSPREAD, *(f"b/tenant={tenant}" for tenant in TENANTS):
        rows(pg_url, f"SELECT alkstore.enqueue('{queue}', '1')")
        rows(pg_url, f"SELECT alkstore.claim('{queue}', 'dead')")
    ended = "SELECT alkstore.end_claims(q, 'dead') FROM unnest('{a, b, c, b}'::text[]) q"
    assert rows(pg_url, ended) == [(1,), (2,), (1,), (0,)]


def test_declined_jobs_refund_their_rate_and_are_reported_on_every_shard(pg_url: str) -> None:
    app, ran = App(pg_url), []
    app.task(lambda name: ran.append(name), name="work", queue="b")
    app.task(lambda: None, name="other", queue="a")
    app.limit("a", rate=1, per_s=3600)
    app.limit("b", rate=1, per_s=3600, per_tenant=True)
    for url in shards_of(pg_url):  # so that the declined jobs do not become due again
        Clock(url).advance(3 * 10**9)
    with app.store as store:
        queues = [store.queue("a"), *map(store.queue("b").tenant, TENANTS)]
        declined = {queue.enqueue({"task": "added"}): queue for queue in queues}
        for queue in queues:
            queue.enqueue({"task": "work", "args": [queue.name]})
        app.worker(burst=True).run()
        assert sorted(ran) == sorted(queue.name for queue in queues)
        assert all("'added'" in queue.get_status(id).error for id, queue in declined.items())
    found = "SELECT subject, detail FROM alkstore.doctor WHERE finding = 'unrunnable jobs'"
    assert {name: text.count("'added'") for name, text in rows(pg_url, found)} == {"a": 1, "b": 2}
