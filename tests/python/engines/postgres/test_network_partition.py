"""Graceful shutdown of a worker while the network to PostgreSQL drops all traffic."""

import threading
import time
from collections.abc import Iterator
from urllib.parse import urlsplit

import pytest

import alkstore
from alkstore import Store
from alkstore.worker import worker as worker_module
from tests.harness.proxy import Proxy
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import Gate, Running, record, warnings

pytestmark = pytest.mark.slow

SHUTDOWN_S = 1.0


@pytest.fixture
def proxy(pg_url: str) -> Iterator[Proxy]:
    with Proxy("127.0.0.1", urlsplit(pg_url).port or 0) as proxy:
        yield proxy
    until(lambda: all(thread.name != "dispatcher" for thread in threading.enumerate()))


@pytest.fixture
def through(pg_url: str, proxy: Proxy, monkeypatch: pytest.MonkeyPatch) -> Iterator[Store]:
    monkeypatch.setattr(worker_module, "_SHUTDOWN_TIMEOUT_S", SHUTDOWN_S)
    url = urlsplit(pg_url)._replace(netloc=f"postgres@127.0.0.1:{proxy.port}").geturl()
    with alkstore.open(f"{url}?connect_timeout=2") as store:
        yield store


def test_shutdown_finishes_during_a_network_partition(
    through: Store, proxy: Proxy, gate: Gate, caplog: pytest.LogCaptureFixture
) -> None:
    through.queue("q").enqueue(1)
    worker = Running(through, {"q": gate}, drain_s=1, heartbeat=False)
    until(lambda: gate.begun)
    proxy.swallows = True
    gate.open()
    began = time.monotonic()
    worker.stop.set()
    worker.join()
    took_s = time.monotonic() - began
    assert worker.error is None
    assert 1 + SHUTDOWN_S <= took_s < 25  # a call waits 30 s for its answer
    assert "the database is not responding; shutting down without waiting for it" in warnings(
        caplog
    )


def test_an_unlimited_drain_waits_until_the_ack_is_answered(
    through: Store, proxy: Proxy, gate: Gate, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("alkstore._engines.postgres.connections._RESPONSE_TIMEOUT_S", 3.0)
    queue = through.queue("q")
    job_id = queue.enqueue(1)
    worker = Running(through, {"q": gate}, drain_s=None, heartbeat=False)
    until(lambda: gate.begun)
    proxy.swallows = True
    gate.open()
    worker.stop.set()
    connections = proxy.connections
    until(lambda: proxy.connections > connections)  # the first connection has timed out
    proxy.swallows = False
    worker.join()
    assert worker.error is None
    assert queue.get_job(job_id) is None


def test_the_drain_timeout_starts_when_the_stop_token_is_set(installed_target, gate):
    with alkstore.open(installed_target) as store:
        queue = store.queue("q")
        job_id = queue.enqueue(1)
        worker = Running(store, {"q": gate}, drain_s=100)
        until(lambda: gate.begun)
        worker.stop.set()
        assert worker.stop._stop.stopped_at is not None
        worker.stop._stop.stopped_at -= 100
        worker.join()
        assert worker.error is None
        assert record(queue, job_id).state == "pending"
