"""The example of docs/guides/celery.md runs, and the alkstore names on the page exist."""

import inspect
import re
from datetime import timedelta
from pathlib import Path

import pytest

import alkstore
from alkstore.tasks import App, Task, current_job
from alkstore.tasks.app import TaskOptions
from alkstore.tasks.task import CallOptions
from alkstore.worker import JobInterrupted
from tests.python.documents.guides import django_project, granted, read
from tests.python.helpers.manual import blocks, on_target, run_with_log

pytestmark = pytest.mark.slow

PAGE = read("guides/celery", "python")
ROWS = re.findall(r"^\| (?!Celery ).* \| (.*) \| (.*) \|$", PAGE, re.MULTILINE)
CODE = re.compile(r"`([^`]+)`")
EQUIVALENTS = [code for cell, _ in ROWS for code in CODE.findall(cell)]
COMMANDS = [code for code in EQUIVALENTS if code.startswith("alkstore ")]
NAMES = {
    "app": App,
    "task": Task,
    "store": alkstore.Store,
    "job": alkstore.JobHandle,
    "current_job": current_job,
    "App": App,
    "Fail": alkstore.Fail,
    "JobInterrupted": JobInterrupted,
    "RuntimeError": RuntimeError,
    "Retry": alkstore.Retry,
}
# These functions take their options as **options, which a signature does not list.
OPTIONS = {"app.task": TaskOptions, "task.using": CallOptions}


def test_the_example_runs_one_job_and_delays_the_other(target: str, tmp_path: Path) -> None:
    example = blocks(PAGE, "python")[0]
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
        assert job.run_at - job.created_at == timedelta(seconds=61)  # rounded up


def test_every_row_of_the_table_is_checked() -> None:
    assert len(ROWS) == PAGE.count("\n| ") - PAGE.count("\n| Celery ")


DJANGO_NAMES = """
from inspect import signature
from shop.tasks import confirm as task, task_options
for name, keywords in {calls!r}:
    known = {{*signature(eval(name)).parameters, "run_after", "queue_name"}}
    assert set(keywords) <= known, name
"""


def test_the_django_project_passes_its_tests_and_has_the_calls_in_the_table(tmp_path: Path) -> None:
    django_project(PAGE, tmp_path)
    cells = (app + django if django.startswith("the same") else django for app, django in ROWS)
    calls = [
        (code.partition("(")[0], re.findall(r"(\w+)=", code))
        for code in CODE.findall(" ".join(cells))
        if code.startswith("task")
    ]
    (tmp_path / "test_names.py").write_text(DJANGO_NAMES.format(calls=calls))
    migrate, work = re.findall(r"`(python manage.py .*?)`", PAGE)
    run_with_log(f"unset PGDATABASE; python manage.py test; {migrate}; {work} --burst", tmp_path)


@pytest.mark.parametrize("code", [code for code in EQUIVALENTS if code not in COMMANDS])
def test_the_names_and_keyword_arguments_in_the_table_exist(code: str) -> None:
    name = code.partition("(")[0]
    owner, _, attribute = name.partition(".")
    if attribute in getattr(NAMES[owner], "__dataclass_fields__", ()):
        return
    function = getattr(NAMES[owner], attribute) if attribute else NAMES[owner]
    if "=" not in code:
        return
    known = [*inspect.signature(function).parameters]
    known += OPTIONS[name].__annotations__ if name in OPTIONS else ()
    assert set(re.findall(r"(\w+)=", code)) <= set(known)


@pytest.mark.parametrize("code", COMMANDS)
def test_the_commands_and_flags_in_the_table_exist(code: str) -> None:
    _, command, *flags = code.split()
    usage = run_with_log(f"alkstore {command} --help")
    assert set(flags) <= set(re.findall(r"^  (--[\w-]+)", usage, re.MULTILINE))
