"""[clock] A call that has waited for SQLite's write lock reads the clock after the wait."""

import sqlite3
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest

import alkstore
from tests.python.helpers.waiting import until

pytestmark = pytest.mark.slow

CALLS = [
    """INSERT INTO alkstore_acquire_lock(name, owner, ttl_s) VALUES ('l', 'w', 1)
    RETURNING (SELECT expires_at FROM __alkstore_lock)""",
    """INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w')
    RETURNING (SELECT claim_expires_at FROM alkstore_claimed)""",
]


def test_deadlines_count_from_the_end_of_the_wait(sqlite_path) -> None:
    def deadline(sql):
        with closing(sqlite3.connect(sqlite_path, timeout=60, isolation_level=None)) as connection:
            return connection.execute(sql).fetchall()[0][0]

    with alkstore.open(sqlite_path) as store, ThreadPoolExecutor() as pool:
        store.queue("q", visibility_timeout_s=1).enqueue(1)
        with store.transaction():
            deadlines = [pool.submit(deadline, sql) for sql in CALLS]
            released_at = int(time.time()) + 2
            until(lambda: time.time() >= released_at)
        assert min(each.result() for each in deadlines) >= released_at + 1
