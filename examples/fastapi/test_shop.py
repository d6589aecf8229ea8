import pytest
from fastapi.testclient import TestClient
from shop import app, confirm

import alkstore
from alkstore.testing import drain, enqueued

ADA = {"email": "ada@example.com"}


@pytest.fixture
def client(alkstore_url, monkeypatch):
    monkeypatch.setenv("DATABASE_URL", alkstore_url)
    with TestClient(app) as client:
        yield client


def test_an_order_is_confirmed(client):
    assert client.post("/orders", params=ADA).json() == 1
    assert client.get("/orders/1").json() == ADA | {"confirmed": False}
    store = client.app_state["store"]
    run = client.portal.call  # runs an async function in the application's event loop
    [event] = run(store.stream("orders").read_after, 0)
    assert event.payload == ADA | {"order": 1}
    assert run(drain, store, {"confirmations": confirm}) == 1
    assert client.get("/orders/1").json() == ADA | {"confirmed": True}


def test_an_order_that_fails_leaves_no_job(client, monkeypatch):
    monkeypatch.setattr(alkstore.Stream, "publish", lambda *_, **__: 1 / 0)
    with pytest.raises(ZeroDivisionError):
        client.post("/orders", params=ADA)
    assert client.get("/orders/1").status_code == 404
    assert client.portal.call(enqueued, client.app_state["store"], "confirmations") == []
