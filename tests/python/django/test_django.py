"""Runs the example Django project: its tests, backend_cases.py, and a worker end to end."""

import json
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from urllib.request import urlopen

import psycopg
import pytest
from psycopg.conninfo import conninfo_to_dict

import alkstore
from alkstore.testing import enqueued
from tests.harness.features import data_preserved, use_every_feature
from tests.harness.releases import installer, releases
from tests.harness.server import free_port
from tests.python.helpers.case_files import run_cases
from tests.python.helpers.django_example import (
    EXAMPLE,
    Manage,
    end_sessions,
    is_listening,
    output,
    running,
)
from tests.python.helpers.django_example import database as database
from tests.python.helpers.django_example import manage as manage
from tests.python.helpers.roles import PASSWORD, Roles
from tests.python.helpers.shared_sqlite import connect
from tests.python.helpers.waiting import until


def test_the_example_projects_tests_pass(manage: Manage) -> None:
    assert "\nOK" in run_cases(
        manage("test", "--noinput", "-v2", "shop", "backend_cases", "check_cases", "listing_cases")
    )


@pytest.mark.slow
@pytest.mark.sampled
def test_migrate_upgrades_the_schema_of_the_previous_release(
    manage: Manage, engine: str, database: str
) -> None:
    *_, former = releases()
    if engine == "postgres":
        connection = psycopg.connect(database, autocommit=True)
        connection.execute(installer(former, engine).encode())
        version = "SELECT alkstore.version()"
    else:
        connection = connect(Path(database))
        connection.executescript(installer(former, engine))
        version = "SELECT version FROM alkstore_version"
    use_every_feature(database)
    with closing(connection), data_preserved(database):
        assert connection.execute(version).fetchall() == [(former,)]
        for _ in range(2):
            output(manage("migrate"))
            assert connection.execute(version).fetchall() == [(alkstore.__version__,)]


@pytest.fixture
def manage_as(manage: Manage, database: str) -> Iterator[Manage]:
    """Like `manage`, but on PostgreSQL it logs in with only the grant that it is given first."""
    if "://" not in database:
        yield lambda kind, *arguments: manage(*arguments)
        return

    def command(kind: str, *arguments: str) -> list[str]:
        user = conninfo_to_dict(roles.create(kind))["user"]
        roles.owner.execute("GRANT ALL ON ALL TABLES IN SCHEMA public TO PUBLIC")
        return ["env", f"PGUSER={user}", f"PGPASSWORD={PASSWORD}", *manage(*arguments)]

    with closing(Roles(database)) as roles:
        yield command
        roles.owner.close()
        roles.owner = psycopg.connect(database, autocommit=True)  # its session may have ended


@pytest.mark.slow
@pytest.mark.sampled
def test_the_worker_runs_tasks_and_schedules_and_reconnects(
    manage: Manage, manage_as: Manage, database: str
) -> None:
    port = free_port()

    def order(email: str) -> int:
        with urlopen(f"http://127.0.0.1:{port}/order", f"email={email}".encode()) as answer:
            return int(json.load(answer)["order"])

    output(manage("migrate"))
    with alkstore.open(database) as store:
        store.schedule("report", "@every 1s", "reports", "due")
    # With threads, the server would keep no connection from one request to the next.
    shop = running(manage_as("producer", "runserver", "--noreload", "--nothreading", str(port)))
    with shop, running(manage_as("operator", "alkstore_worker")) as worker:
        assert worker.stdout is not None
        assert worker.stdout.readline().endswith(" started; queues: default, emails\n")
        until(lambda: is_listening(port))
        assert order("ada@example.org") == 1
        assert worker.stdout.readline() == "Sending confirmation to ada@example.org\n"
        if "://" in database:
            with alkstore.open(database) as store:  # an interrupted task would print again
                until(lambda: store.queue("emails").next_due() is None)
            end_sessions(database)
        assert order("bob@example.org") == 2
        assert worker.stdout.readline() == "Sending confirmation to bob@example.org\n"
        with alkstore.open(database) as store:
            assert until(lambda: enqueued(store, "reports"))[0] == "due"
        worker.send_signal(signal.SIGTERM)
        assert worker.wait(timeout=60) == 0


@pytest.mark.slow
def test_psycopg2_alone_fails_the_checks(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(EXAMPLE)
    monkeypatch.setenv("PGDATABASE", "unused")
    program = (
        "import runpy, sys; sys.modules['psycopg'] = None; "
        "runpy.run_path('manage.py', run_name='__main__')"
    )
    done = subprocess.run([sys.executable, "-c", program, "check"], capture_output=True, text=True)
    assert "(alkstore.E003) alkstore requires psycopg 3" in done.stderr
