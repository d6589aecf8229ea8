"""Listing the finished jobs of a queue, a tenant or a task."""

import asyncio

import psycopg
import pytest
from sqlalchemy.ext.asyncio import create_async_engine

import alkstore
from alkstore import InvalidOption
from alkstore.testing import drain


def finish(queue, payload=None):
    job_id = queue.enqueue(payload)
    assert queue.claim_one("w").ack()
    return job_id


def ids(jobs):
    return [job.job_id for job in jobs]


@pytest.fixture
def queue(store):
    store.queue("q").set_history(3600)
    return store.queue("q", backoff_base_s=0)


def test_pages_have_the_jobs_of_all_tenants_newest_first(queue, clock):
    slow_id = queue.enqueue({"task": "a"})
    assert queue.claim_one("w").retry()
    slow = queue.claim_one("w")
    expected = []
    for turn, tenant in enumerate([None, *"abcaaaé%b", None, *"dc"]):
        source = queue.tenant(tenant) if tenant else queue
        expected.insert(0, (finish(source, {"task": "ab"[turn % 2]}), tenant))
        clock.advance(1 if turn % 3 == 0 else 0)
    assert slow.ack()
    expected.insert(0, (slow_id, None))

    jobs = queue.finished_jobs(2**63 - 1)
    assert [(job.job_id, job.tenant) for job in jobs] == expected
    assert jobs == [queue.get_history(job.job_id)[-1] for job in jobs]
    for source, task, wanted in [
        (queue, None, jobs),
        (queue, "a", [job for job in jobs if job.payload["task"] == "a"]),
        (queue.tenant("a"), None, [job for job in jobs if job.tenant == "a"]),
        (queue.tenant("a"), "b", [j for j in jobs if (j.tenant, j.payload["task"]) == ("a", "b")]),
    ]:
        assert source.finished_jobs(3, task=task) == wanted[:3]
        for following, last in enumerate(wanted, 1):
            page = source.finished_jobs(3, task=task, after=last if following % 2 else last.job_id)
            assert page == wanted[following : following + 3]


def test_only_jobs_that_succeeded_with_history_are_listed(store, queue):
    for end in ("fail", "retry"):
        queue.enqueue(end)
        assert getattr(queue.claim_one("w"), end)()
    assert queue.cancel(queue.claim_one("w").id)
    finish(store.queue("without history"))
    assert queue.finished_jobs() == store.queue("without history").finished_jobs() == []


@pytest.mark.sync_only
def test_an_outbox_lists_its_delivered_messages(store, queue):
    outbox = store.outbox("q")
    outbox.set_history(60)
    job_id = outbox.enqueue(1)
    drain(store, {outbox: lambda job: None})
    assert (ids(outbox.finished_jobs()), queue.finished_jobs()) == ([job_id], [])


def test_a_tenant_lists_only_its_own_jobs(store, queue):
    others = [store.queue("q/t"), store.queue("q2")]
    for other in others:
        other.set_history(60)
    sources = [queue.tenant("a"), queue.tenant("ab"), *others]
    finished = [[finish(source)] for source in sources]
    assert [ids(source.finished_jobs()) for source in sources] == finished
    assert {job.tenant for job in queue.finished_jobs()} == {"a", "ab"}
    with pytest.raises(InvalidOption, match="after must be a job that finished_jobs"):
        queue.tenant("a").finished_jobs(after=finished[1][0])


def test_a_task_is_the_string_under_the_top_level_key(queue):
    name = "shop.é'%$n\\"
    for payload in (name, [name], {"task": [name]}, {"args": {"task": name}}, {"task": 7}):
        finish(queue, payload)
    job_id = finish(queue, {"args": ["\0"], "task": name})
    assert ids(queue.finished_jobs(task=name)) == [job_id]
    assert queue.finished_jobs(task="7") == queue.finished_jobs(task="shop") == []


def test_a_page_can_follow_a_job_whose_history_was_deleted(store, queue):
    older = finish(queue)
    finish(queue.tenant("leaving"))
    [last] = queue.finished_jobs(1)
    store.erase_tenant("leaving")
    assert ids(queue.finished_jobs(after=last)) == [older]
    with pytest.raises(InvalidOption, match="start again at the first page"):
        queue.finished_jobs(after=last.job_id)


def test_a_listing_sees_the_acks_of_its_async_transaction(installed_target, engine):
    url = installed_target.replace("postgresql:", "postgresql+asyncpg:")

    async def main():
        database = create_async_engine(f"sqlite+aiosqlite:///{url}" if engine == "sqlite" else url)
        async with alkstore.open_async(installed_target) as store:
            queue = store.queue("q")
            await queue.set_history(60)
            first, second = await queue.enqueue_batch([{"task": "a"}] * 2)
            jobs = await queue.claim_batch("w", 2)
            async with database.begin() as tx:
                assert [await job.ack(tx=tx) for job in jobs] == [True, True]
                assert ids(await queue.finished_jobs(task="a", after=second, tx=tx)) == [first]
        await database.dispose()

    asyncio.run(main())


def test_invalid_arguments_are_refused(queue):
    for options, message in [
        ({"n": 0}, "n must be at least 1"),
        ({"after": "7"}, "after must be"),
        ({"task": print}, "task must be a string"),
    ]:
        with pytest.raises(alkstore.AlkstoreError, match=message):
            queue.finished_jobs(**options)


def test_the_listing_needs_the_viewer_grant(roles):
    with alkstore.open(roles.create("operator")) as store:
        store.queue("q").set_history(60)
        first, second = (finish(store.queue("q").tenant("a"), {"task": "t"}) for _ in range(2))
    denied = pytest.raises(psycopg.errors.InsufficientPrivilege, match="grant_viewer")
    with alkstore.open(roles.create("producer")) as store, denied:
        store.queue("q").finished_jobs()
    with alkstore.open(roles.create("viewer")) as store:
        assert ids(store.queue("q").finished_jobs(task="t", after=second)) == [first]
