"""A SQLite connection that a handler drops in a write transaction does not block the worker."""

import gc
import socket
import sqlite3
import threading
from contextlib import closing
from functools import partial

import pytest

import alkstore
from alkstore._engines.sqlite.leaks import collector
from alkstore.worker.executors.processes.child import _CollectingReader
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import running
from tests.python.worker.leaking_tasks import LOOKUP


@pytest.mark.filterwarnings("ignore:unclosed database:ResourceWarning")
@pytest.mark.parametrize(("raises", "is_old"), [(False, False), (True, False), (False, True)])
@pytest.mark.parametrize("executor", ["thread", "loop", "process"])
def test_the_outcome_is_stored_and_the_write_is_not(
    sqlite_path, executor, raises, is_old, request, monkeypatch, caplog
):
    caplog.set_level("CRITICAL", "alkstore.tasks")  # a captured record would keep the traceback
    monkeypatch.setattr(collector, "_due_at", 0.0)
    request.addfinalizer(partial(gc.set_threshold, *gc.get_threshold()))
    path, options = str(sqlite_path), {"processes": 1} if executor == "process" else {}
    with alkstore.open(path, busy_timeout_s=60) as store, closing(sqlite3.connect(path)) as reader:
        reader.execute("CREATE TABLE account (id int)")
        payload = {"path": path, "raises": raises, "is_old": is_old, "is_async": executor == "loop"}
        store.queue("q", backoff_base_s=600).enqueue(payload)
        expected = [("pending", 1)] if raises else []
        jobs = "SELECT state, attempts FROM alkstore_jobs"
        with running(store, {"q": LOOKUP}, **options):
            until(lambda: reader.execute(jobs).fetchall() == expected)
        assert reader.execute("SELECT * FROM account").fetchall() == []


@pytest.fixture
def collections(monkeypatch):
    generations = []
    monkeypatch.setattr(gc, "collect", lambda generation=2: generations.append(generation))
    monkeypatch.setattr(collector, "_due_at", 0.0)
    monkeypatch.setattr(collector, "is_needed", True)
    return generations


def test_an_idle_child_collects_nothing_while_the_file_is_not_locked(sqlite_path, collections):
    alkstore.install(sqlite_path)
    worker, child = socket.socketpair()
    with worker, child, _CollectingReader(child) as reader:
        reader.path = str(sqlite_path)
        (thread := threading.Thread(target=reader.read, args=[1])).start()
        until(lambda: not collector.is_needed)
        worker.send(b"x")
        thread.join()
    assert collections == []


@pytest.mark.parametrize(("has_generations", "expected"), [(True, [1, 1, 2]), (False, [2])])
def test_short_waits_collect_only_if_python_has_generations(
    collections, monkeypatch, has_generations, expected
):
    monkeypatch.setattr("alkstore._engines.sqlite.leaks._HAS_GENERATIONS", has_generations)
    for is_full in (False, False, True, True):
        collector.collect(is_full)
    assert collections == expected


def test_a_disabled_collector_is_reported_instead_of_run(collections, monkeypatch, caplog):
    monkeypatch.setattr(gc, "isenabled", lambda: False)
    collector.collect(is_full=False)
    collector.collect(is_full=True)
    assert collections == []
    assert "garbage collection is disabled" in caplog.text
