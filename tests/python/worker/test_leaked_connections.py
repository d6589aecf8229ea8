"""A SQLite connection that a handler drops in a write transaction does not block the worker."""

import gc
import sqlite3
from contextlib import closing

import pytest

import alkstore
from alkstore.engines.sqlite.leaks import collector
from tests.python.helpers.leaking_tasks import LOOKUP
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import running


@pytest.mark.filterwarnings("ignore:unclosed database:ResourceWarning")
@pytest.mark.parametrize("raises", [False, True])
@pytest.mark.parametrize("executor", ["thread", "loop", "process"])
def test_the_outcome_is_stored_and_the_write_is_not(
    sqlite_path, executor, raises, request, monkeypatch
):
    monkeypatch.setattr(collector, "_due_at", 0.0)
    request.addfinalizer(gc.enable)
    path, options = str(sqlite_path), {"processes": 1} if executor == "process" else {}
    with alkstore.open(path, busy_timeout_s=60) as store, closing(sqlite3.connect(path)) as reader:
        reader.execute("CREATE TABLE account (id int)")
        payload = {"path": path, "raises": raises, "is_async": executor == "loop"}
        store.queue("q", backoff_base_s=600).enqueue(payload)
        expected = [("pending", 1)] if raises else []
        jobs = "SELECT state, attempts FROM alkstore_jobs"
        with running(store, {"q": LOOKUP}, **options):
            until(lambda: reader.execute(jobs).fetchall() == expected)
        assert reader.execute("SELECT * FROM account").fetchall() == []
