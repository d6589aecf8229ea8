"""Two versions of an application, side by side as real processes."""

from contextlib import ExitStack

import pytest

from alkstore.tasks.core.schedules.periodic import stored_schedules
from tests.python.helpers.waiting import until
from tests.python.helpers.worker_command import Project

pytestmark = pytest.mark.slow

VERSION = """
import contextlib
from alkstore.tasks import App

with contextlib.suppress(ImportError):  # an earlier release
    from alkstore.tasks.core.deploy import restorer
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
