"""What a new connection costs on both engines, and what single calls cost on SQLite.

python -m bench connections    # a few seconds
"""

import sqlite3
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing
from functools import partial
from pathlib import Path
from statistics import median

import psycopg

import alkstore
from bench.harness import options, report
from bench.harness.databases import temporary_databases

Rows = Iterator[tuple[str, float]]

CONNECTIONS = 50
QUEUES = 1000
ENQUEUE = "INSERT INTO alkstore_enqueue (queue, payload) VALUES (?, '1')"
CLAIM = "INSERT INTO alkstore_claim (queue, worker_id) VALUES (?, 'w')"
AFTER_A_CLAIM = {
    "ack": "(queue, job_id, attempt) VALUES ('q', ?, 1)",
    "retry": "(queue, job_id, attempt, error, delay_s) VALUES ('q', ?, 1, 'error', 60)",
    "fail": "(queue, job_id, attempt, error) VALUES ('q', ?, 1, 'error')",
    "heartbeat": "(queue, job_id, attempt, extend_s) VALUES ('q', ?, 1, 600)",
    "cancel": "(queue, job_id) VALUES ('q', ?)",
    "release": "(queue, job_id, attempt) VALUES ('q', ?, 1)",
}


def elapsed_ms(call: Callable[[], object]) -> float:
    started = time.perf_counter()
    call()
    return 1000 * (time.perf_counter() - started)


def private_mb(process: int | str) -> float:
    _, _, rest = Path(f"/proc/{process}/status").read_text().partition("RssAnon:")
    return int(rest.split()[0]) * 1024 / 1e6


def postgres(url: str) -> Rows:
    samples = []
    for _ in range(CONNECTIONS):
        with psycopg.connect(url) as connection:
            # An application's own queries have already loaded the planner's catalogs.
            connection.execute("SELECT count(*) FROM pg_tables")
            before = private_mb(connection.info.backend_pid)
            calls = "SELECT alkstore.enqueue('q', '1')", "SELECT alkstore.claim('q', 'w')"
            times = [elapsed_ms(partial(connection.execute, call)) for call in calls]
            samples.append([*times, private_mb(connection.info.backend_pid) - before])
    titles = "First enqueue, ms", "First claim, ms", "Memory that both add, MB"
    yield from zip(titles, map(median, zip(*samples, strict=True)), strict=True)


def sqlite_connections(file: str) -> Rows:
    with ExitStack() as stack:
        before = private_mb("self")
        opened = [stack.enter_context(closing(sqlite3.connect(file))) for _ in range(CONNECTIONS)]
        query = "SELECT 1 FROM sqlite_schema LIMIT 0"
        yield "First query, ms", median(elapsed_ms(partial(each.execute, query)) for each in opened)
        yield "Memory of a connection, MB", (private_mb("self") - before) / CONNECTIONS
        ratios = []
        for connection in opened:
            enqueue = partial(connection.execute, ENQUEUE, ["q"])
            first, *later = (elapsed_ms(enqueue) for _ in range(20))
            ratios.append(first / median(later))
            connection.rollback()
        yield "First enqueue, as a ratio to a prepared one", median(ratios)


def sqlite_calls(file: str) -> Rows:
    with closing(sqlite3.connect(file, isolation_level=None)) as connection:
        connection.execute("PRAGMA journal_mode = WAL")

        def pages_written(statement: str, value: object) -> int:
            connection.execute("PRAGMA wal_checkpoint(TRUNCATE)")
            connection.execute(statement, [value])
            return connection.execute("PRAGMA wal_checkpoint").fetchone()[1]

        for job_id, (name, arguments) in enumerate(AFTER_A_CLAIM.items(), start=1):
            enqueued, claimed = pages_written(ENQUEUE, "q"), pages_written(CLAIM, "q")
            statement = f"INSERT INTO alkstore_{name} {arguments}"
            yield f"Pages that {name} writes", pages_written(statement, job_id)
        yield "Pages that enqueue writes", enqueued
        yield "Pages that claim writes", claimed
        connection.execute("BEGIN")
        connection.executemany(ENQUEUE, ([f"q{number}"] for number in range(QUEUES)))
        next_due = partial(connection.execute, "SELECT min(next_due) FROM alkstore_next_due")
        ms = median(elapsed_ms(next_due) for _ in range(20))
        yield "next_due for each queue, µs", 1000 * ms / QUEUES


def main() -> None:
    args = options.parser(__doc__, engine=True).parse_args()
    measures = {"PostgreSQL": [postgres], "SQLite": [sqlite_connections, sqlite_calls]}
    with temporary_databases(args.engine) as databases:
        for database in databases:
            database.create("connections")
            alkstore.install(url := database.url("connections"))
            rows = [
                (title, report.short(value))
                for measure in measures[database.engine]
                for title, value in measure(url)
            ]
            print(report.table([database.engine, ""], rows), end="\n\n")
