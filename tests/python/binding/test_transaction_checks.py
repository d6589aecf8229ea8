"""Inside store.transaction(), a lock and an enqueue without tx are refused."""

import asyncio
import os
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from contextvars import copy_context

import pytest

import alkstore
from alkstore import AlkstoreError
from alkstore.tasks import App
from alkstore.testing import drain, enqueued

pytestmark = pytest.mark.sync_only

CALLS = [
    lambda store, **tx: store.queue("q").enqueue(1, **tx),
    lambda store, **tx: store.queue("q").enqueue(1, idempotency_key="k", **tx),
    lambda store, **tx: store.queue("q").enqueue_batch([1, 2], **tx),
    lambda store, **tx: store.outbox("o").enqueue(1, **tx),
    lambda store, **tx: store.stream("s").publish(1, **tx),
]
EARLY_RELEASE = r"the lock 'l' would be free again before store.transaction\(\) commits"


def test_an_enqueue_or_publish_without_tx_is_refused(store):
    for call in CALLS:
        with store.transaction(), pytest.raises(AlkstoreError, match="pass tx"):
            call(store)
    assert (enqueued(store, "q"), store.stream("s").read_after(0)) == ([], [])
    for call in CALLS:
        with store.transaction() as tx:
            call(store, tx=tx)
        call(store)


def test_a_task_or_batch_without_tx_is_refused_also_in_a_nested_block(pg_url, sqlite_path):
    with closing(App(pg_url)) as app, alkstore.open(sqlite_path) as other:
        work = app.task(lambda: None, name="work")
        with app.store.transaction(), other.transaction():
            for enqueue in (work.enqueue, work.after([work.prepare()]).enqueue):
                with pytest.raises(AlkstoreError, match="without tx inside"):
                    enqueue()
        assert enqueued(work) == []


@pytest.mark.filterwarnings("ignore:.*fork:DeprecationWarning")
def test_reads_and_other_threads_processes_and_databases_need_no_tx(pg_url, sqlite_path):
    with alkstore.open(pg_url) as store, alkstore.open(sqlite_path) as other:
        queue = store.queue("q")
        with store.transaction(), ThreadPoolExecutor() as threads:
            assert queue.get_job(1) is None
            other.queue("q").enqueue("file")
            if (child := os.fork()) == 0:
                try:
                    queue.enqueue("process")
                finally:
                    os._exit(0)
            os.waitpid(child, 0)
            threads.submit(copy_context().run, queue.enqueue, "thread").result()
        assert enqueued(store, "q") == ["process", "thread"]


def test_only_the_asyncio_task_that_has_the_transaction_is_refused(pg_url):
    async def main(task):
        async with alkstore.open_async(pg_url) as store, store.transaction():
            await asyncio.create_task(task.aenqueue())
            with pytest.raises(AlkstoreError, match=r"^enqueue was called without tx"):
                await task.aenqueue()

    with closing(App(pg_url)) as app:
        asyncio.run(main(work := app.task(lambda: None, name="work")))
        assert len(enqueued(work)) == 1


def test_a_lock_is_refused_inside_a_transaction_but_not_around_one(store):
    locked = store.lock("l", 60)(lambda: None)
    with store.transaction():
        with pytest.raises(AlkstoreError, match=EARLY_RELEASE), store.lock("l", 60):
            pass
        with pytest.raises(AlkstoreError, match=EARLY_RELEASE):
            locked()
    with store.lock("l", 60), store.transaction() as tx:
        store.queue("q").enqueue(1, tx=tx)
    locked()


def test_an_async_lock_is_refused_inside_a_transaction(installed_target):
    async def main():
        async with alkstore.open_async(installed_target) as store:
            with pytest.raises(AlkstoreError, match=EARLY_RELEASE):
                async with store.transaction(), store.lock("l", 60):
                    pass
            async with store.lock("l", 60), store.transaction():
                pass

    asyncio.run(main())


@pytest.mark.parametrize("inline", [True, "on_commit", False])
def test_a_task_is_not_refused_for_the_transaction_of_its_test(pg_url, inline):
    with closing(App(pg_url, inline=inline)) as app, alkstore.open(pg_url) as store:

        @app.task
        def work():
            with app.store.lock("l", 60), store.lock("m", 60):
                store.queue("q").enqueue(1)

        if inline:
            with app.store.transaction() as tx:
                work.using(tx=tx).enqueue()
        else:
            work.enqueue()
            with store.transaction():
                drain(app)
        assert enqueued(store, "q") == [1]
