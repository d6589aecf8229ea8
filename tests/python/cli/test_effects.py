"""The commands that change jobs show their effect as the dashboard does, and check it again."""

import sys
from types import SimpleNamespace

import pytest

from tests.python.helpers.batches import add_children, batch, bury, dead_ids
from tests.python.helpers.check_ins import check_in


@pytest.fixture
def agree(monkeypatch):
    """Answer each question with yes, after calling the given function."""

    def agree(meanwhile=lambda: None):
        monkeypatch.setattr(sys, "stdin", SimpleNamespace(readline=lambda: (meanwhile(), "y")[1]))

    return agree


def test_discarding_lists_the_different_errors(command, store, agree):
    bury(store.queue("q"), 1, "error 21211")
    bury(store.queue("q"), 2, "error 21610")
    agree()
    assert command("discard", "q", "--all")[2].splitlines()[:3] == [
        "The jobs' errors contain:",
        "        2  error 21610",
        "        1  with none of these, such as error 21211",
    ]


def test_a_message_selects_only_its_own_jobs(command, store, agree):
    queue = store.queue("q")
    kept = [bury(queue, 1, f"no key 10{n}0")[0] for n in range(10, 20)]
    kept += bury(queue, 1, "other\nTraceback (most recent call last):\nno key 1010\nin cart")
    bury(queue, 3, "no key 1010\nin cart\nTraceback (most recent call last):")
    bury(queue, 2, "no key 1010")
    agree()
    assert command("discard", "q", "--message", "no key 1010")[1] == "dead jobs discarded: 2\n"
    assert (
        command("revive", "q", "--message", "no key 1010\\nin cart")[1] == "dead jobs revived: 3\n"
    )
    assert command("discard", "q", "--message", "")[1] == "dead jobs discarded: 0\n"
    assert sorted(dead_ids(queue)) == kept


def test_cancelling_a_batch_counts_nested_jobs_and_asks_twice_at_most(command, store, agree):
    outer, [inner] = batch(store, 1, child_queue="inner")
    add_children(store, "inner", inner, 5)
    agree(lambda: add_children(store, "inner", inner, 1))
    _, output, questions = command("cancel", "reports", str(outer), "--batch")
    assert "job 1 and its 6 remaining children" in questions
    assert "The batch has grown. Permanently delete job 1 and its 7 remaining" in questions
    assert output.endswith("children cancelled: 8\n")


def test_cancelling_a_part_of_a_batch_says_what_happens_to_the_rest(command, store, agree):
    agree()
    batch(store, 2)
    assert "still run: 2." in command("cancel", "reports", "--all")[2]
    assert "warning" not in command("cancel", "parts", "--all")[2]
    parent, _ = batch(store, 2)
    assert f"as failed in the batch of job {parent}," in command("cancel", "parts", "--all")[2]


def test_reviving_a_parent_without_its_dead_child_warns(command, store):
    parent, _ = batch(store, 1)
    store.queue("parts").claim_one("w").fail("boom")
    assert store.queue("reports").claim_one("w") is None
    assert "job 1 will die again" in command("revive", "reports", str(parent))[2]
    assert store.queue("reports").claim_one("w") is None
    assert command("revive", "--all-queues", "--all", "--yes")[1:] == ("dead jobs revived: 2\n", "")


def test_commands_that_a_pause_defeats_say_so(command, store):
    tenant = store.queue("q").tenant("acme")
    bury(tenant, 1)
    store.schedule("s", "@every 1h", "q", 1)
    store.queue("q").pause()
    for arguments in (
        "revive q --all",
        "reschedule q 1 --now",
        "trigger-schedule s",
        "resume q --tenant acme",
    ):
        status, _, warning = command(*arguments.split())
        assert (status, "warning: The queue q is paused" in warning) == (0, True), arguments
    assert dead_ids(tenant) == []


def test_end_claims_spares_a_worker_that_checks_in_during_the_question(
    command, store, clock, agree
):
    store.queue("q").enqueue(1)
    job = store.queue("q").claim_one("w")
    agree(lambda: (clock.advance(1), check_in(store, "w", "q", 1, busy=1)))
    for _ in ("silent before", "checking in before"):
        status, _, error = command("end-claims", "w")
        assert (status, "no claims were ended, because worker w has" in error) == (1, True)
    assert job.ack()


def test_end_claims_spares_a_live_process_with_the_same_id(command, store, clock):
    store.queue("q").enqueue_batch([1, 2])
    dead, alive = store.queue("q").claim_batch("w", 2)
    clock.advance(151)
    alive.heartbeat()
    check_in(store, "w", "q", 2, busy=1)
    assert "heartbeats for 1 job" in command("doctor", "--json")[1]
    assert command("end-claims", "w", "--yes")[1] == "claims ended: 1\n"
    assert (store.queue("q").claim_one("other").id, alive.ack()) == (dead.id, True)
