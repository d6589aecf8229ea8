"""A SQLite database that measures the work of its calls."""

from collections.abc import Iterator
from typing import Any

from tests.python.helpers.sqlite_costs import STATISTICS, StepCounter

# Inserts jobs directly into the table; `n` starts at 1. Each kind overrides some values of READY.
STORE = """
    INSERT INTO __alkstore_job_2(
        queue, payload, priority, attempts, max_attempts, visibility_timeout_s, backoff_base_s,
        created_at, run_at, expires_at, worker_id, claimed_at, claim_expires_at, ready, due_at)
    WITH RECURSIVE number(n) AS (VALUES (1) UNION ALL SELECT n + 1 FROM number WHERE n < {count})
    SELECT
        {queue}, '1', {priority}, 0, 3, 300, 5, 1000000000, {run_at}, {expires_at},
        {worker_id}, {claimed_at}, {claim_expires_at}, {ready}, {due_at}
    FROM number"""
READY = {
    "queue": "'q'",
    "priority": "0",
    "run_at": "1000000000",
    "expires_at": "NULL",
    "worker_id": "NULL",
    "claimed_at": "NULL",
    "claim_expires_at": "NULL",
    "ready": "1",
    "due_at": "1000000000",
}
DELAYED = READY | {"run_at": "1000000000 + n", "ready": "0", "due_at": "1000000000 + n"}
CLAIMED = READY | {
    "worker_id": "'w'",
    "claimed_at": "1000000000",
    "claim_expires_at": "1000000000 + n % 300",
    "ready": "0",
    "due_at": "1000000001 + n % 300",
}


class Database(StepCounter):
    def store(self, kind: dict[str, str], count: int, **columns: str) -> None:
        self.connection.execute(STORE.format(count=count, **kind | columns))

    def life(self) -> dict[str, int]:
        """The steps of each call, on the first jobs of queue q."""
        return self.costs(LIFE)


def by_id(call: str, job_id: int, columns: str = "", values: str = "") -> str:
    return (
        f"INSERT INTO alkstore_{call}(queue, job_id, attempt{columns})"
        f" VALUES ('q', {job_id}, 1{values}) RETURNING job_id"
    )


CLAIM = """
    INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', {n})
    RETURNING (SELECT group_concat(job_id) FROM alkstore_claimed)"""
NEXT_DUE = "SELECT next_due FROM alkstore_next_due WHERE queue = 'q'"
SWEEP = "INSERT INTO alkstore_sweep_expired(queue) VALUES ('q') RETURNING queue"

LIFE: dict[str, tuple[str, list[Any]]] = {
    "claim": (CLAIM.format(n=1), [("1",)]),
    "claim of nine": (CLAIM.format(n=9), [("2,3,4,5,6,7,8,9,10",)]),
    "heartbeat": (by_id("heartbeat", 1), [(1,)]),
    "ack": (by_id("ack", 1), [(1,)]),
    "ack_batch": (by_id("ack_batch", 2), [(2,)]),
    "retry": (by_id("retry", 3, ", error, delay_s", ", 'e', 60"), [(3,)]),
    "release": (by_id("release", 4), [(4,)]),
    "fail": (by_id("fail", 5), [(5,)]),
    "refused ack": (by_id("ack", 5), []),
    "cancel": (
        "INSERT INTO alkstore_cancel(queue, job_id) VALUES ('q', 6) RETURNING job_id",
        [(6,)],
    ),
    "get_job": (
        "SELECT state, worker_id FROM alkstore_jobs WHERE queue = 'q' AND job_id = 7",
        [("processing", "w")],
    ),
    "next_due": (NEXT_DUE, [(1000000000,)]),
    "sweep": (SWEEP, [("q",)]),
    "enqueue": (
        "INSERT INTO alkstore_enqueue(queue, payload) VALUES ('other', '1') RETURNING queue",
        [("other",)],
    ),
}


def with_any_statistics(database: Database) -> Iterator[str]:
    yield "none"
    database.connection.execute("ANALYZE")
    yield "accurate"
    for name, statistics in STATISTICS.items():
        database.mislead(statistics)
        yield name
