"""An error in the worker's own code fails the job or the worker, and never keeps a slot."""

import asyncio

import pytest

import alkstore
from alkstore.worker.in_flight import InFlight
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import Running, is_gone, running


def test_an_error_in_choosing_the_outcome_fails_the_attempt(local, executor):
    (handler, options), queue = executor, local.queue("q", max_attempts=1)
    broken, following = queue.enqueue("break the report"), queue.enqueue("succeed")
    with running(local, {"q": handler}, drain_s=0, **options):
        until(lambda: is_gone(queue, following))
    assert "could not report the attempt: TypeError" in queue.get_job(broken).last_error


def test_an_error_in_recording_the_outcome_fails_the_worker(local, executor, monkeypatch):
    def finish(*arguments):
        raise MemoryError

    (handler, options), queue = executor, local.queue("q")
    monkeypatch.setattr(InFlight, "finish", finish)
    job_id = queue.enqueue("succeed")
    worker = Running(local, {"q": handler}, drain_s=None, **options)
    worker.join()
    assert isinstance(worker.error, MemoryError)
    assert queue.get_job(job_id).released == 0  # it has run, so its attempt counts


def test_a_loop_that_cannot_create_a_task_fails_the_worker(local):
    async def handle(job): ...

    def create_task(loop, coroutine, **options):
        if coroutine.__name__ == "_run":
            raise MemoryError
        return asyncio.Task(coroutine, loop=loop, **options)

    async def work():
        asyncio.get_running_loop().set_task_factory(create_task)
        await alkstore.Worker(local, {"q": handle}, drain_s=None).arun()

    job_id = local.queue("q").enqueue(1)
    with pytest.raises(MemoryError):
        asyncio.run(work())
    assert local.queue("q").get_job(job_id).released == 1
