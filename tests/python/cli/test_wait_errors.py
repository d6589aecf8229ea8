"""`alkstore wait --json` adds the traceback that a status leaves out, if the role may read it."""

import json

import alkstore
from tests.python.helpers.commands import run

ERROR = "no template\nTraceback (most recent call last):"


def error_of(command, job_id):
    return json.loads(command("wait", str(job_id), "--json")[1])["error"]


def test_the_error_of_a_dead_or_acked_job_is_whole(command, store):
    queue = store.queue("q/tenant=a")
    job_id = queue.enqueue(1)
    queue.claim_one("w").fail(ERROR)
    assert (queue.get_status(job_id).error, error_of(command, job_id)) == ("no template", ERROR)
    queue.set_history(60)
    job_id = queue.enqueue(2)
    queue.claim_one("w").retry(ERROR, delay_s=0)
    queue.claim_one("w").ack()
    assert error_of(command, job_id) == ERROR


def test_an_application_gets_only_the_first_line(capsys, roles, pg_url):
    with alkstore.open(pg_url) as store:
        job_id = store.queue("q").enqueue(1)
        store.queue("q").claim_one("w").fail(ERROR)
    url = roles.create("application")
    status, output, _ = run(capsys, "wait", "q", str(job_id), "--json", "--url", url)
    assert (status, json.loads(output)["error"]) == (4, "no template")
