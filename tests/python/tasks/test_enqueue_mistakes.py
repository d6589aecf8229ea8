"""Calls that silently lose or keep a job log one warning."""

import asyncio
from contextlib import closing, nullcontext

import psycopg
import pytest

from alkstore.tasks import App


@pytest.mark.parametrize("debounce_s", [None, 60])
@pytest.mark.parametrize("is_async", [False, True])
def test_two_tasks_with_one_unique_key_are_reported_once(app, caplog, debounce_s, is_async):
    index, mail = (app.task(lambda: None, name=name) for name in ("index", "mail"))

    def enqueue(task, **options):
        task = task.using(unique_key="ada@example.com", debounce_s=debounce_s, **options)
        return asyncio.run(task.aenqueue()) if is_async else task.enqueue()

    assert mail.cancel(enqueue(mail))
    for _ in range(2):
        enqueue(index)
        enqueue(mail, tenant=7)
    assert not caplog.messages
    assert [enqueue(mail), enqueue(mail)] == [None, None]
    [message] = caplog.messages
    assert "'index' and 'mail' use the same unique_key" in message
    assert "ada" not in message


def test_cancelling_without_the_tenant_is_reported_once(engine_app, caplog):
    task = engine_app.task(lambda: None)
    acme = task.using(tenant="acme")
    dead, live = acme.enqueue(), acme.enqueue()
    engine_app.store.queue(acme.queue).claim_one("test").fail("no")
    assert not any([task.cancel(dead), task.cancel(live + 1), task.using(tenant=7).cancel(live)])
    assert not caplog.messages
    assert not any([task.cancel(live), task.cancel(live)])
    [message] = caplog.messages
    assert f"did not cancel job {live}, because the job has a tenant" in message


def test_cancelling_without_the_tenant_is_reported_in_a_transaction(engine_app, caplog):
    task = engine_app.task(lambda: None)
    with engine_app.store.transaction() as tx:
        job_id = task.using(tenant="acme", tx=tx).enqueue()
        assert not task.using(tx=tx).cancel(job_id)
    assert f"did not cancel job {job_id}" in caplog.text


@pytest.mark.parametrize("may_read", [True, False])
def test_a_lookup_never_harms_the_callers_work(roles, may_read):
    url = roles.create("application")
    if not may_read:
        role = psycopg.conninfo.conninfo_to_dict(url)["user"]
        functions = "alkstore.get_job, alkstore.get_idempotency_key"
        roles.owner.execute(f'REVOKE EXECUTE ON FUNCTION {functions} FROM "{role}"')
    job_ids = []

    def work(tx):
        once = task.using(tx=tx, idempotency_key=str(len(job_ids)))
        job_ids.append(once.enqueue())
        assert once.enqueue() == job_ids[-1]
        assert not task.using(tx=tx).cancel(0)

    with closing(App(url)) as app:
        task = app.task(lambda: None)
        for pipeline in psycopg.Connection.pipeline, nullcontext:
            for autocommit in True, False:
                with psycopg.connect(url, autocommit=autocommit) as tx, pipeline(tx):
                    work(tx)
            with app.store.transaction() as tx, pipeline(tx.connection):
                work(tx)
    stored = roles.owner.execute("SELECT job_id FROM alkstore.jobs ORDER BY job_id")
    assert [job_id for (job_id,) in stored] == job_ids


def test_async_lookups_spare_a_pipeline_and_warn_in_a_transaction(pg_url, caplog):
    async def main():
        async with await psycopg.AsyncConnection.connect(pg_url, autocommit=True) as tx:
            once = task.using(tx=tx, tenant="acme", idempotency_key="k")
            async with tx.pipeline():
                job_id = await once.aenqueue()
                assert await once.aenqueue() == job_id
                assert not await task.using(tx=tx).acancel(job_id)
            async with tx.transaction():
                assert not await task.using(tx=tx).acancel(job_id)

    with closing(App(pg_url)) as app:
        task = app.task(lambda: None)
        asyncio.run(main())
    assert "using(tenant=...).acancel()" in caplog.text
