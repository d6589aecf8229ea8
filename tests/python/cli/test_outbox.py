"""With --outbox, commands affect only that outbox, and not a queue of the same name."""

import shlex

import pytest

import alkstore
from tests.python.helpers.clock import Clock
from tests.python.helpers.commands import Command, feed, history_is_off, objects
from tests.python.helpers.workers import record

MAIL = "__alkstore_outbox_mail"


@pytest.fixture
def mail(store: alkstore.Store) -> alkstore.Outbox:
    """An outbox that has the same name as a queue. The queue's job has ID 1."""
    store.queue("mail").enqueue({"in": "the queue"})
    return store.outbox("mail")


def test_enqueue_adds_a_job_to_the_outbox(command: Command, mail: alkstore.Outbox) -> None:
    assert command("enqueue", "mail", '{"to":  7}', "--outbox") == (0, "2\n", "")
    options = ("--priority", "-3", "--max-attempts", "7", "--json")
    says = f'{{"queue": "{MAIL}", "job_id": 3}}\n'
    assert command("enqueue", "mail", "--outbox", "null", *options) == (0, says, "")
    assert record(mail, 2).payload_text == '{"to":  7}'
    job = record(mail, 3)
    assert (job.payload_text, job.priority, job.max_attempts) == ("null", -3, 7)


def test_enqueue_lines_is_all_or_nothing(
    command: Command, mail: alkstore.Outbox, monkeypatch: pytest.MonkeyPatch
) -> None:
    enqueue = ("enqueue", "mail", "-", "--lines", "--outbox")
    feed(monkeypatch, b"1\n2\n\nno json\n")
    status, output, error = command(*enqueue)
    assert (status, output) == (1, "")
    assert error.startswith("alkstore: line 4: invalid_payload: ")
    assert command("jobs", "mail", "--outbox") == (
        0,
        "no waiting or running jobs in outbox mail\n",
        "",
    )
    feed(monkeypatch, b"1\n\n 2\n")
    status, output, _ = command(*enqueue)
    assert (status, len(output.splitlines())) == (0, 2)
    assert [record(mail, int(line)).payload_text for line in output.splitlines()] == ["1", " 2"]


@pytest.mark.slow
def test_jobs_get_and_dead_show_only_the_outbox(
    command: Command, mail: alkstore.Outbox, clock: Clock
) -> None:
    mail.enqueue([1])
    mail.enqueue([2], expires_s=1)
    assert command("jobs", "mail", "--outbox") == (
        0,
        """\
ID  STATE  WHEN  ATTEMPTS  PRIORITY  WORKER/ERROR  PAYLOAD
 2  ready  now        0/3         0                [1]
 3  ready  now        0/3         0                [2]
""",
        "",
    )
    jobs = objects(command("jobs", "mail", "--outbox", "--json")[1])
    assert [(job["job_id"], job["queue"]) for job in jobs] == [(2, MAIL), (3, MAIL)]
    page = command("get", "mail", "2", "--outbox")[1]
    assert page.splitlines()[1].split() == ["queue", MAIL]
    assert page.endswith("\n\npayload\n[1]\n")
    assert command("dead", "mail", "--outbox") == (0, "no dead jobs in outbox mail\n", "")
    clock.advance(2)
    mail.sweep_expired()
    dead = objects(command("dead", "mail", "--outbox", "--json")[1])
    assert [(job["job_id"], job["last_error"]) for job in dead] == [(3, "expired")]
    says = "alkstore: no job 1 in outbox mail" + history_is_off("mail --outbox")
    assert command("get", "mail", "1", "--outbox") == (3, "", says)


@pytest.mark.slow
def test_cancel_affects_only_the_outbox(command: Command, mail: alkstore.Outbox) -> None:
    mail.enqueue(1)
    mail.enqueue(2)
    says = "cancelled job 2 in outbox mail\n"
    assert command("cancel", "mail", "2", "--outbox") == (0, says, "")
    says = f'{{"queue": "{MAIL}", "job_id": 3}}\n'
    assert command("cancel", "mail", "3", "--outbox", "--json") == (0, says, "")
    for number in (1, 2):
        says = f"alkstore: no waiting or running job {number} in outbox mail\n"
        assert command("cancel", "mail", f"{number}", "--outbox") == (3, "", says)


def test_sweep_affects_only_the_outbox(
    command: Command, mail: alkstore.Outbox, store: alkstore.Store, clock: Clock
) -> None:
    for jobs in (mail, store.queue("mail"), store.outbox("mails")):
        jobs.enqueue(1, expires_s=1)
    clock.advance(2)
    says = (
        "expired jobs moved to the dead-letter queue: 1; "
        "old dead jobs and history records deleted: 0\n"
    )
    assert command("sweep", "mail", "--outbox") == (0, says, "")
    says = f'{{"queue": "{MAIL}", "expired": 0, "pruned": 0}}\n'
    assert command("sweep", "mail", "--outbox", "--json") == (0, says, "")
    assert record(mail, 2).state == "dead"


def test_stats_name_an_outbox_as_the_commands_do(
    command: Command, store: alkstore.Store, clock: Clock
) -> None:
    long = "a" * 60
    for name in ("mail", long):
        store.outbox(name).enqueue(1, expires_s=1)
    clock.advance(2)
    _, output, _ = command("stats")
    title, *names = (line[:71].rstrip() for line in output.splitlines())
    assert (title, names) == ("QUEUE", [f"{long} --outbox", "mail --outbox"])
    for name in names:
        says = (
            "expired jobs moved to the dead-letter queue: 1; "
            "old dead jobs and history records deleted: 0\n"
        )
        assert command("sweep", *shlex.split(name)) == (0, says, "")
    queues = objects(command("stats", "--json")[1])[0]["queues"]
    assert [row["queue"] for row in queues] == [f"__alkstore_outbox_{long}", MAIL]


@pytest.mark.slow
@pytest.mark.parametrize(
    "arguments",
    [
        *(("jobs",), ("dead",), ("get", "1"), ("enqueue", "1"), ("cancel", "1"), ("sweep",)),
        *(("revive", "--all"), ("discard", "--all"), ("pause",), ("resume",)),
        ("work", "--exec", "true"),
    ],
    ids=" ".join,
)
@pytest.mark.sampled
def test_the_internal_name_of_an_outbox_is_refused(
    command: Command, mail: alkstore.Outbox, arguments: tuple[str, ...]
) -> None:
    name, *more = arguments
    says = (
        "alkstore: invalid_name: '__alkstore_outbox_mail' is the internal name of an outbox; "
        "use mail --outbox\n"
    )
    assert command(name, MAIL, *more) == (1, "", says)


def test_an_invalid_outbox_name_is_refused(command: Command, mail: alkstore.Outbox) -> None:
    for name, *more in (("jobs",), ("enqueue", "1")):
        error = command(name, "\udcff", *more, "--outbox")[2]
        assert error.startswith("alkstore: invalid_name: outbox must be text without NUL")
    error = command("sweep", "__alkstore_x", "--outbox")[2]
    assert error.startswith("alkstore: invalid_name: outbox must not start with the reserved ")
