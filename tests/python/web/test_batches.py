"""The Batches page, and the reasons why a batch waits."""

import pytest

from alkstore.web import batch_pages, job_page
from tests.python.helpers.batches import add_children, batch
from tests.python.helpers.check_ins import check_in
from tests.python.helpers.dashboard import seen


def test_a_viewer_sees_why_a_batch_waits(store, target, clock, engine, request, monkeypatch):
    parent, [nested] = batch(store, 1, child_queue="nested")
    add_children(store, "nested", nested, 2, "parts/tenant=acme")
    for name in ("off/tenant=a", "unserved", "own/tenant=a", "shared/tenant=a", "served", "flaky"):
        add_children(store, "reports", parent, 1 if name == "flaky" else 2, name)
    later = store.queue("later")
    later.enqueue(0, serial_key="k")
    options = ({"delay_s": 65}, {"delay_s": 1, "expires_s": 2}, {"serial_key": "k"})
    store.queue("reports").add_children(parent, "later", [later.enqueue(1, **o) for o in options])
    later.claim_batch("w", 2)  # on PostgreSQL, a claim finds out that a key is taken
    clock.advance(5)
    store.queue("parts").tenant("acme").pause()
    store.queue("off").pause()
    store.queue("own").set_limit(per_tenant=True, concurrency=1)
    store.queue("shared").set_shared_limit(concurrency=1)
    for name in ("own", "shared"):
        store.queue(name).tenant("a").claim_one("w")
    store.queue("flaky").claim_one("w").retry("no", delay_s=30)
    check_in(store, "w", "served", 1)
    if engine == "postgres":
        target = request.getfixturevalue("roles").create("viewer")
    text = seen(target, "/job?id=1").text.replace(" .", ".")
    assert text.partition("Why this batch waits ")[2].partition(" Payload")[0] == (
        "The queue off is paused. job 5 and 1 more "
        "The tenant parts/tenant=acme is paused. job 3 and 1 more "
        "No worker has checked in for unserved. job 7 and 1 more "
        "Held in own/tenant=a by its limit of 1 at once. job 10 "
        "Held in shared by the shared limit of 1 at once. job 12 "
        "Expired, and waiting for a sweep of later. job 18 "
        "Waiting for a retry in flaky. The last is due in 30s. job 15 "
        "Delayed in later. The last is due in 1m. job 17 "
        "Behind another job with the same serial key in later. job 19 "
        "Waiting for a free worker in served. job 13 and 1 more "
        "Running in own. job 9 Running in shared. job 11 "
        "Waiting for the children of nested batches in nested. job 2"
    )
    reasons = [row[-1] for row in seen(target, "/batches").rows[1:]]
    assert reasons == ["The queue off is paused.", "The tenant parts/tenant=acme is paused."]
    monkeypatch.setattr(job_page, "_MAX_EXAMINED", 4)
    assert "Only a part of this large batch was examined" in seen(target, "/job?id=1").text


def test_a_cancelled_batch_shows_the_task_that_the_history_keeps(store, target):
    reports = store.queue("reports")
    reports.set_history(3600)
    started, _ = batch(store, 1, payload={"task": "summarize"})
    store.queue("parts").claim_one("w").ack()
    reports.claim_one("w")
    waiting, _ = batch(store, 2, payload={"task": "summarize"})
    for job_id in (started, waiting):
        reports.cancel_batch(job_id)
    assert [row[:3] for row in seen(target, "/batches?state=finished").rows[1:]] == [
        ["3 reports", "cancelled", "0 of 2 succeeded, 2 cancelled"],
        ["1 summarize reports", "cancelled", "1 of 1 succeeded"],
    ]


def test_a_partly_cancelled_batch_says_why_it_waits(store, target):
    parent_id, _ = batch(store, 5)
    store._engine.execute(store._calls.cancel_batch("reports", parent_id, 2))
    assert seen(target, "/batches").rows[1][-1].startswith("The batch is being cancelled.")


@pytest.mark.slow
def test_batches_are_listed_by_state_with_their_progress(store, target, monkeypatch):
    def listed(query):
        return [row[:3] for row in seen(target, f"/batches?{query}").rows[1:]]

    reports, parts = store.queue("reports"), store.queue("parts")
    reports.set_history(3600)
    for _ in range(3):
        batch(store, 1)
        parts.claim_one("w").ack()
    reports.claim_one("w").ack()
    reports.claim_one("w").fail("no")
    reports.pause()
    batch(store, 3, "other/tenant=a", payload={"task": "summarize"})
    parts.claim_one("w").fail("no")
    assert listed("state=finished") == [["1 reports", "succeeded", "1 of 1 succeeded"]]
    assert listed("state=dead") == [["3 reports", "dead", "1 of 1 succeeded"]]
    last = [["7 summarize other/tenant=a", "waiting", "0 of 3 succeeded, 1 dead"]]
    assert listed("queue=other") == listed("tenant=a") == listed("after=5") == last
    assert "summarize" not in seen(target, "/batches", payloads=False).text
    assert "reports is paused. this job; no child remains" in seen(target, "/job?id=5").text
    monkeypatch.setattr(batch_pages, "PAGE_SIZE", 1)
    assert seen(target, "/batches").next == "batches?state=unfinished&after=5"
