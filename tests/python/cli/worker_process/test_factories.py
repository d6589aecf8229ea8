"""`alkstore worker` calls an app factory, and enters the lifespan in each process with tasks."""

import pytest

from tests.python.helpers.worker_command import WorkerProcess

FACTORY = """
import asyncio, os
from alkstore.tasks import App

def create_app():
    app, state = App(lambda: os.environ["ALKSTORE_URL"], name="shop"), {}

    @app.lifespan
    async def resources():
        state["loop"] = asyncio.get_running_loop()
        print("enter", os.getpid())
        yield
        print("leave", os.getpid())

    @app.task(name="use")
    async def use():
        print(state["loop"] is asyncio.get_running_loop(), os.getpid())

    return app

def broken():
    raise LookupError("no settings")

def nothing(): ...
"""


def run(project, reference, *options):
    project.write(source=FACTORY)
    worker = WorkerProcess(project.directory, project.target, reference, "--burst", *options)
    try:
        return worker.status(), worker
    finally:
        worker.kill()


@pytest.mark.slow
@pytest.mark.parametrize("options", [(), ("--processes", "1")])
def test_the_lifespan_of_a_factorys_app_surrounds_its_jobs(project, options):
    project.enqueue("use")
    status, worker = run(project, "shop:create_app()", *options)
    events, pids = zip(*map(str.split, worker.output.splitlines()), strict=True)
    assert (status, events, len(set(pids))) == (0, ("enter", "True", "leave"), 1)
    assert (int(pids[0]) == worker.process.pid) == (not options)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("reference", "status", "message"),
    [
        ("shop:create_app", 1, "call a factory as MODULE:FUNCTION()"),
        ("shop:broken()", 1, "LookupError: no settings"),
        ("shop:nothing()", 1, "a factory must return the App"),
        ("shop:create_app('test')", 2, "expected MODULE:NAME or MODULE:FUNCTION()"),
    ],
)
def test_a_mistake_in_a_factory_is_explained(project, reference, status, message):
    result, worker = run(project, reference)
    assert (result, message in worker.log) == (status, True), worker.log


def test_gevent_patches_at_import_are_refused(project):
    project.write("from gevent import monkey; monkey.patch_all()")
    worker = project.start()
    assert worker.status() == 1
    assert "do not call monkey.patch_all()" in worker.log
