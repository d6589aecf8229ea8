"""`manage.py alkstore_worker`. Most cases are in worker_project.py, and share one process."""

import json
import os
import re
import socket
import sqlite3
import subprocess
import sys
from contextlib import closing
from http.client import HTTPConnection
from pathlib import Path

import pytest

import alkstore
from alkstore.tasks.core.schedules.periodic import stored_schedules
from tests.harness.pythons import ROOT
from tests.python.helpers.django_example import EXAMPLE, database, manage, output, running
from tests.python.helpers.waiting import until

pytestmark = pytest.mark.slow

__all__ = ["database", "manage"]  # fixtures

SETTINGS = """
INSTALLED_APPS = ["alkstore.django", "blog"]
TASKS = {"default": {"BACKEND": "alkstore.django.tasks.AlkstoreBackend"}}
DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "blog.db"}}
"""
TASKS = """
from django.tasks import task

@task
def greet():
    print("hello")
"""
PERIODIC = """
from alkstore.django.tasks import task_options

@task_options(schedule="@every 5m")
@task
def refresh():
    pass
"""
SLEEPING = """
import asyncio
from alkstore.django.tasks import task_options

@task
async def plain():
    await asyncio.sleep(30)

@task_options(timeout_s=600)
@task
async def own():
    await asyncio.sleep(0.2)

plain.enqueue(), own.enqueue()
"""
DJANGO_ADMIN = [sys.executable, "-m", "django"]
PROJECT = ["--settings=blog.settings", "--pythonpath=src"]


@pytest.mark.sampled
def test_a_single_file_project(manage, database, monkeypatch):
    settings = {"ENGINE": "django.db.backends.sqlite3", "NAME": database}
    if "://" in database:
        settings = {"ENGINE": "django.db.backends.postgresql", "NAME": os.environ["PGDATABASE"]}
    monkeypatch.setenv("DATABASE", json.dumps(settings))
    monkeypatch.setenv("PYTHONPATH", f"{ROOT / 'python'}:{EXAMPLE}")
    log = output([sys.executable, Path(__file__).with_name("worker_project.py")])
    assert "all cases passed" in log
    assert "task __main__.switch_locale (job 1, attempt 1) succeeded" in log


@pytest.fixture
def blog(tmp_path, monkeypatch):
    """The queue of a project that is found only through --settings and --pythonpath."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PYTHONPATH", str(ROOT / "python"))
    Path("src/blog").mkdir(parents=True)
    Path("src/blog/settings.py").write_text(SETTINGS)
    Path("src/blog/tasks.py").write_text(TASKS)
    with alkstore.open("blog.db") as store:
        queue = store.queue("default")
        queue.enqueue({"task": "blog.tasks.greet"})
        yield queue


def test_a_job_that_cannot_run_has_a_reason_and_uses_no_rate(blog):
    blog.set_limit(rate=1, per_s=3)
    payloads = [{"task": "blog.tasks.added"}, {"task": "blog.tasks.greet", "args": ["secret"]}]
    job_ids = blog.enqueue_batch(payloads * 3, priority=1)
    assert "hello" in output([*DJANGO_ADMIN, "alkstore_worker", "--burst", *PROJECT])
    unknown, refused = (blog.get_status(job_id).error for job_id in job_ids[:2])
    assert unknown.startswith("unknown task 'blog.tasks.added': ")
    assert (
        refused == "task 'blog.tasks.greet': greet() takes 0 positional arguments but 1 was given"
    )


def test_the_backends_time_limit_applies_to_tasks_without_their_own(blog):
    options = "TASKS['default']['OPTIONS'] = {'timeout_s': 0.05, 'max_attempts': 1}"
    Path("src/blog/settings.py").write_text(SETTINGS + options)
    Path("src/blog/tasks.py").write_text(TASKS + SLEEPING)
    output([*DJANGO_ADMIN, "alkstore_worker", "--burst", *PROJECT])
    [dead] = blog.dead_jobs()
    assert dead.payload["task"] == "blog.tasks.plain"
    assert dead.last_error.startswith("TimeoutError: the handler took longer than 0.05 s")


def test_reload_and_processes_keep_the_settings_option(blog):
    command = [*DJANGO_ADMIN, "alkstore_worker", "--reload", "--processes=1", *PROJECT]
    with running(command) as worker:
        assert " started; " in worker.stdout.readline()
        assert worker.stdout.readline() == "hello\n"
        Path("src/blog/tasks.py").write_text(TASKS.replace("hello", "hello again"))
        assert " started; " in worker.stdout.readline()
        blog.enqueue({"task": "blog.tasks.greet"})
        assert worker.stdout.readline() == "hello again\n"
        worker.terminate()
        assert worker.wait(60) == 0


def test_a_worker_restores_the_schedule_that_another_version_removed(blog):
    often = "from alkstore.tasks.core.deploy import restorer; restorer._CHECK_S = 0.1"
    Path("src/blog/tasks.py").write_text(TASKS + PERIODIC + often)
    with running([*DJANGO_ADMIN, "alkstore_worker", *PROJECT]) as worker:
        assert "hello\n" in worker.stdout
        Path("src/blog/tasks.py").write_text(TASKS)
        output([*DJANGO_ADMIN, "alkstore_worker", "--burst", *PROJECT])
        until(lambda: "django:blog.tasks.refresh" in stored_schedules(blog._store)[1])
        worker.terminate()
        assert worker.wait(60) == 0


def test_the_worker_serves_health_checks(blog):
    with socket.create_server(("127.0.0.1", 0)) as unused:
        port = unused.getsockname()[1]
    options = [f"--health=127.0.0.1:{port}", "--worker-id=blog-1"]
    with running([*DJANGO_ADMIN, "alkstore_worker", *options, *PROJECT]) as worker:
        assert "blog-1" in worker.stdout.readline()
        assert worker.stdout.readline() == "hello\n"
        with closing(HTTPConnection("127.0.0.1", port, timeout=60)) as connection:
            connection.request("GET", "/healthz")
            assert connection.getresponse().status == 200
        worker.terminate()
        assert worker.wait(60) == 0


def test_a_child_gets_settings_that_were_configured_in_a_function(blog):
    program = f"""
