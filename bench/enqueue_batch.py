"""Time for `enqueue_batch` of 100 jobs in SQL, compared with pgmq's `send_batch`.

    python -m bench enqueue-batch    # a few seconds; `make compare` includes it

One libpq client waits for each prepared call. Commits do not wait for the disk, which would add
the same time to both.
"""

import time
from statistics import median

import psycopg

from bench.harness import options, report
from bench.harness.rounds import interleave, ratio
from bench.instructions import WARM_UP, install, preparation
from tests.harness.server import Server

TABLES = {"alkstore": "alkstore._job", "pgmq": "pgmq.q_q"}
ROUNDS, CALLS = 41, 30


def jobs_per_s(server: Server, database: str) -> float:
    with psycopg.connect(server.database_url(database), autocommit=True) as connection:
        connection.execute(f"TRUNCATE {TABLES[database]} RESTART IDENTITY")
        for statement in preparation("enqueue_batch of 100", database):
            connection.execute(statement)
        times = [time.perf_counter()]
        for _ in range(WARM_UP + CALLS):
            result = connection.pgconn.exec_prepared(b"call", [b""])
            times.append(time.perf_counter())
            if result.error_message:
                raise RuntimeError(result.get_error_message())
    return 100 * CALLS / (times[-1] - times[WARM_UP])


def measure(rounds: int | None = None) -> str:
    """Return the result as Markdown."""
    rounds = rounds or ROUNDS
    with Server(settings={"autovacuum": "off"}) as server:
        install(server)
        rates = interleave(TABLES, lambda database: jobs_per_s(server, database), rounds)
    ours, theirs = rates.values()
    header = [f"Medians of {rounds} rounds", "alkstore, jobs/s", "pgmq, jobs/s", "ratio to pgmq"]
    medians = [report.short(median(values)) for values in (ours, theirs)]
    return report.table(header, [["`enqueue_batch` of 100", *medians, ratio(ours, theirs)]])


def main() -> None:
    print(measure(options.parser(__doc__, rounds=ROUNDS).parse_args().rounds))
