"""[dump] pg_dump and restore into another server, of a later version if one is available."""

import json
import re
import subprocess
from collections.abc import Iterator
from pathlib import Path

import psycopg
import pytest
from psycopg.sql import SQL, Identifier

from alkstore._engines.installers import SCHEMA_VERSION, installer
from tests.harness.server import PYPI_RELEASES, Server
from tests.python.helpers.catalog import snapshot
from tests.python.helpers.every_call import Calls, make_every_call

pytestmark = pytest.mark.slow

SKIPPED = range(100_000_009, 200_000_009)  # [restored-ids] after the last ID, 8


@pytest.fixture(scope="module")
def other() -> Iterator[Server]:
    """The server to restore into, of the newest version."""
    with Server(max(PYPI_RELEASES)) as server:
        yield server


@pytest.fixture
def restored_url(other: Server) -> Iterator[str]:
    """An empty database on the second server."""
    other.psql("CREATE DATABASE restored")
    yield other.database_url("restored")
    other.psql("DROP DATABASE restored WITH (FORCE)")


def install(connection: psycopg.Connection, schema: str) -> None:
    connection.execute("SELECT set_config('alkstore.schema', %s, false)", [schema])
    connection.execute(installer("postgres").encode())


@pytest.fixture
def source(empty_pg_url: str, schema: str) -> Iterator[psycopg.Connection]:
    """A database with alkstore and sample data of every kind."""
    with psycopg.connect(empty_pg_url, autocommit=True) as connection:
        install(connection, schema)
        call = Calls(connection, schema)
        call("enqueue_batch", "q", '[1, "zwei", {"b":1, "a":[1.0,1e2], "a":null}]', priority=5)
        call("claim_with_capacity", "q", "worker", 3, instance="i", request=1)
        call("set_history", "q", 3600)
        call("set_dead_notice", "other", "notices")
        call("retry", "q", 1, 1, "an error\nof two lines", delay_s=60)
        call("fail", "q", 2, 1, "failed for good")
        call("enqueue", "q", "4", delay_s=3600, expires_s=7200, dead_letter_retention_s=60)
        call("enqueue", "__long " + "ü" * 100, '"5"')
        call("enqueue_once", "q", "key", "6")
        call("add_children", "__long " + "ü" * 100, 5, "q", [6])
        call("cancel", "q", 6)  # so the last ID cannot be derived from the rows
        call("outbox_enqueue", "box", '"a message"')
        call("outbox_enqueue", "box", '"another"')
        call("outbox_cancel", "box", 8)
        call("schedule", "nightly", "@every 1d", "q", "{}", priority=3)
        runs = "{3000-01-01, 3001-01-01}"
        call("set_schedule", "yearly", "c", "q", "{}", runs, "[1, 2.0]", catch_up="merge")
        call("acquire_lock", "lock", "owner", 3600)
        call("publish_batch", "s", '[1, {"b":1, "a":[1.0,1e2]}, 3]')
        call("subscribe", "s", "reader", 2)
        call("trim_stream", "s")
        call("set_limit", "q", concurrency=5, rate=1000)
        call("check_in", "worker", "q", 8, done=3, took=[0, 1, 2])
        call("check_in_tasks", "q", '[{"task": "t", "done": 1}]')
        yield connection


def move(url: str, target: Server, file: Path, kind: str, *options: str) -> None:
    """pg_dump by the old server's program, restored by the new one's; any error is one too many."""
    dump = ["pg_dump", "-d", url, f"--format={kind}", f"--file={file}", *options]
    subprocess.run(dump, check=True)
    programs, to = target.bin_dir, ["-d", target.database_url("restored")]
    psql = [programs / "psql", "-Xq", "-v", "ON_ERROR_STOP=1", *to, "-f", file]
    restore = [programs / "pg_restore", "--exit-on-error", *to, file]
    command = psql if kind == "plain" else restore
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL)


def contents(connection: psycopg.Connection, schema: str) -> dict[str, list[str]]:
    """Return the exact contents of the public views, and the idempotency keys."""
    return {
        view: [
            json.dumps(row)
            for row in connection.execute(
                SQL("SELECT v::text FROM {} v ORDER BY 1").format(Identifier(schema, view))
            )
        ]
        for view in (
            "jobs",
            "dead_jobs",
            "schedules",
            "schedule_details",
            "planned_runs",
            "schedule_status",
            "locks",
            "queue_stats",
            "streams",
            "consumers",
            "activity",
            "task_activity",
            "backlog_history",
            "limits",
            "limit_usage",
            "job_history",
            "child_jobs",
            "queue_settings",
            "queue_totals",
            "tenant_stats",
            "_idempotency_key",
        )
    }


