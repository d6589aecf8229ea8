"""How commands select their database, and that read-only commands never create or change one."""

import os
import re
import shlex
import sqlite3
import subprocess
import sys
from contextlib import closing
from pathlib import Path
from urllib.parse import unquote, urlsplit

import psycopg
import pytest

import alkstore
from tests.python.helpers.command_list import GRANTS, LOOKS, parsers
from tests.python.helpers.commands import failure, installed, run
from tests.python.helpers.roles import KINDS, Roles
from tests.python.helpers.waiting import until

pytestmark = pytest.mark.slow

QUEUE_COMMANDS = [
    ("stats",),
    ("jobs", "q"),
    ("dead", "q"),
    ("get", "q", "1"),
    ("enqueue", "q", "1"),
    ("cancel", "q", "1"),
    ("sweep", "q"),
    ("revive", "q", "--all"),
    ("discard", "q", "--all", "--yes"),
    ("pause", "q"),
    ("resume", "q"),
    ("limit", "q", "--rate", "1"),
    ("reschedule", "q", "1", "--now"),
    ("set-payload", "q", "1", "{}"),
    ("history", "q", "--keep", "1d"),
    ("dead-notice", "q", "--to", "n"),
    ("purge-history", "q", "--older-than", "0", "--yes"),
    ("erase-tenant", "acme", "--yes"),
]
SCHEDULE_COMMANDS = [
    ("schedule", "s", "@every 1h", "q", "1"),
    ("trigger-schedule", "s"),
    ("pause-schedule", "s"),
    ("resume-schedule", "s"),
    ("unschedule", "s"),
]
WITH_OUTBOX = [*QUEUE_COMMANDS, *((*command, "--outbox") for command in QUEUE_COMMANDS[1:-1])]
STREAM_COMMANDS = [("trim", "s"), ("publish", "s", "1")]
STAYING = [("run-schedules",), ("work", "q", "--exec", "true"), ("tail", "s"), ("web",)]
STAYING += [("wait", "q", "1")]
NEED_ALKSTORE = [*LOOKS, *QUEUE_COMMANDS, *SCHEDULE_COMMANDS, *STREAM_COMMANDS, *STAYING]
NEED_ALKSTORE += [("end-claims", "w", "--yes")]
ALL = [*NEED_ALKSTORE, ("install",)]


