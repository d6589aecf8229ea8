"""Handlers that return their outcome or undone work, pass a bare delay, or fail in a TaskGroup."""

import asyncio
import pickle
from datetime import timedelta
from http import HTTPStatus

import pytest

from alkstore import Retry, Worker
from tests.python.helpers.process_handlers import return_outcome
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import running, settled


async def return_outcome_async(job):
    return return_outcome(job)


@pytest.mark.parametrize("processes", [None, 1])
@pytest.mark.parametrize("handler", [return_outcome, return_outcome_async])
def test_a_returned_outcome_is_treated_as_raised(local, handler, processes):
    queue = local.queue("q")
    job_ids = queue.enqueue_batch(range(4))
    Worker(local, {"q": handler}, burst=True, prefetch=0, processes=processes).run()
    jobs = [(job.condition, job.released) for job in map(queue.get_job, job_ids)]
    assert jobs == [("delayed", 0), ("delayed", 1), ("dead", 0), ("dead", 0)]


def test_a_duration_as_the_only_argument_of_retry_is_the_delay(store, clock):
    cases = [(900,), (899.5,), (timedelta(minutes=15),), (503, 900), ("900",)]
    cases.append((HTTPStatus.BAD_GATEWAY,))

    def handle(job):
        raise pickle.loads(pickle.dumps(Retry(*cases[job.payload])))

    queue = store.queue("q", backoff_base_s=5)
    job_ids = queue.enqueue_batch(range(len(cases)))
    with running(store, {"q": handle}):
        until(lambda: all(settled(queue, job_id)() for job_id in job_ids))
    jobs = [queue.get_job(job_id) for job_id in job_ids]
    delays = [(job.run_at - job.created_at).total_seconds() for job in jobs]
    assert delays[:4] == [900] * 4
    assert max(delays[4:]) < 60
    assert [job.retry_error for job in jobs] == [None, None, None, "503", "900", "502"]


UNDONE = {
    "list": lambda send: [send(), send()],
    "later member": lambda send: (None, "text", send()),
    "nested": lambda send: {"sent": [{send()}]},
    "map": lambda send: map(lambda _: send(), [1]),  # noqa: C417
    "gather": lambda send: asyncio.gather(send(), send()),
    "tasks": lambda send: [asyncio.create_task(send())],
}


def test_returned_work_that_has_not_run_fails_the_job(local, recwarn):
    sent = []

    async def send():
        sent.append(1)

    async def handle(job):
        return UNDONE[job.payload](send)

    local.queue("async", max_attempts=1).enqueue_batch(list(UNDONE))
    local.queue("sync", max_attempts=1).enqueue_batch(list(UNDONE)[:4])
    handlers = {"async": handle, "sync": lambda job: UNDONE[job.payload](send)}
    Worker(local, handlers, burst=True).run()
    errors = [job.last_error for name in handlers for job in local.queue(name).dead_jobs()]
    assert [error[:31] for error in errors] == ["TypeError: the handler returned"] * 10
    assert sent == []
    assert not [each for each in recwarn if "never awaited" in str(each.message)]


def test_returned_work_that_has_run_is_acked(local):
    async def handle(job):
        awaited, given_up = [asyncio.sleep(0)], asyncio.create_task(asyncio.Event().wait())
        await (done := asyncio.gather(*awaited))
        given_up.cancel()
        cycle = [awaited, done, given_up]
        cycle.append(cycle)
        return cycle

    job_id = local.queue("q", max_attempts=1).enqueue(1)
    Worker(local, {"q": handle}, burst=True).run()
    assert local.queue("q").get_job(job_id) is None


def test_the_first_line_of_a_groups_error_names_its_cause(local):
    async def fetch():
        raise ExceptionGroup("inner", [KeyError("id"), OSError()])

    async def handle(job):
        try:
            async with asyncio.TaskGroup() as group:
                group.create_task(fetch())
        except ExceptionGroup as error:
            error.add_note("a note")
            raise

    job_id = local.queue("q").enqueue(1, max_attempts=1)
    Worker(local, {"q": handle}, burst=True).run()
    assert local.queue("q").get_job(job_id).last_error.splitlines() == [
        "ExceptionGroup: unhandled errors in a TaskGroup (1 sub-exception): KeyError: 'id'",
        "a note",
    ]
