"""On PostgreSQL, an enqueue without tx inside store.transaction() causes one warning."""

import asyncio
from contextlib import closing

import pytest

import alkstore
from alkstore.tasks import App

CALLS = {
    "enqueue": lambda store, **tx: store.queue("q").enqueue(1, **tx),
    "batch": lambda store, **tx: store.queue("q").enqueue_batch([1, 2], **tx),
    "outbox": lambda store, **tx: store.outbox("o").enqueue(1, **tx),
    "publish": lambda store, **tx: store.stream("s").publish(1, **tx),
}


@pytest.mark.parametrize("call", CALLS.values(), ids=CALLS)
def test_only_a_producers_call_without_tx_is_reported(pg_url, caplog, call):
    alkstore.install(pg_url)
    with alkstore.open(pg_url) as store:
        with store.transaction() as tx:
            call(store, tx=tx)
            store.queue("q").get_job(1)
        call(store)
        assert caplog.messages == []
        with store.transaction():
            call(store)
            call(store)
    [message] = caplog.messages
    assert "without tx inside store.transaction()" in message


def test_only_the_asyncio_task_that_has_the_transaction_is_reported(pg_url, caplog):
    async def main(task):
        async with alkstore.open_async(pg_url) as store, store.transaction():
            await asyncio.create_task(task.aenqueue())
            assert caplog.messages == []
            await task.aenqueue()

    alkstore.install(pg_url)
    with closing(App(pg_url)) as app:
        asyncio.run(main(app.task(lambda: None, name="work")))
    [message] = caplog.messages
    assert message.startswith("enqueue was called without tx")
