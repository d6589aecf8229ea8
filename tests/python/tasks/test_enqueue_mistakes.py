"""Calls that silently lose or keep a job log one warning."""

import asyncio

import pytest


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
