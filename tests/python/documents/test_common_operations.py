"""In each row of docs/operations/common-operations.md, the statement does what the command does."""

import re
import shlex

import pytest

from tests.python.documents.guides import read, run_sql
from tests.python.helpers.workers import execute, is_gone

pytestmark = pytest.mark.slow

ROWS = re.findall(
    r"(?m)^\| (.*?) \| `alkstore (.*)` \| `(.*)` \| `(.*)` \|$",
    read("operations/common-operations"),
)


@pytest.fixture(params=["command", "statement"])
def operate(request, engine, target, store, command):
    """A function that runs a row on a job, and returns its output. Every row must be run."""
    forms = {row[0]: row[1:] for row in ROWS}
    unused = set(forms)

    def operate(operation, job_id=7):
        unused.discard(operation)
        line, postgres, sqlite = (re.sub(r"\b7\b", str(job_id), text) for text in forms[operation])
        if request.param == "command":
            status, output, errors = command(*shlex.split(line))
            assert status == 0 or line == "doctor", errors
            return output
        is_query = sqlite.startswith("SELECT")
        grant = "grant_viewer" if is_query else "grant_operator"
        return "\n".join(run_sql(grant, target, postgres if engine == "postgres" else sqlite))

    yield operate
    assert unused == set()


def test_every_operation(operate, engine, store, clock):
    emails = store.queue("emails")
    prefix = "alkstore." if engine == "postgres" else "alkstore_"

    def select(query):
        return execute(store, query.replace("@", prefix))

    revived, discarded, held = emails.enqueue_batch(["revived", "discarded", "held"])
    for job in emails.claim_batch("worker-1", 3)[:2]:
        job.fail("bounced")
    execute(
        store,
        "SELECT alkstore.check_in('worker-1', 'emails', 1)"
        if engine == "postgres"
        else "INSERT INTO alkstore_check_in (worker_id, queue, handlers)"
        " VALUES ('worker-1', 'emails', 1)",
    )
    delayed = emails.enqueue("later", delay_s=600)
    assert "bounced" in operate("Find problems")
    assert "emails" in operate("Count jobs")
    assert "worker-1" in operate("List workers")
    assert "later" in operate("List live jobs")
    assert "bounced" in operate("List dead jobs")
    assert "later" in operate("Show a job", delayed)

    new = int(operate("Enqueue a job"))
    assert emails.get_job(new).payload == {"to": 7}
    operate("Run a delayed job now", delayed)
    operate("Retry a dead job", revived)
    assert [emails.get_job(job_id).condition for job_id in (delayed, revived)] == ["ready"] * 2
    operate("Cancel a job", new)
    operate("Delete a dead job", discarded)
    parent, child = emails.enqueue_batch(["parent", "child"])
    emails.add_children(parent, "emails", [child])
    operate("Cancel a batch", parent)
    assert all(is_gone(emails, job_id) for job_id in (new, discarded, parent, child))

    operate("Pause a queue")
    assert emails.claim_one("worker-2") is None
    operate("Resume a queue")
    assert emails.claim_one("worker-2").ack()
    operate("Limit a queue")
    assert emails.get_limit().concurrency == 5
    expired = emails.enqueue("expired", expires_s=1)
    clock.advance(2)
    operate("Sweep a queue")
    assert emails.get_job(expired).last_error == "expired"
    operate("End a dead worker's claims")
    assert emails.get_job(held).condition == "lapsed"

    operate("Create a schedule")
    assert "@every 1h" in operate("List schedules")
    operate("Run a schedule now")
    assert select("SELECT count(*) FROM @jobs WHERE CAST(payload AS text) = '{}'") == [(1,)]
    operate("Pause a schedule")
    assert select("SELECT paused FROM @schedule_status") == [(True,)]
    operate("Resume a schedule")
    assert select("SELECT paused FROM @schedule_status") == [(False,)]
    operate("Delete a schedule")
    assert select("SELECT name FROM @schedules") == []
