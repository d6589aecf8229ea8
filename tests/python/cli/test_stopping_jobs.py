"""The commands and listings, while a cancelled job keeps its key and its slot."""

import pytest

import alkstore
from alkstore._ops.connections import connect_views
from alkstore._ops.jobs.job_samples import count_jobs
from tests.python.helpers.clock import Clock
from tests.python.helpers.commands import failure, objects, run
from tests.python.helpers.workers import execute


def cancel_running_job(store, worker_id="w"):
    """Return the ID of the job that waits for the cancelled one."""
    queue = store.queue("q")
    first, second = (queue.enqueue(n, serial_key="k") for n in range(2))
    assert [job.id for job in queue.claim_batch(worker_id, 2)] == [first]
    assert queue.cancel(first)
    return second


@pytest.mark.parametrize("waited_s", [0, 301], ids=["valid", "lapsed"])
def test_only_the_waiting_job_is_listed_and_counted(command, store, target, clock, waited_s):
    second = cancel_running_job(store)
    clock.advance(waited_s)
    assert [row["job_id"] for row in objects(command("jobs", "q", "--json")[1])] == [second]
    assert [job.id for job in store.queue("q").live_jobs()] == [second]
    with connect_views(target, "alkstore") as views:
        counts = count_jobs(views, "q")
    assert {name: count[0] for name, count in counts.items() if count[0]} == {"waiting": 1}


def test_end_claims_frees_the_key(command, store):
    second = cancel_running_job(store)
    assert command("end-claims", "w", "--yes") == (0, "claims ended: 1\n", "")
    assert store.queue("q").claim_one("other").id == second


@pytest.mark.parametrize("worker_id", ["shop-1:4011", "it's %quoted\n$$ \\ü"])
def test_the_remedy_of_doctor_frees_the_key(command, store, clock, worker_id):
    second = cancel_running_job(store, worker_id)
    clock.advance(11)
    findings = objects(command("doctor", "--json")[1])
    [remedy] = [row["remedy"] for row in findings if row["finding"] == "stopping job"]
    execute(store, remedy.partition("  -- ")[0])
    assert store.queue("q").claim_one("other") is None
    execute(store, remedy.partition(" is dead: ")[2])
    assert store.queue("q").claim_one("other").id == second


def test_move_waits_for_the_handler_and_copies_only_jobs(capsys, sqlite_path, pg_url):
    with alkstore.open(sqlite_path) as file, alkstore.open(pg_url) as server:
        clock = Clock(str(sqlite_path))
        second = cancel_running_job(file)
        refusal = failure(capsys, "move", str(sqlite_path), pg_url)
        assert "worker 'w' may still be running the removed job 1;" in refusal
        clock.advance(301)
        assert run(capsys, "move", str(sqlite_path), pg_url)[1].startswith("moved live jobs: 1;")
        assert server.queue("q").claim_one("other").id == second
