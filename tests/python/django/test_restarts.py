"""In each set-up of the manual, the first request and job after a restart of PostgreSQL succeed.

Ending the sessions stands for a restart or an idle timeout. The rows for Django are not marked as
slow, so that `make test-django` runs them on the newest Django.
"""

import json
import sys
from contextlib import ExitStack
from pathlib import Path
from typing import NamedTuple
from urllib.request import urlopen

import psycopg
import pytest

import alkstore
from tests.harness.server import free_port
from tests.python.helpers.django_example import end_sessions, is_listening, output, running
from tests.python.helpers.manual import ROOT, blocks
from tests.python.helpers.waiting import until


class Setup(NamedTuple):
    worker: list[str]  # the arguments of Python
    web: list[str] | None = None  # without it, the test enqueues a job in each queue
    queues: tuple[str, ...] = ("default",)
    jobs_per_request: int = 1
    shop: str = ""  # the source of shop.py
    environment: dict[str, str] | None = None


MODES = {"default": {}, "max_age": {"CONN_MAX_AGE": 600}, "pool": {"pool": True}}
CHECKED = {"CONN_HEALTH_CHECKS": True}  # the guide asks for it, but workers must not need it
MANAGE = "from restart_project import main\nif __name__ == '__main__': main()"
WORKER = ["-m", "alkstore", "worker", "shop:tasks"]
POOL_IN_LIFESPAN = """
import os
from contextlib import contextmanager
from psycopg_pool import ConnectionPool
from alkstore.tasks import App, current_job

tasks = App()
pool = ConnectionPool(
    os.environ["URL"], min_size=1, open=False, check=ConnectionPool.check_connection
)

@tasks.lifespan
@contextmanager
def open_pool():
    with pool:
        yield

@tasks.task(name="default")
def confirm():
    with pool.connection() as connection:
        current_job().ack(tx=connection)
"""


def django(kind: str, database: dict[str, object], **environment: str) -> Setup:
    environment["DATABASE"] = json.dumps(database)
    if kind != "tasks":
        queues = ("sync",) if kind == "outbox" else ("sync", "async")
        return Setup(["shop.py", kind], queues=queues, shop=MANAGE, environment=environment)
    # In a single thread, because the server would close each other thread's connection.
    web = ["shop.py", "runserver", "--noreload", "--nothreading"]
    worker = ["shop.py", "alkstore_worker"]
    return Setup(worker, web, jobs_per_request=2, shop=MANAGE, environment=environment)


def guide(name: str, *web: str) -> Setup:
    printed = blocks((ROOT / f"docs/guides/{name}.md").read_text(), "python")
    return Setup(WORKER, ["-m", *web, "--port"], shop="\n".join(printed[:2]))


def slow(name: str, setup: Setup):
    return pytest.param(setup, id=name, marks=pytest.mark.slow)


SETUPS = [
    *(
        pytest.param(django(kind, database), id=f"django-{mode}-{kind}")
        for mode, database in MODES.items()
        for kind in ("handlers", "app", "outbox", "tasks")
    ),
    pytest.param(django("handlers", MODES["pool"] | CHECKED), id="django-checked_pool-handlers"),
    pytest.param(django("app", MODES["pool"], PROCESSES="1"), id="django-pool-app-child"),
    slow("fastapi", guide("fastapi", "uvicorn", "shop:api")),
    slow("flask", guide("flask", "flask", "--app", "shop", "run")),
    slow("pool_in_lifespan", Setup(WORKER, shop=POOL_IN_LIFESPAN)),
]


