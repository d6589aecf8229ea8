"""An application and its dashboard run with the roles that docs/operations/roles.md recommends."""

import os
from contextlib import closing
from types import SimpleNamespace
from urllib.parse import urlsplit

import psycopg
import pytest

import alkstore
from alkstore.tasks import App, current_job
from alkstore.web import app as dashboard
from tests.python.documents.guides import ROLES
from tests.python.helpers import commands
from tests.python.helpers.html import SAME_ORIGIN_HEADERS, client
from tests.python.helpers.manual import blocks
from tests.python.helpers.waiting import until

pytestmark = pytest.mark.slow

PREFIX = f"shop_{os.getpid()}_"  # roles are server-wide
CREATE, MONITOR, NARROW = blocks(ROLES.read_text().replace("shop_", PREFIX), "sql")


@pytest.fixture
def urls(pg_url):
    server = urlsplit(pg_url)
    host = server.netloc.rpartition("@")[2]
    names = ("web", "worker", "monitor")
    with psycopg.connect(pg_url, autocommit=True) as owner:
        owner.execute(CREATE.replace("LOGIN", "LOGIN PASSWORD 'secret'") + MONITOR)
        yield {n: server._replace(netloc=f"{PREFIX}{n}:secret@{host}").geturl() for n in names}
        for name in names:
            owner.execute(f"DROP OWNED BY {PREFIX}{name}; DROP ROLE {PREFIX}{name}")


def shop(url):
    app = App(url, name="shop")
    app.history(keep_s=3600)
    app.limit("sums", concurrency=2)
    seen = set()

    @app.task(name="double", queue="sums", keep_result=True)
    def double(number: int) -> int:
        return 2 * number

    @app.task(name="total", keep_result=True)
    def total() -> int:
        broken.enqueue()
        return sum(child.result for child in current_job().child_results())

    @app.task(name="broken", max_attempts=1)
    def broken() -> None:
        raise ValueError("broken")

    @app.task(name="tick", schedule="@every 1s")
    def tick() -> None:
        seen.add("tick")

    @app.on_dead
    def report(dead) -> None:
        seen.add(dead.task)

    return SimpleNamespace(app=app, close=app.close, double=double, total=total, seen=seen)


def test_an_application_runs_with_the_recommended_roles(urls, capsys, caplog):
    with closing(shop(urls["web"])) as web, closing(shop(urls["worker"])) as worker:
        assert web.double.cancel(web.double.enqueue(0))
        parent = web.total.after(web.double.prepare(n) for n in (1, 2, 3)).enqueue()

        def work():
            worker.app.worker(burst=True).run()
            return worker.seen == {"tick", "broken"}

        until(work)
        assert web.total.wait(parent, timeout_s=60).result == 12
    assert "permission denied" not in caplog.text

    with client(dashboard(urls["monitor"], behind_login=True)) as browser:
        for name in ("", "queue", "job", "workers", "schedules", "streams"):
            answer = browser.get(f"/{name}", params={"queue": "default", "id": parent})
            assert answer.status_code == 200, name
        assert "ValueError" in browser.get("/dead").text
    with client(dashboard(urls["worker"], behind_login=True, write=True)) as browser:
        browser.post("/pause?queue=sums", headers=SAME_ORIGIN_HEADERS)
    with psycopg.connect(urls["monitor"]) as monitor:
        paused = monitor.execute("SELECT queue FROM alkstore.queue_stats WHERE paused")
        assert paused.fetchall() == [("sums",)]
        limits = monitor.execute("SELECT queue, concurrency FROM alkstore.limits")
        assert limits.fetchall() == [("sums", 2)]
    _, findings, errors = commands.run(capsys, "doctor", "--json", "--url", urls["monitor"])
    assert errors == ""
    assert "short sight" not in findings
    assert "missing grants" not in findings


def test_the_web_server_cannot_claim_and_monitoring_cannot_enqueue(urls):
    with alkstore.open(urls["web"]) as store, pytest.raises(psycopg.errors.InsufficientPrivilege):
        store.queue("q").claim_one("w")
    with (
        alkstore.open(urls["monitor"]) as store,
        pytest.raises(psycopg.errors.InsufficientPrivilege),
    ):
        store.queue("q").enqueue(1)


def test_a_narrowed_role_enqueues_but_no_longer_lists_jobs(urls, pg_url):
    with psycopg.connect(urls["web"], autocommit=True) as web:
        assert web.execute("TABLE alkstore.jobs").fetchall() == []
        with psycopg.connect(pg_url) as owner:
            owner.execute(NARROW)
        assert web.execute("SELECT alkstore.enqueue('q', '1')").fetchall() == [(1,)]
        with pytest.raises(psycopg.errors.InsufficientPrivilege):
            web.execute("TABLE alkstore.jobs")
