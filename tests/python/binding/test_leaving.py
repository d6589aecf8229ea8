"""A program that leaves a loop, a block or a long call leaves no lock, claim or unsaved offset."""

import asyncio
import sqlite3
import subprocess
import sys
import threading
from urllib.parse import urlsplit

import pytest

import alkstore
from tests.harness.proxy import Proxy
from tests.python.helpers.manual import ROOT
from tests.python.helpers.waiting import until


def test_close_ends_an_async_loop_that_was_left(installed_target):
    async def main():
        async with alkstore.open_async(installed_target) as store:
            await store.stream("s").publish_batch(range(5))
            await store.queue("q").enqueue_batch(range(5))
            events, jobs = store.stream("s").consume("c"), store.queue("q").consume("w", batch=5)
            for _ in range(3):
                await anext(events)
            await (await anext(jobs)).ack()
        for iterator in (events, jobs):
            with pytest.raises(alkstore.StoreClosed):
                await anext(iterator)

    asyncio.run(main())
    with alkstore.open(installed_target) as store:
        assert [event.payload for event in store.stream("s").read("c")] == [2, 3, 4]
        assert [job.payload for job in store.queue("q").claim_batch("w", 5)] == [1, 2, 3, 4]


def test_close_does_not_wait_for_an_iterator_whose_server_is_frozen(pg_url, monkeypatch):
    monkeypatch.setattr("alkstore.awaited._ENDING_S", 0.01)

    async def main(proxy):
        async with asyncio.timeout(60), alkstore.open_async(proxy.url(pg_url)) as store:
            await store.queue("q").enqueue_batch(range(5))
            jobs = store.queue("q").consume("w", batch=5)
            await anext(jobs)
            release = proxy.hold_request(b"settle_batch")
            monkeypatch.setattr(store._wrapped, "close", closing(store._wrapped.close, release))
        await jobs.aclose()
        return release

    def closing(close, release):
        def close_once_held():
            release.wait()  # The release has been sent, and is never answered.
            close()

        return close_once_held

    with Proxy("127.0.0.1", urlsplit(pg_url).port) as proxy:
        asyncio.run(main(proxy)).wait()
        with alkstore.open(pg_url) as store:
            assert store.queue("q").claim_one("w") is None


def test_close_does_not_wait_for_an_iterator_whose_file_is_locked(sqlite_path):
    async def main(other):
        async with alkstore.open_async(sqlite_path, busy_timeout_s=600) as store:
            await store.queue("q").enqueue_batch(range(5))
            jobs = store.queue("q").consume("w", batch=5)
            await anext(jobs)
            other.execute("BEGIN IMMEDIATE")
        return other.execute("SELECT count(*) FROM alkstore_jobs WHERE state = 'processing'")

    other = sqlite3.connect(sqlite_path, isolation_level=None)
    assert asyncio.run(main(other)).fetchall() == [(5,)]
    other.close()
    until(lambda: "close" not in [thread.name for thread in threading.enumerate()])


@pytest.mark.slow
@pytest.mark.parametrize("database", ["sqlite_path", "pg_url"])
def test_no_ordinary_way_of_leaving_leaves_anything(database, request):
    target = str(request.getfixturevalue(database))
    command = [sys.executable, "-m", "tests.python.binding.leaving_program", target]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, timeout=500)
    cells = done.stdout.splitlines()
    assert [cell for cell in cells if not cell.endswith(": nothing")] == [], done.stderr
    assert (done.returncode, len(cells)) == (0, 99), done.stderr


EXIT_WITH_HELD_MUTEXES = """
import gc, sys, threading, alkstore
store = alkstore.open(sys.argv[1])
store.stream("s").publish(1)
events = store.stream("s").consume("c")
next(events)
pools = [each for each in gc.get_objects() if type(each).__name__ == "Pool"]
for holder in (store._engine.notifier, *pools):
    thread = threading.Thread(target=holder._lock.acquire)
    thread.start()
    thread.join()
"""


def test_the_exit_does_not_wait_for_a_mutex_of_a_thread_that_can_no_longer_run(installed_target):
    command = [sys.executable, "-c", EXIT_WITH_HELD_MUTEXES, installed_target]
    done = subprocess.run(command, capture_output=True, text=True, timeout=60)
    assert (done.returncode, done.stderr) == (0, "")
