import asyncio
import json
from functools import partial
from http.server import BaseHTTPRequestHandler, HTTPServer
from threading import Thread

import pytest
import service
from fastapi.testclient import TestClient
from service import app, tasks

from alkstore.testing import adrain, enqueued, use_database


class Receiver(BaseHTTPRequestHandler):
    def do_POST(self):
        self.server.events.append(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))
        self.send_response(self.server.statuses.pop(0) if self.server.statuses else 204)
        self.end_headers()


@pytest.fixture
def receiver(monkeypatch):
    with HTTPServer(("127.0.0.1", 0), Receiver) as server:
        server.events, server.statuses = [], []
        monkeypatch.setenv("WEBHOOK_URL", f"http://127.0.0.1:{server.server_port}")
        monkeypatch.setenv("no_proxy", "127.0.0.1")
        Thread(target=server.serve_forever, args=(0.01,)).start()
        yield server
        server.shutdown()


@pytest.fixture
def client(alkstore_url, receiver, monkeypatch):
    monkeypatch.setenv("ALKSTORE_URL", alkstore_url)
    service.engine.cache_clear()
    asyncio.run(service.migrate())
    with use_database(tasks, alkstore_url), TestClient(app) as client:
        yield client


def run_jobs(client, **options):
    return client.portal.call(partial(adrain, tasks, **options))  # in the application's event loop


def sign_up(client, email="ada@example.com"):
    key = client.post("/signup", json={"email": email}).json()["key"]
    return {"Authorization": f"Bearer {key}"}


def start_import(client, tenant, *emails):
    return client.post("/imports", json=emails, headers=tenant).json()["id"]


def test_a_new_tenant_is_welcomed(client, capsys):
    sign_up(client)
    assert enqueued(service.welcome) == [{"tenant_id": 1}]
    assert run_jobs(client) == 1
    assert capsys.readouterr().out == "Sending welcome email to ada@example.com\n"


def test_a_signup_that_does_not_commit_sends_no_email(client, monkeypatch):
    monkeypatch.setattr("sqlalchemy.orm.SessionTransaction.commit", lambda _: 1 / 0)
    with pytest.raises(ZeroDivisionError):
        sign_up(client)
    assert enqueued(service.welcome) == []


def test_an_import_shows_its_progress_and_ends_with_a_webhook(client, receiver, caplog):
    ada = sign_up(client)
    job_id = start_import(client, ada, "bob@example.com", "eve", "kim@example.com")
    progress = client.get(f"/imports/{job_id}?wait_s=0.01", headers=ada).json()
    assert progress == {"state": "waiting", "remaining": 3, "result": None}
    run_jobs(client)
    status = client.get(f"/imports/{job_id}", headers=ada).json()
    assert status == {"state": "succeeded", "remaining": 0, "result": {"imported": 2, "failed": 1}}
    assert receiver.events == [{"tenant": 1, "import": job_id, "imported": 2, "failed": 1}]
    alert = "service.import_contact of tenant 1 is dead: 'eve' is not an email address"
    assert alert in caplog.messages


def test_an_import_is_visible_only_to_its_tenant(client):
    ada, bob = sign_up(client), sign_up(client, "bob@example.com")
    path = f"/imports/{start_import(client, ada, 'kim@example.com')}"
    assert client.get(path, headers=bob).status_code == 404
    run_jobs(client)
    assert client.get(path, headers=bob).status_code == 404
    assert client.get(path, headers={"Authorization": "Bearer wrong"}).status_code == 401


def test_erasing_a_tenant_leaves_none_of_its_jobs(client):
    ada = sign_up(client)
    start_import(client, ada, "bob@example.com")
    run_jobs(client, queues=["imports"])  # enqueues a reindex and a webhook
    start_import(client, ada, "kim@example.com")
    tasks.erase_tenant(1)
    assert run_jobs(client, fast_forward=True) == 0


def test_many_changes_cause_one_reindex(client, capsys):
    start_import(client, sign_up(client), "bob@example.com", "kim@example.com")
    run_jobs(client, queues=["imports"])
    assert run_jobs(client, queues=["search"], fast_forward=True) == 1
    assert capsys.readouterr().out == "Indexing for tenant 1: bob@example.com kim@example.com\n"


@pytest.mark.parametrize(
    ("status", "outcomes"), [(503, ["retried", "done"]), (429, ["done"]), (410, ["dead"])]
)
def test_a_webhook_is_repeated_only_after_a_temporary_error(client, receiver, status, outcomes):
    receiver.statuses.append(status)
    webhook = service.send_webhook.using(tenant=1)
    job_id = webhook.enqueue(1, {})
    run_jobs(client, fast_forward=True)
    assert len(receiver.events) == (1 if status == 410 else 2)
    history = tasks.store.queue(webhook.queue).get_history(job_id)
    assert [attempt.outcome for attempt in history] == outcomes


def test_the_report_counts_the_contacts_of_each_tenant(client, capsys):
    start_import(client, sign_up(client), "kim@example.com", "eve@example.com")
    sign_up(client, "bob@example.com")
    run_jobs(client, queues=["imports"])
    client.portal.call(service.report)
    assert capsys.readouterr().out.splitlines() == [
        "Sending report to ada@example.com: 2 contacts",
        "Sending report to bob@example.com: 0 contacts",
    ]
