"""The SQL for a worker in another language, from docs/reference/worker-protocol.md."""

from __future__ import annotations

import json
import re
import sqlite3
from collections.abc import Callable, Iterator
from contextlib import closing
from typing import Any

import psycopg
import pytest

from alkstore import Store
from tests.harness.contract import clauses
from tests.python.documents.guides import read
from tests.python.helpers.manual import blocks

pytestmark = pytest.mark.slow

PAGE = read("reference/worker-protocol", "sql")
POSTGRES, SQLITE, RECOVERY = blocks(PAGE, "sql")
POSTGRES_RECOVERY, SQLITE_RECOVERY = RECOVERY.split("\n", 1)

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
            row for sql in block.strip().split(";\n") for row in connection.execute(sql)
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


def test_the_table_has_every_result_and_reason_of_the_contract() -> None:
    tables = clauses()["settle-batch"].text + clauses()["claim-capacity"].text
    values = re.findall(r"^\| (?!`stopped_by`)(`\w+`|NULL) \|", tables, re.MULTILINE)
    [table] = [block for block in PAGE.split("\n\n") if "| `accepted` |" in block]
    assert re.findall(r"^\|[^|]*\| (`\w+`|NULL) \|", table, re.MULTILINE) == [*values, "`more`"]