@pytest.mark.parametrize("setup", SETUPS)
def test_the_first_request_and_job_after_a_restart_succeed(setup, pg_url, tmp_path, monkeypatch):
    (tmp_path / "shop.py").write_text(setup.shop)
    monkeypatch.chdir(tmp_path)
    for name, value in {
        "PYTHONPATH": f"{ROOT}:{ROOT / 'python'}:{Path(__file__).parent}",
        "URL": pg_url,
        "ALKSTORE_URL": pg_url.replace("postgresql:", "postgresql+asyncpg:"),
        "FLASK_SQLALCHEMY_DATABASE_URI": pg_url.replace("postgresql:", "postgresql+psycopg:"),
        **(setup.environment or {}),
    }.items():
        monkeypatch.setenv(name, value)
    with psycopg.connect(pg_url) as connection:
        for table in ("orders", '"order"'):
            connection.execute(f"CREATE TABLE {table} (id integer PRIMARY KEY, state text)")
    port = free_port()
    with ExitStack() as processes:
        processes.enter_context(running([sys.executable, *setup.worker]))
        if setup.web:
            database = json.loads((setup.environment or {}).get("DATABASE", "{}")) | CHECKED
            monkeypatch.setenv("DATABASE", json.dumps(database))
            processes.enter_context(running([sys.executable, *setup.web, str(port)]))
            until(lambda: is_listening(port))
        run_jobs(setup, pg_url, f"http://127.0.0.1:{port}/orders/1")
        end_sessions(pg_url)
        run_jobs(setup, pg_url, f"http://127.0.0.1:{port}/orders/2")


def run_jobs(setup: Setup, url: str, request: str) -> None:
    """Make one request or enqueue, and check that the first attempt of each job succeeds."""
    with alkstore.open(url) as store, psycopg.connect(url, autocommit=True) as connection:
        queues = [*map(store.outbox if "outbox" in setup.worker else store.queue, setup.queues)]

        def attempts() -> list[tuple[object, ...]]:
            query = "SELECT attempt, outcome, error FROM alkstore.job_history ORDER BY job_id"
            return connection.execute(query).fetchall()

        count = len(attempts()) + setup.jobs_per_request * len(queues)
        for name, queue in zip(setup.queues, queues, strict=True):
            queue.set_history(3600)
            if setup.web:
                urlopen(request, b"").close()
            else:
                queue.enqueue({"task": name})
        until(lambda: len(attempts()) >= count)
        assert attempts() == [(1, "done", None)] * count


IN_TRANSACTION = """
import os
from django.db import Error, connection, transaction
from alkstore import Worker
from restart_project import app
from tests.python.helpers.django_example import end_sessions

block = transaction.atomic()

def handle(job):
    if job.payload == "begin":
        block.__enter__()
        connection.cursor().execute("SELECT 1")
        end_sessions(os.environ["URL"])
        return
    driver = connection.connection
    for _ in range(2):  # after the first error, the driver knows that it is closed
        try:
            connection.cursor().execute("SELECT 1")
        except Error:
            print(job.payload, "fails on the same connection:", connection.connection is driver)

app.store.queue("q").enqueue_batch(["begin", "continue", "continue"])
Worker(app.store, {"q": handle}, burst=True).run()
"""


@pytest.mark.slow
def test_no_connection_is_replaced_inside_a_transaction(pg_url, monkeypatch):
    monkeypatch.setenv("PYTHONPATH", f"{ROOT}:{Path(__file__).parent}")
    monkeypatch.setenv("URL", pg_url)
    monkeypatch.setenv("DATABASE", json.dumps(MODES["pool"]))
    printed = output([sys.executable, "-c", IN_TRANSACTION])
    assert printed.count("continue fails on the same connection: True") == 4, printed


ON_SQLITE = """
import sys
import alkstore, django
from django.conf import settings
from django.db import connection

database = {"ENGINE": "django.db.backends.sqlite3", "NAME": sys.argv[1]}
settings.configure(DATABASES={"default": database})
django.setup()
with alkstore.open(sys.argv[1]) as store:
    store.queue("q").enqueue_batch([1, 2])
    query = lambda job: print(connection.cursor().execute("SELECT 1").fetchone())
    alkstore.Worker(store, {"q": query}, burst=True).run()
print([name for name in sys.modules if name.startswith("psycopg")])
"""


@pytest.mark.slow
def test_the_checks_do_not_load_psycopg_on_sqlite(sqlite_path):
    assert output([sys.executable, "-c", ON_SQLITE, str(sqlite_path)]) == "(1,)\n(1,)\n[]\n"
