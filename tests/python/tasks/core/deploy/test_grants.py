"""A worker names every grant that its role lacks, before it changes anything."""

import re
from contextlib import closing

import pytest

import alkstore
from alkstore import AlkstoreError
from alkstore._engines.postgres import errors
from alkstore.tasks import App


def statement(refused):
    return re.search("run: (SELECT [^;]*)", str(refused.value))[1]


@pytest.fixture
def refusals(monkeypatch):
    """The calls that the server has refused, and so has logged."""
    found = []
    monkeypatch.setattr(errors, "add_grant_advice", lambda error, _: found.append(error))
    return found


@pytest.mark.parametrize(
    ("granted", "missing"),
    [
        (["producer"], ["worker", "scheduler", "operator"]),
        (["worker"], ["scheduler", "operator"]),
        (["scheduler"], ["worker", "operator"]),
        (["worker", "scheduler"], ["operator"]),
    ],
)
@pytest.mark.parametrize("engine", ["postgres"])  # with `target`, it also runs through a router
def test_one_error_has_the_statement_for_all_grants(target, roles, refusals, granted, missing):
    with closing(App(roles.create(*granted))) as app:
        app.task(lambda: None, name="report", schedule="@every 1h")
        app.limit("default", rate=5)
        app.history(keep_s=60)
        with pytest.raises(AlkstoreError, match=r"set_limit\(.*set_history\(") as refused:
            app.worker().run()
        assert re.findall(r"grant_(\w+)", statement(refused)) == missing
        written = "SELECT name FROM alkstore.schedules UNION SELECT name FROM alkstore.locks"
        assert roles.owner.execute(written).fetchall() == []
        roles.owner.execute(statement(refused))
        app.worker(burst=True).run()
    assert refusals == []


def test_a_role_without_the_scheduler_makes_no_refused_call(roles, refusals, caplog):
    with closing(App(roles.create("worker", "producer"))) as app:
        app.task(lambda: worker.stop.set(), name="stop").enqueue()
        worker = app.worker()
        worker.run()
    assert refusals == []
    assert "grant_scheduler" in caplog.text


def test_a_worker_for_one_tenant_needs_the_limit_of_the_queue(roles):
    with closing(App(roles.create("worker"))) as app:
        app.task(lambda: None, name="report")
        app.limit("default", rate=5)
        with pytest.raises(AlkstoreError, match=r"the limit of queue 'default'.*grant_operator"):
            app.worker(["default/tenant=acme"], burst=True, scheduler=False).run()


@pytest.mark.slow
def test_the_statement_names_the_schema(roles):
    alkstore.install(roles.pg_url, schema="My Jobs")
    with closing(App(roles.create(), schema="My Jobs")) as app:
        roles.owner.execute('SELECT "My Jobs".grant_producer(%s)', roles._made)
        app.task(lambda: None, name="report", schedule="@every 1h")
        with pytest.raises(AlkstoreError) as refused:
            app.worker(burst=True).run()
        roles.owner.execute(statement(refused))
        app.worker(burst=True).run()
