"""The SQL and commands for other languages, from the worker protocol and its guide."""

import json
import os
import re
import shlex
import sqlite3
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import psycopg
import pytest

from alkstore import Store
from tests.harness.contract import clauses
from tests.python.documents.guides import read, section
from tests.python.helpers.manual import blocks
from tests.python.helpers.tiers import on_postgres, on_sqlite
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import is_gone

pytestmark = pytest.mark.slow

PAGE = read("reference/worker-protocol", "sql")
POSTGRES, SQLITE, RECOVERY = blocks(PAGE, "sql")
POSTGRES_RECOVERY, SQLITE_RECOVERY = RECOVERY.split("\n\n")

Run = Callable[[str], list[Any]]


@pytest.fixture
def run(store: Store, engine: str, target: str) -> Iterator[Run]:
    """Runs the statements of a block for a worker that holds jobs 1 and 2 of five."""
    queue = store.queue("webhooks")
    queue.enqueue(1, serial_key="a")
    queue.enqueue(2)
    queue.enqueue(3, serial_key="a")  # Can only be claimed after the ack of job 1.
    queue.enqueue_batch([4, 5], max_attempts=1)
    assert [job.id for job in queue.claim_batch("worker-1", 2)] == [1, 2]
    connection: Any = (
        sqlite3.connect(target, isolation_level=None)
        if engine == "sqlite"
        else psycopg.connect(target, autocommit=True)
    )
    with closing(connection):
        yield lambda block: [
            row
            for sql in re.split(r";(?: +--.*)?\n", block.strip())
            for row in connection.execute(sql)
        ]


def claims(jobs: str) -> list[tuple[int, int]]:
    return [(job["job_id"], job["attempt"]) for job in json.loads(jobs)]


def test_a_worker_settles_and_then_claims(run: Run, store: Store, engine: str) -> None:
    if engine == "postgres":
        assert run(POSTGRES) == [
            (1, 1, "accepted", None, None, None, None),
            (2, 1, "accepted", None, None, None, None),
            (3, 1, None, 3, False, None, "webhooks"),
            (4, 1, None, 4, False, None, "webhooks"),
            (None, None, None, None, None, "capacity", "webhooks"),
        ]
    else:
        *accepted, (jobs, stopped_by) = run(SQLITE)
        assert sorted(accepted) == [(1, 1), (2, 1)]
        assert (claims(jobs), stopped_by) == ([(3, 1), (4, 1)], "capacity")
    acked, retried = map(store.queue("webhooks").get_job, (1, 2))
    assert (acked, retried.state, retried.retry_error) == (None, "pending", "timeout")


def test_a_worker_recovers_from_a_lost_reply(run: Run, engine: str) -> None:
    if engine == "postgres":
        run(POSTGRES)
        assert run(POSTGRES_RECOVERY) == [(n, 1, n, False, "webhooks") for n in (3, 4)]
        results = [result or stopped_by for _, _, result, _, _, stopped_by, _ in run(POSTGRES)]
        assert results == ["rejected", "rejected", "duplicate"]
    else:
        run(SQLITE)
        [(jobs,)] = run(SQLITE_RECOVERY)
        assert claims(jobs) == [(3, 1), (4, 1)]
        assert run(SQLITE) == [("[]", "duplicate")]


def test_a_request_that_arrives_after_the_recovery_gets_no_jobs(run: Run, engine: str) -> None:
    if engine == "postgres":
        assert run(POSTGRES_RECOVERY) == []
        assert run(POSTGRES)[2:] == [(None, None, None, None, None, "duplicate", "webhooks")]
    else:
        assert run(SQLITE_RECOVERY) == [("[]",)]
        assert run(SQLITE)[2:] == [("[]", "duplicate")]


@on_postgres
def test_the_lock_timeout_ends_a_wait_and_lasts_for_one_call(target: str, store: Store) -> None:
    [clause] = re.findall(r"append `(WHERE .*?)`", PAGE)
    claim = f"SELECT * FROM alkstore.claim_next('webhooks', 'w') {clause.replace('5s', '10ms')}"
    with psycopg.connect(target, autocommit=True) as worker:
        with psycopg.connect(target) as migration:
            migration.execute("LOCK alkstore._job")
            with pytest.raises(psycopg.errors.LockNotAvailable):
                worker.execute(claim)
        store.queue("webhooks").enqueue(1)
        assert worker.execute(claim).rowcount == 1
        assert worker.execute("SHOW lock_timeout").fetchone() == ("0",)


@on_postgres
def test_a_timestamp_that_holds_utc_needs_its_time_zone(target: str, store: Store) -> None:
    text = section("guides/other-languages", "Timestamps without a time zone")
    [remedy] = re.findall(r"`(run_at => .*?)`", text)
    with psycopg.connect(target, autocommit=True) as connection:
        connection.execute("SET timezone = 'America/New_York'")
        for argument in ("run_at => remind_at", remedy):
            reminder = "(VALUES (timestamp '2100-01-01 09:00')) AS reminder (remind_at)"
            connection.execute(f"SELECT alkstore.enqueue('q', '1', {argument}) FROM {reminder}")
        hours = (
            "SELECT date_part('hour', timezone('UTC', run_at)) FROM alkstore.jobs ORDER BY job_id"
        )
        assert connection.execute(hours).fetchall() == [(14,), (9,)]


@on_sqlite
def test_alkstore_work_runs_a_program_for_a_job_of_a_tenant(
    target: str, store: Store, tmp_path: Path
) -> None:
    [command] = blocks(section("guides/other-languages", "Run a program for each job"), "sh")
    (tmp_path / "handler").write_text("#!/bin/sh\ncat > payload\n")
    (tmp_path / "handler").chmod(0o755)
    acme = store.queue("webhooks").tenant("acme")
    job_id = acme.enqueue({"name": "Ada"})
    path = f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"
    arguments = [target if word == "app.db" else word for word in shlex.split(command)]
    with subprocess.Popen(arguments, cwd=tmp_path, env=os.environ | {"PATH": path}) as worker:
        try:
            until(lambda: is_gone(acme, job_id))
        finally:
            worker.terminate()
    assert json.loads((tmp_path / "payload").read_text()) == {"name": "Ada"}


def test_the_table_has_every_result_and_reason_of_the_contract() -> None:
    tables = clauses()["settle-batch"].text + clauses()["claim-capacity"].text
    values = re.findall(r"^\| (?!`stopped_by`)(`\w+`|NULL) \|", tables, re.MULTILINE)
    [table] = [block for block in PAGE.split("\n\n") if "| `accepted` |" in block]
    assert re.findall(r"^\|[^|]*\| (`\w+`|NULL) \|", table, re.MULTILINE) == [*values, "`more`"]
