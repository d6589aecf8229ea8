"""The examples of docs/guides/tasks.md do what the page says."""

from concurrent.futures import ThreadPoolExecutor
from http.server import BaseHTTPRequestHandler, HTTPServer

import pytest

from alkstore.testing import drain, enqueued
from tests.python.documents.guides import for_engine, loaded, read, run_sql
from tests.python.helpers.manual import blocks

pytestmark = pytest.mark.slow

PAGE = read("guides/tasks", "python", "sql")


@pytest.fixture
def page(target):
    with loaded(f"{PAGE} grant_viewer", target) as page:  # for enqueued()
        yield page


def test_the_examples_enqueue_jobs_that_a_worker_runs(page):
    assert page.welcome.name == "shop.welcome"
    assert len(enqueued(page.welcome)) == 3 + 99
    assert enqueued(page.welcome).count({"account_id": 9}) == 2  # one was enqueued by name
    page.app.worker(concurrency=8, burst=True).run()
    assert enqueued(page.welcome) == [{"account_id": 7}]
    assert page.app.store.queue("emails").dead_jobs() == []


def test_sql_enqueues_tasks_with_their_options(page, engine, target):
    for block in blocks(PAGE, "sql"):
        run_sql("grant_producer", target, for_engine(engine, block))
    assert enqueued(page.notify) == [{"url": "https://example.com"}]
    assert enqueued(page.welcome).count({"account_id": 8}) == 2  # one is from the bulk enqueue
    for queue in ("default", "emails"):
        jobs = page.app.store.queue(queue).claim_batch("a test", 200)
        assert {job.max_attempts for job in jobs} == {20}


def test_the_middleware_passes_the_request_id(page):
    request_ids = []
    record = page.app.task(lambda: request_ids.append(page.request_id.get()))
    token = page.request_id.set("r7")
    record.enqueue()
    page.request_id.reset(token)
    record.enqueue()
    assert drain(page.app, queues=["default"]) == 2
    assert request_ids == ["r7", None]


def test_the_lifespan_opens_and_closes_the_client(page, monkeypatch):
    paths = []

    class Receiver(BaseHTTPRequestHandler):
        def do_POST(self):
            paths.append(self.path)
            self.send_response(204)
            self.end_headers()

    monkeypatch.setenv("no_proxy", "127.0.0.1")
    with HTTPServer(("127.0.0.1", 0), Receiver) as server, ThreadPoolExecutor(1) as pool:
        server.timeout = 60
        pool.submit(server.handle_request)
        job_id = page.notify.enqueue(f"http://127.0.0.1:{server.server_port}/hook")
        page.app.worker(queues=["default"], burst=True).run()
    assert paths == ["/hook"]
    assert page.app.store.queue("default").get_job(job_id) is None
    assert page.state.client.is_closed
