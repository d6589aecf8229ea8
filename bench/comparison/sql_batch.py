"""The calls of `instructions.py` by the clock, ours and pgmq's in turns.

    python bench/beside_pgmq.py       # PG=18 for another version

One client, libpq with nothing around it, waits for each call. No commit waits for the disk, which
would take longer than any of them, and as long for both.
"""

from __future__ import annotations

import time
from functools import partial

import psycopg
from bench.turns import in_turns

from bench.instructions import CALLS, WARM, install, preparation, with_sums
from tests.harness.server import Server

TABLES = {"alkstore": "alkstore._job", "pgmq": "pgmq.q_q"}


def one_round(server: Server, database: str) -> dict[str, float]:
    took = {}
    with psycopg.connect(server.database_url(database), autocommit=True) as connection:
        connection.execute(f"TRUNCATE {TABLES[database]} RESTART IDENTITY")
        for name, (values, *_) in CALLS.items():
            for statement in preparation(name, database):
                connection.execute(statement)
            times = [time.perf_counter()]
            for value in values:
                answer = connection.pgconn.exec_prepared(b"call", [str(value).encode()])
                times.append(time.perf_counter())
                if answer.error_message:
                    raise SystemExit(answer.get_error_message())
            connection.execute("DEALLOCATE call")
            took[name] = (times[-1] - times[WARM]) / (len(values) - WARM)
    return with_sums(took)


def main() -> None:
    with Server(settings={"autovacuum": "off"}) as server:
        install(server)
        ours, theirs = (partial(one_round, server, database) for database in TABLES)
        in_turns(f"A call on PostgreSQL {server.major}, beside pgmq", ours, theirs, rounds=61)


if __name__ == "__main__":
    main()
