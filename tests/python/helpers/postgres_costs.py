"""Measures the cost of PostgreSQL statements in pages accessed, which machine load cannot affect.

A session keeps its cached plans however the tables change. Costs are therefore measured in a
session that has already planned its statements, using statistics that are as misleading as
possible.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from statistics import median
from typing import TYPE_CHECKING, Any

import psycopg

if TYPE_CHECKING:
    from tests.python.conftest import Databases

# Give each session a clock that reads no pages, and keep autovacuum from changing the tables.
PREPARE = """
    CREATE OR REPLACE FUNCTION alkstore._now() RETURNS timestamptz LANGUAGE sql VOLATILE
    AS $$ SELECT to_timestamp(current_setting('test.now')::float8) $$;
    ALTER TABLE alkstore._job SET (autovacuum_enabled = off);
    ALTER TABLE alkstore._dead_job SET (autovacuum_enabled = off);
    ALTER TABLE alkstore._child SET (autovacuum_enabled = off);
    ALTER TABLE alkstore._batch SET (autovacuum_enabled = off);
    ALTER TABLE alkstore._batch_tally SET (autovacuum_enabled = off);
    ALTER TABLE alkstore._event SET (autovacuum_enabled = off);
    ALTER TABLE alkstore._place SET (autovacuum_enabled = off);
    ALTER TABLE alkstore._activity SET (autovacuum_enabled = off)"""

# Inserts jobs directly into the table. READY, DELAYED, CLAIMED and EXPIRED supply the column
# expressions, which may use the row number n, starting at 1.
STORE = """
    INSERT INTO alkstore._job (
        queue, payload, priority, max_attempts, visibility_timeout_s, backoff_base_s, created_at,
        run_at, expires_at, ready, due_at, attempts, worker_id, claimed_at, claim_expires_at)
    SELECT
        'q', '1', {priority}, 3, 300, 5, now, {run_at}, {expires_at}, {ready}, {due_at}, {attempts},
        {worker_id}, {claimed_at}, {claim_expires_at}
    FROM (SELECT alkstore._now() AS now) clock, generate_series(1, {count}) n"""
READY = {
    "priority": "0",
    "run_at": "now",
    "expires_at": "NULL",
    "ready": "true",
    "due_at": "now",
    "attempts": "0",
    "worker_id": "NULL",
    "claimed_at": "NULL",
    "claim_expires_at": "NULL",
}
# The delay is longer than any test.
DELAYED = READY | {
    "run_at": "now + interval '1 day'",
    "ready": "false",
    "due_at": "now + interval '1 day'",
}
CLAIMED = READY | {
    "ready": "false",
    "due_at": "now + interval '301 s'",
    "attempts": "1",
    "worker_id": "'w'",
    "claimed_at": "now",
    "claim_expires_at": "now + interval '300 s'",
}
EXPIRED = READY | {"expires_at": "now - interval '1 s'"}

CLAIM = "SELECT * FROM alkstore.claim('q', 'w')"
NEXT_DUE = "SELECT alkstore.next_due('q')"


class Session:
    """A connection that measures the cost of its statements."""

    def __init__(self, url: str) -> None:
        self.url = url
        self.connection = psycopg.connect(url, autocommit=True)
        self.now = 1_000_000_000
        self.advance(0)

    def __enter__(self) -> Session:
        return self

    def __exit__(self, *_: object) -> None:
        self.connection.close()

    def run(self, sql: str) -> list[Any]:
        cursor = self.connection.execute(sql.encode())
        return cursor.fetchall() if cursor.description else []

    def advance(self, seconds: int) -> None:
        self.now += seconds
        self.run(f"SET test.now = {self.now}")

    def store(self, kind: dict[str, str], count: int, **columns: str) -> None:
        self.run(STORE.format(count=count, **kind | columns))

    def empty(self) -> None:
        self.run("TRUNCATE alkstore._job, alkstore._dead_job RESTART IDENTITY")

    def pages(self, sql: str) -> int:
        """Return the number of pages that a statement accesses, including nested statements."""
        ((((plan,),),),) = [[self.run("EXPLAIN (ANALYZE, BUFFERS, FORMAT JSON) " + sql)]]
        return int(plan[0]["Plan"]["Shared Hit Blocks"] + plan[0]["Plan"]["Shared Read Blocks"])

    def costs(self, sql: str, times: int) -> list[int]:
        return [self.pages(sql) for _ in range(times)]

    def cost(self, sql: str) -> float:
        """Return the median cost, which excludes the planning done by the first executions."""
        return median(self.costs(sql, 11))


@contextmanager
def fresh_session(databases: Databases) -> Iterator[Session]:
    """Yield a session on a new database."""
    name = databases.create(databases.template)
    with psycopg.connect(databases.url(name)) as connection:
        connection.execute(PREPARE)
    with Session(databases.url(name)) as session:
        yield session
    databases.drop(name)


# Inserts jobs with a serial_key directly into the tables; n starts at 1.
STORE_KEYED = """
    WITH added AS (
        INSERT INTO alkstore._job (
            queue, payload, priority, max_attempts, visibility_timeout_s, backoff_base_s,
            created_at, run_at, ready, due_at, serial_key)
        SELECT 'q', '1', 0, 3, 300, 5, now, now, {ready}, '-infinity', {key}
        FROM (SELECT alkstore._now() AS now) clock, generate_series(1, {count}) n
        RETURNING id, serial_key)
    INSERT INTO alkstore._keyed_job (job_id, queue, serial_key, turn)
    SELECT id, 'q', serial_key, {turn} FROM added"""
