"""Every error that ends the session is an outage, whatever its code."""

import asyncio
import pickle
from contextlib import closing
from urllib.parse import urlsplit

import psycopg
import pytest

import alkstore
from alkstore import Unavailable
from alkstore._engines.postgres.connections import has_pending_input
from alkstore.tasks import App
from tests.harness.proxy import Proxy
from tests.python.helpers.waiting import until


@pytest.fixture
def proxy(pg_url):
    with Proxy("127.0.0.1", urlsplit(pg_url).port) as proxy:
        yield proxy


def time_out(connection):
    connection.execute("SET LOCAL idle_in_transaction_session_timeout = 100")
    until(lambda: has_pending_input(connection))


@pytest.mark.parametrize("then", ["commit", "statement"])
def test_a_task_with_retry_on_is_retried_after_a_timeout(pg_url, then):
    runs = []
    with closing(App(pg_url, name="shop")) as app:

        @app.task(name="slow", retry_on=ConnectionError, backoff_base_s=0)
        def slow() -> None:
            runs.append(then)
            with app.store.transaction() as tx:
                if len(runs) == 1:
                    time_out(tx.connection)
                if then == "statement":
                    tx.connection.execute("SELECT 1")

        slow.enqueue()
        app.worker(burst=True).run()
    assert len(runs) == 2


def test_a_transaction_timeout_raises_unavailable(pg_url):
    with psycopg.connect(pg_url) as connection:
        if connection.info.server_version < 170000:
            pytest.skip("transaction_timeout needs PostgreSQL 17")
    with (
        alkstore.open(pg_url) as store,
        pytest.raises(Unavailable) as error,
        store.transaction() as tx,
    ):
        tx.connection.execute("SET LOCAL transaction_timeout = 50; SELECT pg_sleep(60)")
    assert error.value.sqlstate == "25P04"


def test_a_fatal_error_keeps_the_class_of_the_driver(pg_url, proxy):
    with alkstore.open(proxy.url(pg_url)) as store:
        for code in ("XX000", "25P03", "40001"):
            with closing(psycopg.connect(proxy.url(pg_url))) as own:
                for tx in (None, own):
                    proxy.hold_request(b"enqueue").end_session(code, "the reason")
                    with pytest.raises(Unavailable, match="the reason") as error:
                        store.queue("q").enqueue(1, tx=tx)
                    copy = pickle.loads(pickle.dumps(error.value))
                    assert isinstance(copy, psycopg.errors.lookup(code))
        assert store.queue("q").enqueue(1) == 1


def test_an_async_commit_raises_unavailable(pg_url, proxy):
    async def main():
        async with alkstore.open_async(proxy.url(pg_url)) as store, store.transaction():
            proxy.hold_request(b"COMMIT").end_session("25P03", "the reason")

    with pytest.raises(Unavailable):
        asyncio.run(main())


def test_a_result_is_sent_again(pg_url, proxy):
    with closing(App(proxy.url(pg_url), name="shop")) as app:
        app.history("default", keep_s=600)

        @app.task(name="answer", keep_result=True)
        def answer() -> str:
            return "forty-two"

        job_id = answer.enqueue()
        for _ in range(2):  # with a claim, and then alone
            hook = proxy.hold_request(b"forty-two").end_session("25P04", "the reason")
        app.worker(burst=True).run()
        assert answer.wait(job_id, timeout_s=60).result == "forty-two"
        assert hook.caught.is_set()


def test_the_loss_of_another_connection_passes_through_a_transaction(pg_url):
    with alkstore.open(pg_url) as store, closing(psycopg.connect(pg_url)) as other:
        with pytest.raises(psycopg.Error) as error, store.transaction():
            other.execute("SELECT pg_terminate_backend(pg_backend_pid())")
        assert not isinstance(error.value, Unavailable)
