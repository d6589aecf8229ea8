"""The SQL of docs/operations/incidents.md finds and corrects an event's job on both engines."""

import pytest

from tests.python.documents.guides import for_engine, read, run_sql
from tests.python.helpers.manual import blocks

PAGE = read("operations/incidents", "sql")

pytestmark = pytest.mark.slow


@pytest.fixture
def run(engine, target):
    def run(heading, block=0, job_id=7):
        script = for_engine(engine, blocks(PAGE.split(f"## {heading}")[1], "sql")[block])
        grants = "grant_operator" if block else "grant_viewer"
        return run_sql(grants, target, script.replace("job_id = 7", f"job_id = {job_id}"))

    return run


def test_an_event_is_found_and_can_be_delivered_again(store, run):
    queue = store.queue("charges/tenant=acme")
    job_id = queue.enqueue({"task": "charge"}, idempotency_key="charge evt_30")
    queue.claim_one("w").fail("KeyError")
    assert run("What became") == [f"{queue.name}|{job_id}|charge|dead|KeyError"]
    queue.discard([job_id])
    assert run("What became") == [f"{queue.name}|{job_id}|charge|unknown|"]
    run("What became", 1)
    assert queue.enqueue({}, idempotency_key="charge evt_30") != job_id


@pytest.mark.parametrize(("attempts", "condition"), [(1, "dead"), (2, "delayed")])
def test_a_corrected_job_runs_before_the_later_ones(store, run, attempts, condition):
    queue = store.queue("charges/tenant=acme", max_attempts=attempts, backoff_base_s=3600)
    job_id = queue.enqueue({"task": "created", "kwargs": {"currency": "?"}}, serial_key="order")
    queue.enqueue({"task": "paid"}, serial_key="order")
    queue.claim_one("w").retry("KeyError")
    assert run("A job has", 0, job_id)[0].startswith(f"{condition}|")
    run("A job has", 1, job_id)
    run("A job has", 2, job_id)
    [job] = queue.claim_batch("w", 2)
    assert (job.id, job.payload) == (job_id, {"task": "created", "kwargs": {"currency": "EUR"}})
