"""The worker's sweep and the scheduler's catch-up run in batches, sync and async."""

import asyncio
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import pytest

import alkstore
from alkstore._calls import postgres, sqlite
from alkstore._consume import maintenance, scheduler
from tests.python.helpers.batches import dead_ids, record_results, set_batch_size
from tests.python.helpers.schedules import LONG_AGO
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import LONG_S, execute

pytestmark = pytest.mark.parametrize("mode", ["sync", "async"])


@contextmanager
def in_background(mode, target, run):
    """Call `run(store, stop)` in a thread, with a sync or an async store, during the block."""
    stop = alkstore.StopToken()

    async def run_async():
        async with alkstore.open_async(target) as store:
            await run(store, stop)

    def main():
        if mode == "async":
            asyncio.run(run_async())
        else:
            with alkstore.open(target) as store:
                run(store, stop)

    with ThreadPoolExecutor(1) as pool:
        running = pool.submit(main)
        try:
            yield
        finally:
            stop.set()
            running.result(60)


def test_one_sweep_of_a_worker_alternates_between_queues(mode, target, store, clock, monkeypatch):
    set_batch_size(monkeypatch, 3)
    monkeypatch.setattr(maintenance, "_INITIAL_DELAY_S", 0)
    store.queue("a").enqueue_batch(range(8), expires_s=1)
    store.queue("b").enqueue_batch(range(4), expires_s=1)
    clock.advance(2)
    results = record_results(monkeypatch, "sweep_expired")

    def work(opened, stop):
        handlers = {"a": print, "b": print}
        return alkstore.Worker(opened, handlers, stop=stop, sweep_s=LONG_S, check_in=False).run()

    with in_background(mode, target, work):
        until(lambda: len(results) == 5)
    assert [expired for expired, _ in results] == [3, 3, 3, 1, 2]
    assert [len(dead_ids(store.queue(name))) for name in "ab"] == [8, 4]


def test_the_scheduler_catches_up_without_sleeping(mode, engine, target, store, monkeypatch):
    monkeypatch.setattr(scheduler, "BATCH_SIZE", 3)
    monkeypatch.setattr(scheduler, "_SHORTEST_SLEEP_S", LONG_S)
    for number in range(7):
        store.schedule(f"s{number}", "@every 1h", "q", number)
    execute(store, LONG_AGO[engine])
    calls, sizes = {"sqlite": sqlite, "postgres": postgres}[engine], []
    fire = calls.fire_schedules

    def recorded(*arguments):
        fired = fire(*arguments)
        sizes.append(len(fired))
        return fired

    monkeypatch.setattr(calls, "fire_schedules", recorded)
    with in_background(mode, target, lambda opened, stop: opened.run_schedules(stop, ttl_s=LONG_S)):
        until(lambda: sum(sizes) == 7)
    assert sizes == [3, 3, 1]
    assert sorted(job.payload for job in store.queue("q").claim_batch("w", 9)) == list(range(7))
