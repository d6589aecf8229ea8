"""The wait command, and the progress and result in get."""

import pytest

import alkstore
from tests.python.helpers.commands import objects, run
from tests.python.helpers.tiers import on_sqlite


@pytest.fixture
def queue(store):
    queue = store.queue("q")
    queue.set_history(3600)
    return queue


def succeed(queue, result):
    job_id = queue.enqueue(1)
    job = queue.claim_one("w")
    job.set_progress(0)
    job.set_result(result)
    job.ack()
    return str(job_id)


def test_wait_and_get_show_the_result(command, queue):
    job_id = succeed(queue, ["a\x1b"])
    assert command("wait", "q", job_id) == (0, f'job {job_id} succeeded\n["a\\u001b"]\n', "")
    assert '\nprogress\n0\n\nresult\n["a\\u001b"]\n' in command("get", job_id)[1]
    for name in ("wait", "get"):
        [row] = objects(command(name, "q", job_id, "--json")[1])
        assert (row["progress"], row["result"], row["result_error"]) == ("0", '["a\\u001b"]', None)


@pytest.mark.slow
def test_the_exit_status_says_how_the_job_ended(command, queue):
    dead, cancelled, pending = queue.enqueue_batch([1, 2, 3])
    queue.claim_one("w").fail("no\nTraceback")
    queue.cancel(cancelled)
    assert command("wait", "q", str(dead)) == (4, "", f"alkstore: job {dead} is dead: no\n")
    for job_id, *expected in [(999, 3, "unknown"), (dead, 4, "dead"), (cancelled, 5, "cancelled")]:
        status, output, _ = command("wait", "q", str(job_id), "--json")
        assert [status, objects(output)[0]["state"]] == expected
    assert command("wait", "q", str(pending), "--timeout", "50ms", "--json")[:2] == (124, "")
    assert objects(command("get", "q", str(cancelled), "--json")[1])[0]["state"] == "cancelled"


def test_the_queue_and_the_tenant_are_optional(command, queue):
    job_id = succeed(queue.tenant("acme"), 1)
    assert command("wait", "q", job_id, "--tenant", "acme")[0] == 0
    assert command("wait", "q", job_id)[0] == 0
    assert command("wait", job_id)[0] == 0
    assert command("wait", "q", job_id, "--tenant", "other")[0] == 3
    assert command("wait", "other", job_id)[0] == 3


def test_get_finds_a_tenants_job_that_was_cancelled_while_waiting(command, queue):
    acme = queue.tenant("acme")
    acme.cancel(job_id := acme.enqueue(1))
    for scope in (["q"], []):
        assert objects(command("get", *scope, str(job_id), "--json")[1])[0]["state"] == "cancelled"
    assert command("get", "q", str(job_id), "--tenant", "other")[0] == 3


def test_an_application_can_enqueue_cancel_and_wait(capsys, roles, pg_url):
    with alkstore.open(pg_url) as store:
        store.queue("q").set_history(3600)
    url = roles.create("application")
    [job] = objects(run(capsys, "enqueue", "q", "1", "--json", "--url", url)[1])
    arguments = ("q", str(job["job_id"]), "--url")
    assert run(capsys, "cancel", *arguments, url)[::2] == (0, "")
    assert run(capsys, "wait", *arguments, url)[0] == 5
    assert run(capsys, "wait", *arguments, roles.create("viewer"))[0] == 5
    status, _, error = run(capsys, "wait", *arguments, roles.create("producer"))
    assert (status, "alkstore.grant_application" in error) == (1, True)


@pytest.mark.slow
@pytest.mark.parametrize("name", ["get", "wait"])
@on_sqlite
def test_an_id_is_parsed_the_same_without_a_queue(command, queue, name):
    job_id = succeed(queue, 1)
    assert command(name, f"{job_id}\r", "--json") == command(name, job_id, "--json")
    status, _, error = command(name, "#1")
    assert status == 2
    assert "'#1' is not a job ID" in error