import sys, django
from django.conf import settings
from django.core.management import call_command
sys.path.append("src")
exec({SETTINGS!r}, {{}}, values := {{}})
settings.configure(**values)
django.setup()
call_command("alkstore_worker", processes=1, burst=True)
"""
    assert "hello\n" in output([sys.executable, "-c", program])


def test_only_a_third_party_tasks_module_may_fail_to_import(blog, monkeypatch):
    Path("site-packages/other").mkdir(parents=True)
    Path("site-packages/other/tasks.py").write_text("import missing_queue")
    monkeypatch.setenv("PYTHONPATH", f"{ROOT / 'python'}:site-packages")
    Path("src/blog/settings.py").write_text(f"{SETTINGS}INSTALLED_APPS.insert(0, 'other')")
    Path("src/blog/tasks.py").write_text("import missing_helper")
    command = [*DJANGO_ADMIN, "alkstore_worker", "--burst", *PROJECT]
    done = subprocess.run(command, capture_output=True, text=True, timeout=120)
    assert "skipped other.tasks, which cannot be imported" in done.stderr
    assert (done.returncode, done.stderr.splitlines()[-1]) == (
        1,
        "ModuleNotFoundError: No module named 'missing_helper'",
    )


def deploy(files):
    for path, text in files.items():
        Path("src", path).parent.mkdir(parents=True, exist_ok=True)
        Path("src", path).write_text(text)
    command = [sys.executable, "-B", "-m", "django", "alkstore_worker", "--burst", *PROJECT]
    done = subprocess.run(command, capture_output=True, text=True, timeout=120)
    assert done.returncode == 0, done.stderr
    with alkstore.open("blog.db") as store:
        names = [name.removeprefix("django:") for name in stored_schedules(store)[1]]
    return names, re.findall(r"cannot import (\S+),", done.stderr)


def test_a_tasks_package_keeps_its_schedules_even_if_a_module_is_broken(blog):
    periodic, broken = f"from django.tasks import task\n{PERIODIC}", "raise SystemExit(3)"
    Path("src/blog/tasks.py").unlink()
    ignored = ["tests/__init__", "test_mail", "conftest", "__main__"]
    files = {f"blog/tasks/{name}.py": broken for name in ignored} | {
        "blog/settings.py": f"{SETTINGS}INSTALLED_APPS += ['shop', 'todo', 'todo.tasks']",
        "blog/tasks/__init__.py": TASKS,
        "blog/tasks/testimonials.py": periodic,
        "blog/tasks/mail/__init__.py": "",
        "blog/tasks/mail/_daily.py": periodic.replace("schedule=", "name='digest', schedule="),
        "shop/tasks.py": periodic,
        "todo/tasks/__init__.py": "",
        "todo/tasks/views.py": broken,
    }
    own = ["blog.tasks.testimonials.refresh", "digest"]
    assert deploy(files) == ([*own, "shop.tasks.refresh"], [])
    files = {
        "blog/tasks/mail/_daily.py": broken,
        "blog/tasks/testimonials.py": "import missing_helper",
        "shop/tasks.py": "",
    }
    assert deploy(files) == (own, ["blog.tasks.mail._daily", "blog.tasks.testimonials"])
    assert deploy(dict.fromkeys(files, "")) == ([], [])


OPTIONAL_IMPORTS = """
import typing
from django.conf import settings
from django.tasks import task
lazy from . import postponed

