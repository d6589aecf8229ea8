"""An app for the tests of lifespans. Child processes import it too.

The environment variable LIFESPAN names its lifespan, and NOTES the file that it writes to.
"""

import asyncio
import os
import threading
from contextlib import asynccontextmanager, contextmanager
from contextvars import ContextVar
from types import SimpleNamespace

import anyio

from alkstore.tasks import App, current_job

app = App(name="lifespans")
app.lifespan(lambda: globals()[os.environ["LIFESPAN"]]())

client = ContextVar("client", default="unset")
state = SimpleNamespace()


def note(text):
    with open(os.environ["NOTES"], "a") as file:
        print(text, file=file)


@contextmanager
def sync_variable():
    token = client.set(f"{client.get()}+lifespan")
    yield
    note(client.get())
    client.reset(token)


@asynccontextmanager
async def async_variable():
    with sync_variable():
        yield


@app.task(name="read")
def read():
    note(client.get())
    client.set("job")


@app.task(name="read_async")
async def read_async():
    read()


@contextmanager
def resource():
    state.loop, state.may_fail = asyncio.get_running_loop(), asyncio.Event()
    state.closed = threading.Event()
    try:
        yield
    finally:
        state.closed.set()


async def refresh():
    await state.may_fail.wait()
    raise ConnectionError("no token")


@asynccontextmanager
async def asyncio_group():
    with resource():
        async with asyncio.TaskGroup() as group:
            task = group.create_task(refresh())
            yield
            task.cancel()


@asynccontextmanager
async def anyio_group():
    with resource():
        async with anyio.create_task_group() as group:
            group.start_soon(refresh)
            yield
            group.cancel_scope.cancel()


@app.task(name="use", max_attempts=2, backoff_base_s=600)
def use(failures: int = 0, hangs: bool = False):
    """The lifespan fails during the job's first `failures` runs."""
    if current_job().attempt <= failures:
        state.loop.call_soon_threadsafe(state.may_fail.set)
        state.closed.wait(60)
    if not hangs:
        assert not state.closed.is_set(), "the resource is closed"
        note("used")


@app.task(name="use_async", max_attempts=2, backoff_base_s=600)
async def use_async(failures: int = 0, hangs: bool = False):
    await asyncio.to_thread(use, failures, hangs)
    if state.closed.is_set():
        await asyncio.Event().wait()
