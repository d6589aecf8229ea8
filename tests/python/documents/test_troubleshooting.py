"""docs/operations/troubleshooting.md quotes each error exactly, and its remedies work."""

import re
import sqlite3
import traceback
from contextlib import closing
from urllib.parse import unquote, urlsplit

import psycopg
import pytest

import alkstore
from alkstore._engines.installers import OLDEST_SCHEMA, SCHEMA_VERSION
from alkstore._ops.monitoring.findings import TITLES
from alkstore.tasks import App
from tests.harness import releases
from tests.harness.contract import clauses
from tests.harness.features import use_every_feature
from tests.python.documents.guides import read
from tests.python.helpers.manual import blocks
from tests.python.helpers.postgres_upgrade import install_release

pytestmark = pytest.mark.slow

PAGE = read("operations/troubleshooting", "text")


def quoted(heading):
    return blocks(PAGE.partition(f"\n### {heading}\n")[2].partition("\n#")[0], "text")


def raised(function, *arguments, **options):
    """Return the last lines of the traceback of a call that fails."""
    with pytest.raises((alkstore.AlkstoreError, sqlite3.Error, psycopg.Error)) as caught:
        function(*arguments, **options)
    return "".join(traceback.format_exception_only(caught.value))


def run_worker(target, task_name="shop.other"):
    """Run a burst worker whose app has one task, and return how often that task ran."""
    runs = []
    with closing(App(target)) as app:

        @app.task(name=task_name)
        def task() -> None:
            runs.append(task_name)

        app.worker(burst=True).run()
    return len(runs)


def test_database_is_locked(business):
    write = "INSERT INTO business DEFAULT VALUES"
    with (
        alkstore.open(business, busy_timeout_s=0.05) as store,
        closing(sqlite3.connect(business, isolation_level=None)) as own,
    ):
        enqueue = store.queue("emails").enqueue
        own.execute("BEGIN IMMEDIATE")
        after_waiting = raised(enqueue, {})
        assert enqueue({}, tx=own) == 1
        own.execute("COMMIT")

        own.execute("BEGIN")
        own.execute("SELECT * FROM business").fetchall()
        enqueue({})
        assert quoted("Database is locked") == [after_waiting + raised(own.execute, write)]
        assert raised(enqueue, {}, tx=own).startswith(after_waiting.rstrip())


def test_permission_denied(roles):
    no_grant = raised(alkstore.open, roles.create())
    with alkstore.open(roles.create("worker")) as store:
        one_call = raised(store.queue("emails").enqueue, {})
    producer = roles.create("producer", "scheduler")
    at_startup = raised(run_worker, producer)
    role = unquote(urlsplit(producer).username)
    assert quoted("Permission denied") == [no_grant, one_call, at_startup.replace(role, "shop")]
    roles.owner.execute(at_startup.partition("run: ")[2])
    assert run_worker(producer) == 0


def test_unknown_task(store, target, command, caplog):
    store.queue("default").enqueue({"task": "shop.welcome"}, max_attempts=1)
    assert run_worker(target) == 0
    assert quoted("Unknown task") == [f"{m}\n" for m in caplog.messages if "unknown task" in m][:1]
    assert command("reschedule", "default", "1", "--now")[0] == 0
    assert run_worker(target, "shop.welcome") == 1


def test_not_installed_on_postgres(empty_pg_url):
    with psycopg.connect(empty_pg_url) as own, pytest.raises(psycopg.Error) as in_sql:
        own.execute("SELECT alkstore.enqueue('emails', '{}')")
    in_python = raised(alkstore.open, empty_pg_url)
    assert quoted("NotInstalled")[0] == f"{in_python}{in_sql.value.diag.message_primary}\n"


@pytest.mark.parametrize("engine", ["sqlite"])
def test_not_installed_on_sqlite(command, target):
    no_file = command("stats")[2]
    with closing(sqlite3.connect(target)) as own, pytest.raises(sqlite3.Error) as in_sql:
        own.execute("INSERT INTO alkstore_enqueue(queue, payload) VALUES ('emails', '{}')")
    printed = f"{no_file}{command('stats')[2]}{in_sql.value}\n"
    assert quoted("NotInstalled")[1] == printed.replace(target, "app.db")
    assert (command("install", target)[0], command("stats")[0]) == (0, 0)


def version_mismatch():
    """Return the quoted message, with real versions in place of the page's placeholders."""
    [message] = quoted("VersionMismatch")
    versions = {"X": "0.31.0", "Y": SCHEMA_VERSION, "Z": OLDEST_SCHEMA}
    return re.sub(r"\b[XYZ]\b", lambda placeholder: versions[placeholder[0]], message)


def test_version_mismatch_on_postgres(empty_pg_url):
    install_release("0.31.0", empty_pg_url)
    assert raised(alkstore.open, empty_pg_url) == version_mismatch()
    alkstore.install(empty_pg_url)
    alkstore.open(empty_pg_url).close()


@pytest.mark.parametrize("engine", ["sqlite"])
def test_version_mismatch_on_sqlite(command, target):
    with closing(sqlite3.connect(target)) as own:
        own.executescript(releases.installer("0.31.0", "sqlite"))
        use_every_feature(target)
    assert command("stats")[2] == f"alkstore: {version_mismatch().partition(': ')[2]}"
    alkstore.open(target).close()
    assert command("stats")[0] == 0


def test_the_findings_are_listed_under_their_titles():
    listed = {name: title for title, name in re.findall(r"\*\*([^*]+)\*\* \(`(.*?)`\)", PAGE)}
    assert listed
    assert listed.items() <= TITLES.items()


def test_every_finding_has_a_title():
    """The package adds two findings to those of the contract."""
    defined = " ".join(re.findall(r"^\| (`.*?) \|", clauses()["doctor"].text, re.MULTILINE))
    of_routers = re.findall(r"\(`(.*?)`\)", PAGE.partition("## Routers")[2].partition("\n#")[0])
    added = ["old package", "doctor timeout", *of_routers]
    assert sorted(TITLES) == sorted([*re.findall("`(.*?)`", defined), *added])
