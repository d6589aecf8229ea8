"""Handlers that return their outcome, pass a delay as the error, or fail in a TaskGroup."""

import asyncio

import pytest

from alkstore import Retry, Worker
from tests.python.helpers.process_handlers import return_outcome
from tests.python.helpers.workers import warnings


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


def test_a_number_as_the_error_is_reported_once(local, caplog):
    def handle(job):
        raise Retry(*job.payload)

    local.queue("intended", backoff_base_s=600).enqueue_batch([[503, 900], ["900"], []])
    mistaken = local.queue("mistaken", backoff_base_s=600)
    job_id, _ = mistaken.enqueue_batch([[900], [1.5]])
    Worker(local, {"intended": handle, "mistaken": handle}, burst=True).run()
    [message] = warnings(caplog)
    assert message.startswith("queue 'mistaken'")
    assert "Retry(delay_s=...)" in message
    assert mistaken.get_job(job_id).retry_error == "900"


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