def catalog(connection: psycopg.Connection, schema: str) -> list[str]:
    """Return the catalog entries, without differences that only reflect a dump's notation.

    A dump omits privileges that only the owner has, and reformats view definitions.
    """
    owners = re.compile(r'"(rel|nsp)acl":\["owner=\w+/owner"\]')
    texts = [owners.sub(r'"\1acl":null', text) for text in snapshot(connection, schema)]
    return [re.sub(r'"pg_get_viewdef":"([^"\\]|\\.)*"', "", text) for text in texts]


def assert_streams_go_on(call: Calls) -> None:
    """[stream-dump]: no event twice, none lost, and new offsets come last."""
    call("publish", "s", "4")
    events = call("read_stream", "s", "reader")
    assert [event[2] for event in events] == [{"b": 1, "a": [1.0, 100.0]}, 3, 4]
    assert [event[4] for event in events] == [2, 3, 4]
    assert call("last_offset", "s") == events[-1][1] > 4


@pytest.mark.parametrize(("schema", "kind"), [("alkstore", "plain"), ("My Jobs", "custom")])
def test_a_data_only_dump_restores_every_row_and_sequence(
    empty_pg_url: str,
    source: psycopg.Connection,
    schema: str,
    other: Server,
    restored_url: str,
    tmp_path: Path,
    kind: str,
) -> None:
    with psycopg.connect(restored_url, autocommit=True) as restored:
        install(restored, schema)
        move(empty_pg_url, other, tmp_path / "dump", kind, "--data-only")
        assert contents(restored, schema) == contents(source, schema)
        call = Calls(restored, schema)
        assert call("enqueue", "r", "9") in SKIPPED
        assert_streams_go_on(call)


@pytest.mark.parametrize(("schema", "kind"), [("alkstore", "plain"), ("My Jobs", "custom")])
def test_a_full_dump_restores_the_data_and_the_schema(
    empty_pg_url: str,
    source: psycopg.Connection,
    schema: str,
    other: Server,
    restored_url: str,
    tmp_path: Path,
    kind: str,
) -> None:
    move(empty_pg_url, other, tmp_path / "dump", kind)
    with psycopg.connect(restored_url, autocommit=True) as restored:
        restored.execute("SET search_path = ''")
        assert contents(restored, schema) == contents(source, schema)
        assert len(contents(restored, schema)["jobs"]) == 6
        call = Calls(restored, schema)
        assert call("version") == SCHEMA_VERSION
        assert call("enqueue", "r", "9") in SKIPPED
        assert call("ack", "q", 3, 1) is True  # the claim is still valid after the restore
        assert_streams_go_on(call)
        make_every_call(restored, schema)
        moved = catalog(restored, schema)
        restored.execute(SQL("DROP SCHEMA {} CASCADE").format(Identifier(schema)))
        install(restored, schema)
        assert moved == catalog(restored, schema)


@pytest.mark.parametrize(("schema", "kind"), [("alkstore", "plain"), ("My Jobs", "custom")])
def test_a_schema_only_dump_restores_an_empty_installation(
    empty_pg_url: str,
    source: psycopg.Connection,
    schema: str,
    other: Server,
    restored_url: str,
    tmp_path: Path,
    kind: str,
) -> None:
    move(empty_pg_url, other, tmp_path / "dump", kind, "--schema-only", "--no-comments")
    with psycopg.connect(restored_url, autocommit=True) as restored:
        restored.execute("SET search_path = ''")
        assert not any(contents(restored, schema).values())
        call = Calls(restored, schema)
        assert call("version") == SCHEMA_VERSION
        assert call("enqueue", "r", "1") == 1
        make_every_call(restored, schema)
        # The restored database behaves as a normal installation.
        install(restored, schema)
        assert call("get_job", "r", 1) != []


@pytest.mark.parametrize("schema", ["My Jobs"])
def test_a_data_only_dump_restores_into_a_new_installation(
    empty_pg_url: str,
    source: psycopg.Connection,
    schema: str,
    other: Server,
    restored_url: str,
    tmp_path: Path,
) -> None:
    with psycopg.connect(restored_url, autocommit=True) as restored:
        install(restored, schema)
        move(empty_pg_url, other, tmp_path / "dump", "custom", "--data-only")
        assert contents(restored, schema) == contents(source, schema)
        assert Calls(restored, schema)("enqueue", "r", "9") in SKIPPED
