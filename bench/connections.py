"""What a new connection costs on both engines.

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
ENQUEUE = "INSERT INTO alkstore_enqueue (queue, payload) VALUES (?, '1')"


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


def sqlite(file: str) -> Rows:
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


def main() -> None:
    args = options.parser(__doc__, engine=True).parse_args()
    measures = {"PostgreSQL": postgres, "SQLite": sqlite}
    with temporary_databases(args.engine) as databases:
        for database in databases:
            database.create("connections")
            alkstore.install(url := database.url("connections"))
            rows = [(title, report.short(value)) for title, value in measures[database.engine](url)]
            print(report.table([database.engine, ""], rows), end="\n\n")
