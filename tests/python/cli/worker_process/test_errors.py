"""How `alkstore worker` finds the App and its database, and what it says if it cannot."""

import os
import sys

import pytest

from alkstore.cli.commands.workers import AppLoader
from alkstore.cli.errors import WORKER_COMMANDS
from tests.python.helpers.commands import failure, run

APP = """\
from alkstore.tasks import App
app = App({target})
@app.task
def greet(): ...
"""


@pytest.fixture(autouse=True)
def write(tmp_path, monkeypatch):
    """A function that creates a module in the current directory."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", list(sys.path))
    monkeypatch.setenv("ALKSTORE_URL", "")

    def write(source, file="shop.py"):
        (tmp_path / file).parent.mkdir(exist_ok=True)
        (tmp_path / file).write_text(source)

    yield write
    for name in ("shop", "shop.tasks"):
        sys.modules.pop(name, None)


def database(reference, url=None):
    application = AppLoader(reference, url, None)()
    application.store.close()
    return os.path.basename(application.database)


@pytest.mark.parametrize("reference", ["shop.tasks:app", "shop.tasks:alias", "shop.tasks"])
def test_the_app_is_found(write, reference):
    write(APP.format(target="'own.db'") + "alias = app", "shop/tasks.py")
    assert database(reference) == "own.db"


@pytest.mark.parametrize(
    ("reference", "source", "status", "message"),
    [
        ("shop.py", "", 2, "expected MODULE:NAME"),
        ("./shop/tasks.py:jobs", "", 2, "expected MODULE:NAME"),
        (r"C:\app\shop.py", "", 2, "expected MODULE:NAME"),
        (":app", "", 2, "expected MODULE:NAME"),
        ("postgresql://me:secret@localhost/app", "", 2, "pass a database with --url"),
        ("shpo:app", "", 1, "no module named 'shpo' in "),
        ("shop.tasks:app", "", 1, "no module named 'shop.tasks' in "),
        ("shop", "", 1, "shop.py) has no App: define an App"),
        ("shop:ap", APP, 1, "has no attribute 'ap': pass shop:app"),
        ("shop:web", APP + "web = {{}}", 1, "type dict, not an alkstore.tasks.App: pass shop:app"),
        ("shop", APP + "other = App()", 1, "several Apps: pass shop:app or shop:other"),
        ("shop:other", APP + "other = App('own.db')", 1, "no tasks"),
    ],
)
def test_an_unusable_app_is_reported(capsys, write, reference, source, status, message):
    write(source.format(target="'own.db'"))
    error = failure(capsys, "worker", reference, status=status)
    assert message in error
    assert "secret" not in error
    assert not os.path.exists("own.db")


@pytest.mark.parametrize(
    ("line", "raised"),
    [
        ("import no_such_module", "ModuleNotFoundError"),
        ("open('missing.toml')", "FileNotFoundError"),
        ("import alkstore; alkstore.open('mysql://localhost')", "InvalidOption"),
    ],
)
def test_an_error_in_the_module_is_shown_with_its_traceback(capsys, write, line, raised):
    write(line)
    status, _, error = run(capsys, "worker", "shop:app")
    assert status == 1
    assert error.splitlines()[1].endswith('shop.py", line 1, in <module>')
    assert f"{raised}: " in error


def test_url_replaces_the_environment_variable(write, monkeypatch):
    monkeypatch.setenv("ALKSTORE_URL", "environment.db")
    write(APP.format(target=""))
    assert database("shop", "option.db") == "option.db"


def test_url_and_schema_must_agree_with_the_apps_own(capsys, write):
    write(APP.format(target="'own.db'"))
    error = failure(capsys, "worker", "shop", "--url", "other.db", status=2)
    assert "other.db" in error
    assert "own.db" in error
    error = failure(capsys, "--schema", "jobs", "worker", "shop", "--url", "own.db", status=2)
    assert "--schema 'jobs' differs" in error
    assert not os.path.exists("own.db")
    assert database("shop", "sqlite:///own.db") == "own.db"


def test_an_unused_environment_variable_is_reported(capsys, write, monkeypatch):
    monkeypatch.setenv("ALKSTORE_URL", "postgresql://me:secret@localhost/app")
    write(APP.format(target="'own.db'"))
    assert database("shop") == "own.db"
    warning = capsys.readouterr().err
    assert warning.startswith("alkstore: warning: ALKSTORE_URL ")
    assert "secret" not in warning


def test_a_missing_database_is_reported(capsys, write):
    write(APP.format(target=""))
    assert "no database given" in failure(capsys, "worker", "shop", status=2)


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ("--burst --reload", "pass only one"),
        ("--processes 2 --concurrency 8", "each process runs one job at a time"),
        ("--max-jobs-per-process 5", "add --processes N"),
        ("--max-memory-mb 500", "add --processes N"),
        ("--cleanup-s 0", "add --processes N"),
        ("--processes 0", "invalid count '0'"),
        ("--queues a,,b", "invalid queue names 'a,,b'"),
        ("--timeout-s 0", "--timeout-s must be"),
        ("--drain-s 5x", "unknown unit 'x'"),
    ],
)
def test_invalid_options_are_refused_before_the_import(capsys, options, message):
    status, _, error = run(capsys, "worker", "missing:app", *options.split())
    assert status == 2
    assert message in error


def test_reload_names_the_extra_that_it_needs(capsys, monkeypatch):
    monkeypatch.setitem(sys.modules, "watchfiles", None)
    assert "pip install watchfiles" in failure(capsys, "worker", "shop:app", "--reload")


@pytest.mark.parametrize("name", ["worker", "work", "workers"])
def test_the_similar_commands_refer_to_each_other(capsys, name):
    assert WORKER_COMMANDS in " ".join(run(capsys, name, "--help")[1].split())
