"""The examples of docs/guides/flask.md do what the page says."""

import subprocess
import sys

import pytest

from tests.python.documents.guides import read
from tests.python.helpers.manual import blocks
from tests.python.helpers.tiers import on_sqlite

pytestmark = pytest.mark.slow

PROGRAM = "\n\n".join(blocks(read("guides/flask", "python"), "python"))
WORKER = ("-m", "alkstore", "worker", "shop:tasks", "--burst")
STATES = "with web.app_context(): print(sorted((o.id, o.state) for o in db.session.query(Order)))"


@pytest.fixture
def python(engine, target, tmp_path, monkeypatch):
    url = target.replace("postgresql:", "postgresql+psycopg:")
    monkeypatch.setenv(
        "FLASK_SQLALCHEMY_DATABASE_URI", "sqlite:///shop.db" if engine == "sqlite" else url
    )

    def run(*arguments, program=PROGRAM, status=0):
        (tmp_path / "shop.py").write_text(program)
        command = [sys.executable, "-B", *arguments]
        done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=120)
        assert done.returncode == status, done.stderr
        return done.stdout + done.stderr

    run("-m", "flask", "--app", "shop", "create-tables")
    return run


def test_the_test_of_the_page_passes(python, engine, tmp_path):
    python("-c", "import shop; shop.test_an_order_is_confirmed()")
    files = [path.parent.name for path in tmp_path.rglob("shop.db")]
    assert files == (["instance"] if engine == "sqlite" else [])


def test_the_next_job_does_not_commit_the_rows_of_a_failed_one(python):
    python("-c", "from shop import web\nfor n in 1, 2: web.test_client().post(f'/orders/{n}')")
    fails = "\n    if id == 1:\n        db.session.add(Order(id=9))\n        raise alkstore.Fail()"
    program = PROGRAM.replace('.state = "confirmed"', '.state = "confirmed"' + fails)
    hook = """
@tasks.on_dead
def mark_as_failed(dead):
    get_order(dead.arguments["id"]).state = "failed"
    db.session.commit()
"""
    python(*WORKER, program=program + hook)
    assert python("-c", f"from shop import *\n{STATES}") == "[(1, 'failed'), (2, 'confirmed')]\n"


@on_sqlite
def test_a_child_process_has_the_context(python):
    python("-c", "from shop import web; web.test_client().post('/orders/1')")
    python(*WORKER, "--processes", "1")
    assert python("-c", f"from shop import *\n{STATES}") == "[(1, 'confirmed')]\n"


@on_sqlite
def test_a_flask_command_starts_a_worker(python):
    command = """
@web.cli.command()
def work():
    tasks.worker(burst=True).run()
"""
    python("-c", "from shop import web; web.test_client().post('/orders/1')")
    python("-m", "flask", "--app", "shop", "work", program=PROGRAM + command)
    assert python("-c", f"from shop import *\n{STATES}") == "[(1, 'confirmed')]\n"
