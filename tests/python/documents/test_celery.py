"""The example of docs/guides/celery.md runs, and the alkstore names on the page exist."""

from __future__ import annotations

import inspect
import re
from datetime import timedelta
from pathlib import Path

import pytest

import alkstore
from alkstore import testing
from alkstore.tasks import App, Task, current_job
from alkstore.tasks.app import TaskOptions
from alkstore.tasks.task import CallOptions
from tests.python.documents.guides import granted, read
from tests.python.documents.test_readme import blocks, on_target, run_with_log

PAGE = read("guides/celery", "python")
EQUIVALENTS = [
    code
    for cell in re.findall(r"^\| .* \| (.*) \|$", PAGE, re.MULTILINE)
    for code in re.findall(r"`([^`]+)`", cell)
]
COMMANDS = [code for code in EQUIVALENTS if code.startswith("alkstore ")]
NAMES = {
    "app": App,
    "task": Task,
    "job": alkstore.JobHandle,
    "current_job": current_job,
    "drain": testing.drain,
    "Retry": alkstore.Retry,
}
# These functions take their options as **options, which a signature does not list.
OPTIONS = {"app.task": TaskOptions, "task.using": CallOptions}


def test_the_example_runs_one_job_and_delays_the_other(target: str, tmp_path: Path) -> None:
    [example] = blocks(PAGE, "python")
    [(enqueue, work)] = re.findall(r"Run `(.*)`, then `(.*?)`", PAGE)
    with granted(PAGE, target) as url:
        (tmp_path / "shop.py").write_text(on_target(example, url))
        run_with_log(f"{enqueue}\n{work} --burst", tmp_path)
    with alkstore.open(target) as store:
        queue = store.queue("default")
        assert queue.get_job(1) is None
        job = queue.get_job(2)
        assert (job.payload["task"], job.payload["args"]) == ("shop.welcome", [8])
        assert (job.condition, job.max_attempts) == ("delayed", 5)
        assert job.run_at - job.created_at == timedelta(seconds=60)


def test_every_row_of_the_table_is_checked() -> None:
    assert len(EQUIVALENTS) == PAGE.count("\n| ") - 1


@pytest.mark.parametrize("code", [code for code in EQUIVALENTS if code not in COMMANDS])
def test_the_names_and_keyword_arguments_in_the_table_exist(code: str) -> None:
    name = code.partition("(")[0]
    owner, _, attribute = name.partition(".")
    function = getattr(NAMES[owner], attribute) if attribute else NAMES[owner]
    known = (
        OPTIONS[name].__annotations__ if name in OPTIONS else inspect.signature(function).parameters
    )
    assert set(re.findall(r"(\w+)=", code)) <= set(known)


@pytest.mark.parametrize("code", COMMANDS)
def test_the_commands_and_flags_in_the_table_exist(code: str) -> None:
    _, command, *flags = code.split()
    usage = run_with_log(f"alkstore {command} --help")
    assert set(flags) <= set(re.findall(r"^  (--[\w-]+)", usage, re.MULTILINE))
