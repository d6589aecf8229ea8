"""Where the methods of a Django task's job are async, and which threads keep its claim."""

import json
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.slow


@pytest.fixture
def run(tmp_path):
    def run(scenario):
        command = [sys.executable, Path(__file__).with_name("job_methods_project.py"), scenario]
        output = subprocess.check_output(command, cwd=tmp_path, timeout=300)
        return json.loads(output.splitlines()[-1])

    return run


def test_an_async_task_awaits_its_job_in_a_worker_of_your_own(run):
    assert run("own_worker") == [True, True]


def test_an_inline_sync_task_has_sync_methods_although_its_caller_awaits_its_job(run):
    assert run("nested_inline") == [True, True]


def test_async_middleware_awaits_the_job_beside_a_sync_task(run):
    assert run("middleware") == [True]


def test_a_timed_out_task_keeps_its_key_while_its_call_in_an_executor_runs(run):
    assert run("own_executor") == ["thread ended", "next job"]
