import pytest
from fastapi.testclient import TestClient
from shop import app, confirm, tasks

import alkstore
from alkstore.testing import adrain, enqueued, use_database

ADA = {"email": "ada@example.com"}


@pytest.fixture
def client(alkstore_url, monkeypatch):
    monkeypatch.setenv("ALKSTORE_URL", alkstore_url)
    with use_database(tasks, alkstore_url), TestClient(app) as client:
        yield client


def test_an_order_is_confirmed(client):
    assert client.post("/orders", params=ADA).json() == 1
    assert client.get("/orders/1").json() == ADA | {"confirmed": False}
    [event] = tasks.store.stream("orders").read_after(0)
    assert event.payload == ADA | {"order": 1}
    assert enqueued(confirm) == [{"order_id": 1}]
    assert client.portal.call(adrain, tasks) == 1  # in the application's event loop
    assert client.get("/orders/1").json() == ADA | {"confirmed": True}


def test_an_order_that_fails_leaves_no_job(client, monkeypatch):
    monkeypatch.setattr(alkstore.Stream, "publish", lambda *_, **__: 1 / 0)
    with pytest.raises(ZeroDivisionError):
        client.post("/orders", params=ADA)
    assert client.get("/orders/1").status_code == 404
    assert enqueued(confirm) == []
