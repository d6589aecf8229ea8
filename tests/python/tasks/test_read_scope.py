"""Which queues and tenants a read by ID covers."""

import asyncio
from contextlib import closing

import pytest

from alkstore import InvalidOption
from alkstore.tasks import App


def declare(app):
    return app.task(lambda: None, name="step", queue="q_")


def reads(task, job_id):
    """Return the queue that each sync and async read reports for an ended job, or None."""

    async def read_async():
        return [
            await task.aget_job(job_id),
            await task.aget_status(job_id),
            await task.await_job(job_id, timeout_s=30),
            *(await task.aget_history(job_id) or [None]),
        ]

    found = [task.get_job(job_id), task.get_status(job_id), task.wait(job_id, timeout_s=30)]
    found += [*(task.get_history(job_id) or [None]), *asyncio.run(read_async())]
    return [each and each.queue for each in found]


@pytest.mark.parametrize("tenant", [None, "a", "a/tenant=é"])
@pytest.mark.sampled
def test_a_read_covers_all_tenants_unless_it_names_one(engine_app, tenant):
    step = declare(engine_app)
    engine_app.store.queue(step.queue).set_history(600)
    owner = step.using(tenant=tenant)
    job_id, queue = owner.enqueue(), engine_app.store.queue(owner.queue)
    queue.claim_one("w").fail("no")
    assert reads(step, job_id) == [owner.queue] * 8
    for name in (None, "a", "a/tenant=é", "A"):
        expected = owner.queue if name == tenant else None
        assert reads(step.using(tenant=name), job_id) == [expected] * 8
    for name in ("q", "Q_", "q%"):
        assert reads(step.using(queue=name), job_id) == [None] * 8
    queue.discard([job_id])
    assert [attempt.error for attempt in step.get_history(job_id)] == ["no"]


def test_a_task_without_the_tenant_waits_but_does_not_cancel(engine_app):
    step = declare(engine_app)
    job_id = step.using(tenant="a").after([step.prepare()]).enqueue()
    for cancel in (step.cancel, step.cancel_batch):
        with pytest.raises(InvalidOption, match="has a tenant"):
            cancel(job_id)
    with pytest.raises(TimeoutError):
        step.wait(job_id, timeout_s=0)
    assert step.get_status(job_id).batch.remaining == 1


@pytest.mark.parametrize("tenant", [None, "a"])
def test_a_batch_is_found_from_any_queue_but_not_by_another_tenant(engine_app, tenant):
    step = declare(engine_app)
    job_id = step.using(tenant=tenant).after([step.prepare(), step.prepare()]).enqueue()
    for queue in (step.queue, "other"):
        assert step.using(queue=queue).get_progress(job_id).remaining == 2
        for name in (None, "a", "b"):
            reader, expected = step.using(queue=queue, tenant=name), 2 * (name == tenant)
            assert reader.get_progress(job_id).remaining == expected
            assert asyncio.run(reader.aget_progress(job_id)).remaining == expected
            children = engine_app.store.queue(reader.queue).get_children(job_id)
            assert len(children) == 2 * (name in (None, tenant))


def test_reads_see_a_tenants_job_in_the_callers_transaction(engine_app):
    step = declare(engine_app)
    with engine_app.store.transaction() as tx:
        step = step.using(tx=tx)
        job_id = step.using(tenant="a").after([step.prepare()]).enqueue()
        assert step.get_job(job_id).queue == step.get_status(job_id).queue == "q_/tenant=a"
        assert step.get_progress(job_id).remaining == 1
        assert len(engine_app.store.queue("q_").tenant("a").get_children(job_id, tx=tx)) == 1


def test_reading_a_tenants_job_needs_no_further_grant(roles):
    with closing(App(roles.create("producer"))) as app:
        step = declare(app)
        job_id = step.using(tenant="a").after([step.prepare()]).enqueue()
        assert step.get_progress(job_id).remaining == 1
        assert len(app.store.queue("q_").tenant("a").get_children(job_id)) == 1
    for kind in ("application", "worker", "viewer"):
        with closing(App(roles.create(kind))) as app:
            step = declare(app)
            assert step.get_status(job_id).state == step.get_progress(job_id).state == "waiting"
            if kind != "application":
                assert (step.get_job(job_id).id, step.get_history(job_id)) == (job_id, [])
