"""One job cannot affect the next: contexts, and the signals of forked children."""

import asyncio
import subprocess
import sys
from contextvars import ContextVar, copy_context

import pytest

import alkstore
from alkstore import Worker
from alkstore.testing import drain

pytestmark = pytest.mark.slow

tenant = ContextVar("tenant", default="unset")


@pytest.mark.parametrize("kind", ["function", "coroutine"])
@pytest.mark.parametrize("runner", ["sync store", "async store", "drain"])
def test_each_job_starts_from_the_workers_context(tmp_path, kind, runner):
    seen = []

    def function(job):
        seen.append(tenant.get())
        tenant.set(job.payload)

    async def coroutine(job):
        function(job)
        await asyncio.sleep(0)

    handlers = {"q": function if kind == "function" else coroutine}

    async def run_async():
        async with alkstore.open_async(tmp_path / "app.db", synchronous="normal") as store:
            await Worker(store, handlers, concurrency=4, burst=True).run()

    def run():
        tenant.set("worker")
        with alkstore.open(tmp_path / "app.db", synchronous="normal") as store:
            store.queue("q").enqueue_batch(range(100))
            if runner == "sync store":
                Worker(store, handlers, concurrency=4, burst=True).run()
            elif runner == "async store":
                asyncio.run(run_async())
            else:
                drain(store, handlers)
        return tenant.get()

    assert copy_context().run(run) == "worker"
    assert seen == ["worker"] * 100


FORKING = """
import asyncio, multiprocessing, signal, sys, threading
import alkstore

fork = multiprocessing.get_context("fork")
codes = []


def terminate_children(job):
    for _ in range(10):  # immediately, so that some signals arrive while the child is starting
        child = fork.Process(target=threading.Event().wait, args=[600])
        child.start()
        child.terminate()
        child.join()
        codes.append(child.exitcode)
    with fork.Pool(2) as pool:
        pool.apply_async(signal.pause)
        assert pool.apply(abs, [-1]) == 1
    assert not stop.is_set()


async def main():
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, stop.set)
    async with alkstore.open_async("app.db") as store:
        await alkstore.Worker(store, {"q": terminate_children}, stop=stop, burst=True).run()


with alkstore.open("app.db") as store:
    job_id = store.queue("q").enqueue(1)
    if sys.argv[1] == "on_signals":
        stop = alkstore.StopToken.on_signals()
        alkstore.Worker(store, {"q": terminate_children}, stop=stop, burst=True).run()
        # Without a running worker, a child keeps the handler, as a forked worker needs.
        child = fork.Process(target=lambda: signal.raise_signal(signal.SIGTERM))
        child.start()
        child.join()
        assert child.exitcode == 0
    else:
        stop = alkstore.StopToken()
        asyncio.run(main())
    print(set(codes), store.queue("q").get_job(job_id), stop.is_set())
"""


@pytest.mark.parametrize("signals", ["on_signals", "event loop"])
def test_a_handler_can_terminate_its_forked_children(tmp_path, signals):
    command = [sys.executable, "-c", FORKING, signals]
    result = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=120)
    assert (result.stdout, result.returncode) == ("{-15} None False\n", 0), result.stderr
