"""A cancellation that misses a job because of its tenant raises an error."""

import asyncio
from contextlib import closing, nullcontext

import psycopg
import pytest

from alkstore import InvalidOption
from alkstore.tasks import App


def test_cancelling_a_live_job_without_its_tenant_is_refused(engine_app):
    task = engine_app.task(lambda: None)
    acme = task.using(tenant="acme")
    dead, live = acme.enqueue(), acme.enqueue()
    engine_app.store.queue(acme.queue).claim_one("test").fail("no")
    assert [task.cancel(dead), task.cancel(live + 1)] == [False, False]
    assert [task.using(tenant=other).cancel(live) for other in (7, None)] == [False, False]
    with pytest.raises(InvalidOption, match=f"job {live} has a tenant, so it was not cancelled"):
        task.cancel(live)
    with pytest.raises(InvalidOption, match=r"using\(tenant=...\).acancel\(\)"):
        asyncio.run(task.acancel(live))
    assert [acme.cancel(live), task.cancel(live)] == [True, False]


def test_the_refusal_leaves_the_transaction_usable(engine_app):
    task = engine_app.task(lambda: None)
    with engine_app.store.transaction() as tx:
        job_id = task.using(tenant="acme", tx=tx).enqueue()
        with pytest.raises(InvalidOption, match="has a tenant"):
            task.using(tx=tx).cancel(job_id)
    assert task.get_job(job_id).tenant == "acme"


@pytest.mark.parametrize("pipeline", [psycopg.Connection.pipeline, nullcontext])
def test_the_role_of_an_application_gets_the_refusal(roles, pipeline):
    url = roles.create("application")
    with closing(App(url)) as app, psycopg.connect(url) as tx, pipeline(tx):
        task = app.task(lambda: None).using(tx=tx)
        job_id = task.using(tenant="acme").enqueue()
        assert not task.cancel(job_id + 1)
        with pytest.raises(InvalidOption, match="has a tenant"):
            task.cancel(job_id)
        assert task.using(tenant="acme").cancel(job_id)
