"""Two versions of an application, side by side as real processes."""

from contextlib import ExitStack

import pytest

from alkstore.taskcore.schedules.periodic import stored_schedules
from tests.harness.releases import unpacked
from tests.python.helpers.waiting import until
from tests.python.helpers.worker_command import Project

pytestmark = pytest.mark.slow

VERSION = """
import contextlib
from alkstore.tasks import App

with contextlib.suppress(ImportError):  # an earlier release
    from alkstore.taskcore.deploy import restorer
    restorer._CHECK_S = 0.1

app = App(name="shop")
app.task(lambda: print("ran"), name="sync{n}", schedule="@every 1h")
app.limit("default", concurrency={n})
app.on_dead(print)
"""
BROKEN = "app.lifespan(contextlib.contextmanager(lambda: (yield 1 / 0)))"


@pytest.fixture
def start(tmp_path_factory, installed_target, clock):
    with ExitStack() as stack:

        def start(n, *options, extra="", prefix=()):
            project = Project(tmp_path_factory.mktemp("version"), installed_target, stack)
            project.write(extra, VERSION.format(n=n))
            return project.start(*options, prefix=prefix)

        yield start


def has_version(store, n):
    limit = store.queue("default").get_limit()
    return [*stored_schedules(store)[1]] == [f"shop:sync{n}"] and limit and limit.concurrency == n


def test_a_rollout_fails_then_is_rolled_back_then_succeeds(store, clock, start):
    old = start(1)
    old.wait_for("is now the leader")
    assert start(2, "--processes", "1", extra=BROKEN).status() == 1
    assert has_version(store, 1)
    assert "restored" not in old.log

    new = start(2)
    until(lambda: has_version(store, 2))
    new.kill()
    clock.advance(60)
    until(lambda: has_version(store, 1))

    new = start(2)
    until(lambda: has_version(store, 2))
    old.process.terminate()
    assert (old.status(), old.log.count("restored")) == (0, 2)
    assert "restored" not in new.log

    assert start(1, "--burst").status() == 0
    until(lambda: has_version(store, 2))
    clock.advance(3600)
    store.fire_schedules()
    new.wait_for("ran\n")


def test_the_changes_of_an_earlier_release_are_repaired(store, start):
    new = start(2)
    new.wait_for("is now the leader")
    settings = store._execute(store._calls.queue_settings)
    assert start(1, "--burst", prefix=["env", f"PYTHONPATH={unpacked('0.12.0')}"]).status() == 0
    new.wait_for("restored schedule shop:sync2")
    new.wait_for("restored the notice queue")
    assert store._execute(store._calls.queue_settings) == settings
    assert sorted(stored_schedules(store)[1]) == ["shop:sync1", "shop:sync2"]


def test_an_earlier_release_keeps_and_obeys_a_shared_limit(store, clock, start):
    shared = "app.limit('default', shared=True, rate=1, per_s=60)"
    assert start(2, "--burst", extra=shared).status() == 0
    queue = store.queue("default")
    for tenant in "ab":
        queue.tenant(tenant).enqueue({"task": "sync1"})
    old = start(1, prefix=["env", f"PYTHONPATH={unpacked('0.13.0')}"])
    old.wait_for("ran\n")
    old.process.terminate()
    assert (old.status(), len(queue.active_tenants())) == (0, 1)
    assert has_version(store, 1)
    assert queue.get_shared_limit() == (None, 1, 60)