@pytest.fixture(autouse=True)
def no_url(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("ALKSTORE_URL", raising=False)


def test_every_command_is_tested_here() -> None:
    elsewhere = {"sql", "move", "worker"}  # see test_move.py and tests/python/runner
    assert {command[0] for command in ALL} == set(parsers()) - elsewhere


def test_commands_accept_url_and_schema(
    capsys: pytest.CaptureFixture[str], target: str, engine: str
) -> None:
    schema = "Jobs-%'\"2" if engine == "postgres" else "alkstore"
    options = ("--url", target, *(("--schema", schema) if engine == "postgres" else ()))
    alkstore.install(target, schema=schema)
    with alkstore.open(target, schema=schema) as store:
        store.queue("q").enqueue(1)
        store.schedule("s", "@every 1h", "q", 1)
    commands = [*LOOKS, *QUEUE_COMMANDS, *SCHEDULE_COMMANDS, STREAM_COMMANDS[0]]
    commands.sort(key=lambda command: command[0] == "cancel")  # the others need its job
    for command in commands:
        status, output, error = run(capsys, *command, *options)
        assert (status, error) == (0, ""), command
        assert output, command


def test_url_and_schema_can_precede_the_command(
    capsys: pytest.CaptureFixture[str], sqlite_path: Path, empty_pg_url: str
) -> None:
    first = ("--url", empty_pg_url, "--schema", "jobs")
    assert run(capsys, *first, "install") == (0, installed("schema jobs"), "")
    assert run(capsys, *first, "enqueue", "q", "1") == (0, "1\n", "")
    assert run(capsys, *first, "enqueue", "q", "1") == (0, "2\n", "")
    alkstore.install(sqlite_path)
    later = ("--url", str(sqlite_path), "--schema", "alkstore")
    assert run(capsys, *first, "enqueue", "q", "1", *later) == (0, "1\n", "")


@pytest.mark.parametrize(
    "command",
    [
        *(("URL", "stats"), ("--uri", "URL", "stats"), ("--uri=URL", "stats"), ("stats", "URL")),
        *(("stats", "--uri=URL"), ("jobs", "q", "--limit", "URL"), ("get", "q", "URL")),
    ],
    ids=" ".join,
)
@pytest.mark.parametrize(
    "url", ["postgresql://me:se cret's@h/app", 'postgresql://h/app?password=a"se cret']
)
def test_a_misplaced_url_is_redacted_in_the_error(
    capsys: pytest.CaptureFixture[str], command: tuple[str, ...], url: str
) -> None:
    status, output, error = run(capsys, *(word.replace("URL", url) for word in command))
    assert (status, output) == (2, "")
    assert error.startswith("usage: alkstore ")
    assert re.search(r"\nalkstore.*: error: .*postgresql://…\n\Z", error)


def test_install_takes_the_target_as_an_argument_or_an_option_but_not_both(
    capsys: pytest.CaptureFixture[str], sqlite_path: Path
) -> None:
    assert run(capsys, "install", "--url", str(sqlite_path))[0] == 0
    assert sqlite_path.exists()
    says = "alkstore: the database is given twice: pass either TARGET or --url, not both\n"
    for command in ("install", "run-schedules"):
        assert failure(capsys, command, "a.db", "--url", "b.db", status=2) == says


@pytest.mark.parametrize("command", ALL, ids=" ".join)
def test_a_missing_target_is_a_usage_error(
    capsys: pytest.CaptureFixture[str], command: tuple[str, ...]
) -> None:
    says = "alkstore: no database given: pass --url TARGET or set ALKSTORE_URL\n"
    assert failure(capsys, *command, status=2) == says


@pytest.mark.parametrize("command", ALL, ids=" ".join)
def test_the_schema_option_is_refused_for_sqlite(
    capsys: pytest.CaptureFixture[str], sqlite_path: Path, command: tuple[str, ...]
) -> None:
    says = "alkstore: --schema 'jobs' applies only to PostgreSQL: omit it for SQLite\n"
    url = ("--url", str(sqlite_path))
    assert failure(capsys, *command, *url, "--schema", "jobs", status=2) == says
    assert not sqlite_path.exists()


@pytest.mark.parametrize("command", NEED_ALKSTORE, ids=" ".join)
def test_only_install_creates_a_database_file(
    capsys: pytest.CaptureFixture[str], sqlite_path: Path, command: tuple[str, ...]
) -> None:
    for path in (sqlite_path, sqlite_path.with_name("100%#?.db")):
        assert failure(capsys, *command, "--url", str(path)) == (
            f"alkstore: database file {path} does not exist: "
            "check the path, or run `alkstore install`\n"
        )
        assert list(sqlite_path.parent.iterdir()) == []


@pytest.mark.parametrize("command", NEED_ALKSTORE, ids=" ".join)
def test_other_commands_do_not_install_alkstore(
    capsys: pytest.CaptureFixture[str],
    sqlite_path: Path,
    empty_pg_url: str,
    command: tuple[str, ...],
) -> None:
    with closing(sqlite3.connect(sqlite_path)) as connection:
        connection.execute("CREATE TABLE mine (x)")
    before = sqlite_path.read_bytes()
    assert failure(capsys, *command, "--url", str(sqlite_path)) == (
        f"alkstore: alkstore is not installed in {sqlite_path}: run `alkstore install`\n"
    )
    assert sqlite_path.read_bytes() == before
    error = failure(capsys, *command, "--url", empty_pg_url)
    assert error.startswith("alkstore: alkstore is not installed in schema alkstore; ")


@pytest.mark.parametrize("command", NEED_ALKSTORE, ids=" ".join)
def test_an_invalid_or_incompatible_database_file_is_reported(
    capsys: pytest.CaptureFixture[str], tmp_path: Path, command: tuple[str, ...]
) -> None:
    file = tmp_path / "notes.txt"
    file.write_text("no database\n" * 200)
    says = "as an SQLite database: file is not a database\n"
    assert failure(capsys, *command, "--url", str(file)).endswith(says)
    assert str(tmp_path) in failure(capsys, *command, "--url", str(tmp_path))
    file.unlink()
    with closing(sqlite3.connect(file)) as connection:
        connection.execute("CREATE VIEW alkstore_version(version) AS SELECT '9.9.9'")
    assert "9.9.9" in failure(capsys, *command, "--url", str(file))


@pytest.mark.parametrize(
    "command", [*LOOKS, *QUEUE_COMMANDS[:4], ("limit", "q"), ("history", "q")], ids=" ".join
)
def test_a_read_only_command_leaves_the_file_unchanged(
    capsys: pytest.CaptureFixture[str], sqlite_path: Path, command: tuple[str, ...]
) -> None:
    alkstore.install(sqlite_path)  # not in WAL mode, which alkstore.open would enable
    with closing(sqlite3.connect(sqlite_path)) as connection, connection:
        connection.execute("INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1')")
    sqlite_path.chmod(0o400)
    before = sqlite_path.read_bytes()
    assert run(capsys, *command, "--url", str(sqlite_path))[0] == 0
    assert sqlite_path.read_bytes() == before
    assert list(sqlite_path.parent.iterdir()) == [sqlite_path]


def test_a_payload_that_is_not_utf8_is_escaped(
    capsys: pytest.CaptureFixture[str], sqlite_path: Path
) -> None:
    alkstore.install(sqlite_path)
    sql = "INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', CAST(x'22ff22' AS TEXT))"
    with closing(sqlite3.connect(sqlite_path)) as connection, connection:
        connection.execute(sql)
    for command in (("jobs", "q"), ("get", "q", "1")):
        status, output, _ = run(capsys, *command, "--url", str(sqlite_path))
        assert (status, output.splitlines()[-1][-8:]) == (0, '"\\udcff"')
        _, output, _ = run(capsys, *command, "--json", "--url", str(sqlite_path))
        assert '"payload": "\\"\\udcff\\""' in output


def test_a_character_that_the_output_encoding_lacks_is_escaped(sqlite_path: Path) -> None:
    with alkstore.open(sqlite_path) as store:
        store.queue("中").enqueue(1)
    done = subprocess.run(
        [sys.executable, "-m", "alkstore", "stats", "--url", sqlite_path],
        env={**os.environ, "PYTHONIOENCODING": "ascii"},
        capture_output=True,
    )
    assert (done.returncode, done.stderr) == (0, b"")
    assert done.stdout.splitlines()[1].startswith(b"\\u4e2d ")


@pytest.mark.parametrize("kind", ["stranger", *KINDS])
def test_each_command_needs_its_documented_grant(
    capsys: pytest.CaptureFixture[str], roles: Roles, kind: str
) -> None:
    url = roles.create(kind)
    denied = "schema alkstore" if kind == "stranger" else r"(view|function) \w+"
    with alkstore.open(roles.pg_url) as store:
        store.schedule("s", "@every 1h", "q", 1)
        for name, *arguments in [*LOOKS, *WITH_OUTBOX, *SCHEDULE_COMMANDS, *STREAM_COMMANDS]:
            is_outbox = "--outbox" in arguments
            job_id = (store.outbox("q") if is_outbox else store.queue("q")).enqueue(1)
            command = name, *(str(job_id) if each == "1" else each for each in arguments)
            allowed = {GRANTS[name], "operator"}
            if name in ("schedules", "locks"):
                allowed.add("scheduler")
            if name in ("enqueue", "cancel") and not is_outbox:
                allowed.add("application")
            if kind in allowed:
                assert run(capsys, *command, "--url", url)[0] == 0, command
            else:
                hint = rf"; grant the role access with alkstore\.grant_{GRANTS[name]}\n\Z"
                error = failure(capsys, *command, "--url", url)
                assert re.search(f": permission denied for {denied}{hint}", error), command


def test_install_needs_the_create_privilege_on_the_database(
    capsys: pytest.CaptureFixture[str], roles: Roles
) -> None:
    url = roles.create()
    install = ("install", url, "--schema", "jobs")
    assert "permission denied for database" in failure(capsys, *install)
    user, database = unquote(str(urlsplit(url).username)), urlsplit(url).path[1:]
    roles.owner.execute(f'GRANT CREATE ON DATABASE "{database}" TO "{user}"')
    assert run(capsys, *install) == (0, installed("schema jobs"), "")


@pytest.mark.parametrize("kind", ["worker", "operator"])
@pytest.mark.parametrize("outbox", [(), ("--outbox",)], ids=["queue", "outbox"])
@pytest.mark.sampled
def test_workers_and_operators_can_run_the_work_command(
    roles: Roles, kind: str, outbox: tuple[str, ...]
) -> None:
    with alkstore.open(roles.pg_url) as store:
        jobs = store.outbox("q") if outbox else store.queue("q")
        job_id = jobs.enqueue(1)
        work = ("work", "q", "--exec", "kill -TERM $PPID", *outbox, "--url", roles.create(kind))
        done = subprocess.run(
            [sys.executable, "-m", "alkstore", *work], capture_output=True, text=True, timeout=60
        )
        assert (done.returncode, done.stdout) == (0, "")
        assert "denied" not in done.stderr
        assert jobs.get_job(job_id) is None


@pytest.mark.parametrize("kind", ["scheduler", "operator"])
def test_schedulers_and_operators_can_run_schedules(roles: Roles, kind: str) -> None:
    command = ("run-schedules", "--url", roles.create(kind))
    with alkstore.open(roles.pg_url) as store:
        store.schedule("s", "@every 1s", "q", 1)
        with subprocess.Popen(
            [sys.executable, "-m", "alkstore", *command], stderr=subprocess.PIPE, text=True
        ) as process:
            try:
                until(lambda: store.queue("q").next_due() is not None)
            finally:
                process.terminate()
            _, error = process.communicate(timeout=60)
    assert process.returncode == 0
    assert "denied" not in error


@pytest.mark.parametrize("kind", ["producer", "worker"])
def test_producers_and_workers_cannot_run_schedules(
    capsys: pytest.CaptureFixture[str], roles: Roles, kind: str
) -> None:
    error = failure(capsys, "run-schedules", "--url", roles.create(kind))
    hint = "grant the role access with alkstore.grant_scheduler"
    assert error == f"alkstore: permission denied for function lead_schedules; {hint}\n"


@pytest.mark.parametrize(
    "command",
    [
        *[("jobs", "q", "--limit"), ("jobs", "q", "--limit", "1", "--all"), ("jobs",)],
        *[("jobs", "q", "--limit", "-1"), ("jobs", "q", "--limit", "x"), ("dead", "q", "--al")],
        *[("revive",), ("revive", "q", "x"), ("discard", "q", "--before", "yesterday")],
        *[("get", "q"), ("get", "q", "x"), ("cancel", "q"), ("sweep",), ("enqueue", "q")],
        *[("stats", "--watch", text) for text in ("0", "-1", "nan", "inf", "x")],
        *[("metrics", "--listen", text) for text in ("9464", "localhost", "h:x", "h:65536")],
    ],
    ids=" ".join,
)
def test_invalid_arguments_are_a_usage_error(
    capsys: pytest.CaptureFixture[str], command: tuple[str, ...]
) -> None:
    status, output, error = run(capsys, *command)
    assert (status, output) == (2, "")
    assert error.startswith("usage: alkstore ")


def test_a_name_that_looks_like_an_option_works_after_a_double_dash(
    capsys: pytest.CaptureFixture[str], sqlite_path: Path
) -> None:
    alkstore.install(sqlite_path)
    url = ("--url", str(sqlite_path))
    assert run(capsys, "enqueue", *url, "--", "--all", "1") == (0, "1\n", "")
    assert run(capsys, "get", *url, "--", "--all", "1")[0] == 0


def test_the_help_of_each_command_has_valid_examples(
    capsys: pytest.CaptureFixture[str],
) -> None:
    for name, parser in parsers().items():
        status, output, _ = run(capsys, name, "--help")
        assert status == 0
        assert max(map(len, output.splitlines())) <= 80
        _, _, examples = output.partition("\nexamples:\n")
        assert examples
        for example in examples.splitlines():
            command, *_ = re.split(r" [|<>] ", example)
            program, first, *arguments = shlex.split(command)
            assert (program, first) == ("alkstore", name)
            parser.parse_args(arguments)


def test_a_listing_blocked_on_its_output_keeps_no_transaction_open(
    target: str, engine: str
) -> None:
    with alkstore.open(target) as store:
        store.queue("q").enqueue_batch(["x" * 2000] * 1000)  # more than a pipe can buffer
    command = [sys.executable, "-m", "alkstore", "jobs", "q", "--all", "--json", "--url", target]
    with subprocess.Popen(command, stdout=subprocess.PIPE) as process:
        assert process.stdout is not None
        process.stdout.readline()
        assert process.poll() is None
        if engine == "postgres":
            sql = """
                SELECT count(*) FROM pg_stat_activity
                WHERE datname = current_database() AND pid <> pg_backend_pid()
                  AND backend_type = 'client backend'"""
            with psycopg.connect(target, autocommit=True) as connection:
                # The command has disconnected, but its backend takes a moment to exit.
                until(lambda: connection.execute(sql).fetchall() == [(0,)])
        else:
            with closing(sqlite3.connect(target, timeout=0)) as connection:
                connection.execute("CREATE TABLE mine (x)")
                rows = connection.execute("PRAGMA wal_checkpoint(TRUNCATE)").fetchall()
                assert rows == [(0, 0, 0)]
        assert len(process.stdout.read().splitlines()) == 999
    assert process.returncode == 0
