"""The history and dead-notice commands, and what get and sweep do with the history."""

import pytest

import alkstore
from tests.python.helpers.commands import objects, run
from tests.python.helpers.tiers import on_sqlite


@pytest.fixture
def queue(store, clock):
    queue = store.queue("q", visibility_timeout_s=10)
    queue.set_history(3600)
    return queue


def test_history_is_set_shown_listed_and_turned_off(command, store):
    store.queue("q").enqueue(1)
    assert command("history") == (0, "no queue keeps history\n", "")
    for options in (("--keep", "7d"), ()):
        assert command("history", "q", *options) == (0, "queue q keeps history for 7d\n", "")
    assert command("history")[1] == "QUEUE  SETTING\nq      keeps history for 7d\n"
    for arguments in (("q", "--keep-s", "1.5"), ("q",), ()):
        [row] = objects(command("history", *arguments, "--json")[1])
        assert row == {"queue": "q", "history_s": 2}
    assert command("dead-notice") == (0, "no queue sends notices of dead jobs\n", "")
    assert command("history", "q", "--off") == (0, "queue q keeps no history (was 2s)\n", "")
    assert command("history", "q") == (0, "queue q keeps no history\n", "")


def test_dead_notices_are_set_shown_and_turned_off(command, store):
    queue = store.queue("q")
    queue.enqueue_batch([1, 2])
    says = "queue q sends notices of dead jobs to q\n"
    for options in (("--to", "q"), ()):
        assert command("dead-notice", "q", *options) == (0, says, "")
    assert objects(command("dead-notice", "--json")[1]) == [{"queue": "q", "notice_queue": "q"}]
    queue.claim_one("w").fail("no")
    assert (
        command("dead-notice", "q", "--off")[1] == "queue q sends no notices of dead jobs (was q)\n"
    )
    queue.claim_one("w").fail("no")
    assert [job.payload["job_id"] for job in queue.claim_batch("w", 9)] == [1]


def test_invalid_settings_change_nothing(command, queue):
    for status, says, arguments in (
        (1, "keep_s", ("history", "q", "--keep", "0")),
        (1, "invalid_name", ("dead-notice", "q", "--to", "")),
        (2, "not allowed with", ("history", "q", "--keep", "1d", "--off")),
        (2, "no queue given", ("history", "--off")),
    ):
        result = command(*arguments)
        assert result[:2] == (status, "")
        assert says in result[2]
    assert command("history", "q")[1] == "queue q keeps history for 1h\n"


@pytest.mark.slow
def test_get_shows_a_finished_job_with_every_attempt(command, queue, clock):
    queue.enqueue({"task": "send"})
    job = queue.claim_one("a")
    clock.advance(2)
    job.retry("Error\n\x1b at line 1", delay_s=0)
    queue.claim_one("b")
    clock.advance(11)
    queue.claim_one("c").fail("no")
    assert "revived" not in command("get", "1")[1]
    queue.revive([1])
    page = command("get", "1")[1]
    assert page.endswith("  no\nrevived\n")
    assert "0 of 3 (plus 3 released or before a revive)" in page
    queue.claim_one("d").ack()
    assert command("get", "1") == command("get", "q", "1")
    assert command("get", "1")[1].splitlines() == [
        "job_id      1",
        "queue       q",
        "state       succeeded",
        "attempts    4",
        "worker_id   d",
        "run_at      2001-09-09 01:46:53 UTC, now",
        "claimed_at  2001-09-09 01:46:53 UTC, now",
        "task        send",
        "",
        "payload",
        '{"task": "send"}',
        "",
        "history",
        "attempt 1: retried after 2s on a, at 2001-09-09 01:46:42 UTC, 11s ago",
        "  Error",
        "  \\x1b at line 1",
        "attempt 2: lapsed after 10s on b, at 2001-09-09 01:46:52 UTC, 1s ago",
        "attempt 3: dead after <1s on c, at 2001-09-09 01:46:53 UTC, now",
        "  no",
        "revived",
        "attempt 4: succeeded after <1s on d, at 2001-09-09 01:46:53 UTC, now",
    ]
    assert command("get", "other", "1")[0] == 3


@pytest.mark.slow
@on_sqlite
def test_finished_jobs_have_the_json_keys_of_live_jobs(command, queue):
    job_ids = queue.enqueue_batch(range(4))
    done, cancelled, discarded = queue.claim_batch("w", 3)
    done.ack()
    queue.cancel(cancelled.id)
    discarded.fail("no")
    queue.discard([discarded.id])
    jobs = [objects(command("get", str(job_id), "--json")[1])[0] for job_id in job_ids]
    found = [(job["state"], job["payload"]) for job in jobs]
    assert found == [("done", "0"), ("cancelled", "1"), ("deleted", None), ("pending", "3")]
    assert all([*job] == [*jobs[3]] for job in jobs)
    times = dict.fromkeys(("run_at", "claimed_at", "ended_at"), "2001-09-09T01:46:40Z")
    attempt = {"attempt": 1, "outcome": "dead", "error": "no", "worker_id": "w", "revived": False}
    assert (jobs[2]["history"], jobs[3]["history"]) == ([attempt | times], [])


@pytest.mark.slow
@on_sqlite
def test_get_tells_a_queue_named_with_digits_from_an_id(command, store):
    store.queue("2").enqueue(1)
    assert command("get", "2", "--json", "1") == command("get", "1", "--json")
    assert objects(command("get", "1", "--json")[1])[0]["queue"] == "2"
    assert [command("get", *words)[0] for words in (["2"], [], ["1", "--outbox"])] == [3, 2, 2]


def test_get_explains_the_history_setting_if_it_finds_nothing(command, store):
    def says(*arguments):
        status, _, error = command("get", *arguments, "7")
        assert status == 3
        return error.removeprefix("alkstore: no job 7 in ").rstrip()

    off = "history is off: to record finished jobs, run `alkstore history {} --keep 7d`"
    assert says() == f"any queue; {off.format('QUEUE')}"
    store.queue("q").set_history(60)
    assert says("a b", "--outbox") == "outbox a b; " + off.format("'a b' --outbox")
    assert says("q") == "queue q, or in its history of the last 1m"
    assert says() == "any queue; history is off except for the queues that `alkstore history` lists"


@pytest.mark.slow
def test_sweep_prunes_a_queue_that_has_only_history_left(command, queue, clock):
    clock.hide()
    queue.enqueue(1)
    queue.claim_one("w").ack()
    assert command("history", "q", "--off")[0] == 0
    assert command("resume", "q") == (0, "queue q was not paused\n", "")  # no warning about a typo
    clock.advance(7200)
    assert "unpruned history" in command("doctor")[1]
    assert command("sweep", "q")[1].endswith("; old dead jobs and history records deleted: 1\n")
    assert "unpruned history" not in command("doctor")[1]
    assert command("get", "1")[0] == 3


def test_a_viewer_reads_history(capsys, roles):
    with alkstore.open(roles.pg_url) as store:
        queue = store.queue("q")
        queue.set_history(60)
        queue.enqueue(1)
        queue.claim_one("w").fail("no")
    url = ("--url", roles.create("viewer"))
    assert run(capsys, "history", "q", *url) == (0, "queue q keeps history for 1m\n", "")
    assert "attempt 1: dead" in run(capsys, "get", "1", *url)[1]
