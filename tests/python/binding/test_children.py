"""Batches. The rules are tested in tests/sql."""

import asyncio
from contextlib import suppress

import pytest

import alkstore
from alkstore import Child, InvalidName, InvalidOption, Progress, Store


def test_a_parent_reads_the_children_that_failed(store: Store) -> None:
    reports, parts = store.queue("reports"), store.queue("pièces")
    with store.transaction() as tx:
        parent = reports.enqueue("report", tx=tx)
        ids = parts.enqueue_batch(range(3), tx=tx)
        assert reports.add_children(parent, parts.name, iter(ids), always=True, tx=tx) is True
    assert reports.get_children(parent) == [Child(job_id, "pièces", None) for job_id in ids]
    assert parts.cancel(ids[2])
    dead, done = parts.claim_batch("w", 2)
    assert dead.fail()
    assert reports.get_progress(parent) == Progress(remaining=1, dead=1, cancelled=1)
    assert (reports.get_job(parent).condition, reports.claim_one("w")) == ("waiting", None)
    assert done.ack()
    job = reports.claim_one("w")
    assert job.children() == [Child(ids[0], "pièces", "dead"), Child(ids[2], "pièces", "cancelled")]
    assert reports.add_children(parent, parts.name, [parts.enqueue("late")]) is False
    assert job.ack()
    assert (reports.get_children(parent), reports.get_progress(parent)) == ([], (0, 0, 0))


def test_an_async_parent_reads_its_children(installed_target: str) -> None:
    async def run() -> None:
        async with alkstore.open_async(installed_target) as store:
            queue = store.queue("q")
            async with store.transaction() as tx:
                parent, child = await queue.enqueue_batch(["parent", "child"], tx=tx)
                assert await queue.add_children(parent, "q", [child], always=True, tx=tx)
            assert await queue.get_progress(parent) == (1, 0, 0)
            assert await queue.cancel(child)
            job = await queue.claim_one("w")
            assert await job.children() == [(child, "q", "cancelled")]

    asyncio.run(run())


def test_an_empty_batch_checks_only_its_parent(store: Store) -> None:
    queue = store.queue("q")
    parent = queue.enqueue(1)
    assert queue.add_children(parent, "c", []) is True
    assert queue.claim_one("w").id == parent
    assert queue.add_children(parent, "c", []) is False
    with pytest.raises(InvalidOption, match="a parent cannot have"):
        queue.add_children(queue.enqueue(2, delay_s=60), "c", [])


def test_invalid_children_raise_the_matching_errors(store: Store) -> None:
    queue = store.queue("q")
    parent, child = queue.enqueue_batch([1, 2])
    with pytest.raises(InvalidOption, match="a child ID is NULL"):
        queue.add_children(parent, "q", [child, None])
    with pytest.raises(InvalidOption, match="a pending or processing job"):
        queue.add_children(parent, "q", [child, child + 1])
    with pytest.raises(InvalidOption, match="child_ids"):
        queue.add_children(parent, "q", str(child))
    with pytest.raises(InvalidName, match="child_queue"):
        queue.add_children(parent, "", [])
    assert queue.get_children(parent) == []


def test_a_batch_rolls_back_with_the_transaction(store: Store) -> None:
    queue = store.queue("q")
    parent, child = queue.enqueue_batch([1, 2])
    with suppress(KeyError), store.transaction() as tx:
        assert queue.add_children(parent, "q", [child], tx=tx)
        assert queue.get_progress(parent, tx=tx) == (1, 0, 0)
        assert queue.get_children(parent, tx=tx) == [(child, "q", None)]
        raise KeyError
    assert (queue.get_children(parent), queue.claim_one("w").id) == ([], parent)
