"""At the system's thread limit, an async call either returns its result or never runs."""

import asyncio
import threading
from unittest.mock import patch

import pytest

import alkstore


def thread_limit():
    """Simulate the limit, because RLIMIT_NPROC does not apply to root."""
    refusal = RuntimeError("can't start new thread")
    return patch.object(threading.Thread, "start", side_effect=refusal)


def test_a_call_without_a_thread_raises_busy_and_never_runs(sqlite_path):
    async def main():
        async with alkstore.open_async(sqlite_path) as store:
            queue = store.queue("q")
            for call in (
                queue.enqueue("refused"),
                store.transaction().__aenter__(),
                anext(queue.consume("w")),
                alkstore.open_async(sqlite_path),
            ):
                with thread_limit(), pytest.raises(alkstore.Busy, match="can't start new thread"):
                    await call
            await queue.enqueue("accepted")

    asyncio.run(main())
    with alkstore.open(sqlite_path) as store:
        assert [job.payload for job in store.queue("q").claim_batch("w", 9)] == ["accepted"]


def test_calls_wait_for_an_existing_thread(sqlite_path):
    async def main():
        async with alkstore.open_async(sqlite_path, busy_timeout_s=60) as store:
            queue = store.queue("q")
            assert await queue.claim_one("w") is None  # starts the only thread
            may_enqueue = asyncio.Event()

            async def enqueue(number):
                await may_enqueue.wait()
                return await queue.enqueue(number)

            *calls, cancelled = [asyncio.create_task(enqueue(number)) for number in range(4)]
            async with store.transaction():  # blocks that thread
                with thread_limit() as start:
                    may_enqueue.set()
                    await asyncio.sleep(0)
                assert start.called
                cancelled.cancel()
                await asyncio.wait([cancelled])
            return await asyncio.gather(*calls)

    ids = asyncio.run(main())
    with alkstore.open(sqlite_path) as store:
        jobs = store.queue("q").claim_batch("w", 9)
        assert [(job.payload, job.id) for job in jobs] == list(enumerate(ids))