if typing.TYPE_CHECKING:
    from . import typed
elif settings.ON:
    from .nested.daily import refresh as daily
try:
    if settings.ON:
        import blog.tasks.absolute
except ImportError:
    pass
match settings.ON:
    case True:
        from . import matched
        lazy from . import lazily
    case False:
        lazy from . import otherwise

def later():
    if settings.ON:
        from . import local

@task
def cleanup():
    pass
"""


def test_a_tasks_package_decides_about_the_modules_that_it_imports_under_an_if(blog):
    def modules(is_on):
        names, _ = deploy({"blog/settings.py": f"{SETTINGS}ON = {is_on}"})
        return {name.split(".")[2] for name in names}

    always = {"cleanup", "local", "postponed", "typed", "unnamed"}
    optional = {"absolute", "lazily", "matched", "nested"}
    Path("src/blog/tasks.py").unlink()
    Path("src/blog/tasks/nested").mkdir(parents=True)
    for name in (always | optional | {"otherwise", "nested/daily"}) - {"nested"}:
        Path(f"src/blog/tasks/{name}.py").write_text(f"from django.tasks import task\n{PERIODIC}")
    Path("src/blog/tasks/__init__.py").write_text(OPTIONAL_IMPORTS)
    Path("src/blog/tasks/nested/__init__.py").touch()
    Path("src/blog/tasks/broken.py").write_text("from . import missing")
    Path("src/blog/tasks/all.py").write_text("import blog.tasks.cleanup")
    assert modules(True) == always | optional
    with alkstore.open("blog.db") as store:
        job_id = store.queue("default").enqueue({"task": "blog.tasks.cleanup"})
        assert modules(False) == always | {"otherwise"}
        assert store.queue("default").get_job(job_id) is None  # cleanup.py has not replaced it


def test_only_an_imported_task_drops_its_schedule_while_a_module_is_broken(blog):
    periodic = f"from django.tasks import task\n{PERIODIC}"
    named = periodic.replace("schedule=", "name='digest', schedule=")
    Path("src/blog/tasks.py").unlink()
    files = {"blog/tasks/plain.py": periodic, "blog/tasks/named.py": named}
    others = {"blog/tasks/__init__.py": "", "blog/jobs.py": periodic}
    assert len(deploy(files | others | {"blog/tasks/more.py": "import blog.jobs"})[0]) == 3
    files = {path: text.replace('schedule="@every 5m"', "") for path, text in files.items()}
    assert deploy(files | {"blog/tasks/more.py": "import missing, blog.jobs"}) == (
        ["blog.jobs.refresh"],
        ["blog.tasks.more"],
    )


def test_the_worker_waits_for_a_busy_database_at_startup(blog):
    Path("src/blog/tasks.py").write_text(TASKS + PERIODIC)
    with closing(sqlite3.connect("blog.db", timeout=60)) as other:
        other.execute("BEGIN IMMEDIATE")
        command = [*DJANGO_ADMIN, "alkstore_worker", "--burst", *PROJECT]
        pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
        with subprocess.Popen(command, text=True, **pipes) as worker:
            is_retrying = any("cannot register the worker" in line for line in worker.stdout)
            other.rollback()
            assert is_retrying
            assert "hello\n" in worker.stdout
            assert worker.wait(60) == 0
