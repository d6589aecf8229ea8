"""`alkstore get` explains why a batch waits. web/test_batches.py covers each reason."""

from alkstore.cli.commands import get_job
from tests.python.helpers.batches import add_children, batch


def test_get_says_why_a_batch_waits(command, store, clock, monkeypatch):
    parent, [nested] = batch(store, 1, child_queue="nested")
    add_children(store, "nested", nested, 2, "{parts}\n")
    add_children(store, "reports", parent, 1, "flaky")
    add_children(store, "reports", parent, 2, "slow")
    store.queue("{parts}\n").pause()
    store.queue("flaky").claim_one("w").retry("no", delay_s=30)
    store.queue("slow").set_limit(concurrency=1)
    store.queue("slow").claim_one("w")
    assert command("get", "1")[1].partition("\nwhy this batch waits\n")[2].splitlines() == [
        "job 3 and 1 more: The queue {parts}\\n is paused.",
        "job 7: Held in slow by its limit of 1 at once.",
        "job 5: Waiting for a retry in flaky. The last is due in 30s.",
        "job 6: Running in slow.",
        "job 2: Waiting for the children of nested batches in nested.",
    ]
    assert "why" not in command("get", "3")[1]
    monkeypatch.setattr(get_job, "_MAX_EXAMINED", 3)
    assert command("get", "1")[1].endswith("Only a part of this large batch was examined.\n")
