"""An app's workers and `drain` sweep, and end only when a dead job has left nothing to run."""

import asyncio
from contextlib import closing

import psycopg
import pytest

from alkstore.tasks import App
from alkstore.testing import adrain, drain
from tests.python.helpers.clock import Clock

RUNNERS = {
    "run": lambda app: app.worker(burst=True, scheduler=False).run(),
    "arun": lambda app: asyncio.run(app.worker(burst=True, scheduler=False).arun()),
    "drain": drain,
    "fast_forward": lambda app: drain(app, fast_forward=True),
    "adrain": lambda app: asyncio.run(adrain(app)),
}


@pytest.fixture(params=RUNNERS)
def run(request):
    return RUNNERS[request.param]


def enqueue_batch(app, tenant=None, **child_options):
    """Enqueue a parent in queue a and its child in b. Return a list of the tasks that have run."""
    runs = []
    parent = app.task(lambda: runs.append("parent"), name="parent", queue="a")
    child = app.task(lambda: runs.append("child"), name="child", queue="b", **child_options)
    parent.using(tenant=tenant).after([child.using(tenant=tenant).prepare()], always=True).enqueue()
    return runs


@pytest.mark.slow
@pytest.mark.parametrize("tenant", [None, "acme"])
@pytest.mark.sampled
def test_the_parent_of_an_expired_child_runs(engine_app, clock, run, tenant):
    runs = enqueue_batch(engine_app, tenant, expires_s=5)
    clock.advance(6)
    run(engine_app)
    assert runs == ["parent"]


@pytest.mark.slow
@pytest.mark.sampled
def test_a_child_may_expire_while_other_jobs_run(engine_app, clock, run):
    runs = enqueue_batch(engine_app, "acme", expires_s=5)
    engine_app.store.queue("b").pause()
    engine_app.task(lambda: clock.advance(6), name="slow").enqueue()
    run(engine_app)
    assert runs == ["parent"]


@pytest.mark.slow
@pytest.mark.sampled
def test_the_first_sweep_precedes_the_first_job(engine_app, clock, run):
    states = []
    task = engine_app.task(lambda: states.append(task.get_job(expired).state), name="look")
    expired = task.using(expires_s=5).enqueue()
    task.enqueue()
    clock.advance(6)
    run(engine_app)
    assert states == ["dead"]


@pytest.mark.slow
@pytest.mark.sampled
def test_the_parent_of_a_child_that_a_claim_dead_letters_runs(engine_app, clock, run):
    runs = enqueue_batch(engine_app, "acme", max_attempts=1, visibility_timeout_s=5)
    assert engine_app.store.queue("b").tenant("acme").claim_one("crashes")
    clock.advance(6)
    run(engine_app)
    assert runs == ["parent"]


def test_only_the_served_queues_are_swept_and_sweeps_can_be_turned_off(engine_app, clock):
    runs = enqueue_batch(engine_app, expires_s=5)
    clock.advance(6)
    engine_app.worker(["a"], burst=True).run()
    engine_app.worker(burst=True, sweep_s=None).run()
    drain(engine_app, queues=["a"])
    drain(engine_app.store, {"a": runs.append, "b": runs.append})
    assert runs == []


def test_a_worker_sweeps_every_minute_by_default(app):
    enqueue_batch(app)
    assert app.worker().sweep_s == 60


@pytest.mark.slow
def test_a_worker_that_may_not_sweep_still_runs_jobs(roles, caplog):
    url = roles.create("worker", "producer", "viewer")
    role = psycopg.conninfo.conninfo_to_dict(url)["user"]
    roles.owner.execute(f'REVOKE ALL ON FUNCTION alkstore.sweep_expired(text, int8) FROM "{role}"')
    with closing(App(url)) as app:
        runs = enqueue_batch(app)
        RUNNERS["run"](app)
    assert runs == ["child", "parent"]
    assert "sweep failed: permission denied for function sweep_expired" in caplog.text


@pytest.mark.slow
def test_an_expired_child_that_is_locked_is_left_for_the_next_run(pg_url, run):
    clock = Clock(pg_url)
    with closing(App(pg_url)) as app:
        runs = enqueue_batch(app, expires_s=5)
        clock.advance(6)
        with psycopg.connect(pg_url) as other:
            other.execute("SELECT FROM alkstore._job WHERE queue = 'b' FOR UPDATE")
            run(app)
        assert runs == []
        run(app)
    assert runs == ["parent"]
