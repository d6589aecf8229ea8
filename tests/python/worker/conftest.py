"""Fixtures for the worker tests."""

import asyncio
import shutil

import pytest

import alkstore
from alkstore.worker import time_limits
from tests.python.helpers import once_handlers, process_handlers


@pytest.fixture
def local(tmp_path, sqlite_template):
    """A SQLite store, for behavior that does not depend on the engine."""
    path = shutil.copyfile(sqlite_template, tmp_path / "local.db")
    with alkstore.open(path, synchronous="normal") as store:
        yield store


@pytest.fixture(params=once_handlers.EXECUTORS)
def executor(request, tmp_path, monkeypatch):
    """A handler of `once_handlers`, and the worker's options, for each way of running it."""
    monkeypatch.setenv(process_handlers.FOLDER_VARIABLE, str(tmp_path))
    once_handlers.may_return.clear()
    yield once_handlers.EXECUTORS[request.param]
    once_handlers.may_return.set()


@pytest.fixture
def gives_up_at_once(monkeypatch):
    """Retry the job of a handler that cannot be stopped as soon as it is overdue."""
    monkeypatch.setattr(time_limits, "_RETRY_AFTER_S", 0)


@pytest.fixture(params=["asyncio", "uvloop"])
def loop_kind(request, monkeypatch):
    """Run the test on asyncio's event loop and on uvloop, which uvicorn selects if it can."""
    if request.param == "uvloop":
        new_loop = pytest.importorskip("uvloop").new_event_loop
        for module in asyncio, asyncio.events:  # event loop policies are deprecated
            monkeypatch.setattr(module, "new_event_loop", new_loop)
    return request.param
