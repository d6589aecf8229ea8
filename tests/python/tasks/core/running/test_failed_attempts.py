"""A failed attempt frees its variables once it has been logged, and keeps its traceback."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.harness.pythons import ROOT
from tests.python.helpers.tiers import on_sqlite

pytestmark = pytest.mark.slow


@on_sqlite
@pytest.mark.parametrize("middleware", ["", "sync", "asynchronous"])
@pytest.mark.parametrize("api", ["app", "django"])
def test_no_variable_waits_for_a_garbage_collection(store, target, monkeypatch, api, middleware):
    monkeypatch.setenv("PYTHONPATH", os.pathsep.join([str(ROOT / "python"), str(ROOT)]))
    command = [sys.executable, Path(__file__).with_name("failures_project.py")]
    output = subprocess.check_output([*command, target, api, middleware], timeout=300)
    started = ["raises", "raises_async", "times_out"]
    assert json.loads(output.splitlines()[-1]) == {"started": started, "alive": []}
    assert "the line that the traceback must show" in store.queue("default").get_job(3).last_error
