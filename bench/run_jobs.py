"""Rate of the procedure run_jobs, as a ratio to a bare loop over pgmq.

    python -m bench run-jobs    # about a minute

On a server with fsync, each handler inserts one row. Like run_jobs, the loop commits a read before
the handler runs, and then commits the handler's row with the deletion. It handles no errors.
"""

import time
from functools import partial

import psycopg

from bench.harness import options, report
from bench.harness.databases import SETTINGS, Postgres
from bench.harness.rounds import Figures, interleave, ratio
from bench.instructions import JOB, install
from tests.harness.server import Server

SETUP = """
    CREATE TABLE effects (payload json);
    CREATE FUNCTION handle(payload json, queue text) RETURNS void LANGUAGE plpgsql
    AS 'BEGIN INSERT INTO effects VALUES (payload); END';
    SELECT {enqueue} FROM generate_series(1, {jobs})"""
LOOP = """
    DO $$
    DECLARE
      job record;
    BEGIN
      LOOP
        SELECT * INTO job FROM pgmq.read('q', 300, 1);
        EXIT WHEN NOT FOUND;
        COMMIT;
        PERFORM handle(job.message::json, 'q'), pgmq.delete('q', job.msg_id);
        COMMIT;
      END LOOP;
    END $$"""
RUN_JOBS = "CALL alkstore.run_jobs('q', 'handle', for_s => 3600, until_idle => true)"
# The template database, the call that enqueues a job, and the statement that runs all jobs.
CASES = {
    "`run_jobs`": ("alkstore", f"alkstore.enqueue('q', '{JOB}')", RUN_JOBS),
    "pgmq loop": ("pgmq", f"pgmq.send('q', '{JOB}')", LOOP),
}


def rate(database: Postgres, jobs: int, case: str) -> float:
    template, enqueue, run = CASES[case]
    database.create("current", template)
    with psycopg.connect(database.url("current"), autocommit=True) as connection:
        connection.execute(SETUP.format(enqueue=enqueue, jobs=jobs).encode())
        database.vacuum("current")
        started = time.perf_counter()
        connection.execute(run.encode())
        seconds = time.perf_counter() - started
        [(done,)] = connection.execute("SELECT count(*) FROM effects")
    return int(done) / seconds


def main() -> None:
    parser = options.parser(__doc__, rounds=5)
    parser.add_argument("--jobs", type=options.positive(int), default=3000)
    args = parser.parse_args()
    with Server(durable=True, settings=SETTINGS) as server:
        install(server)
        database = Postgres(server)
        rates = interleave(CASES, partial(rate, database, args.jobs), args.rounds)
    rows = [[case, Figures(own), ratio(own, rates["pgmq loop"])] for case, own in rates.items()]
    print(report.table([database.title, "jobs/s", "ratio"], rows))
    print(f"\nMedians and ranges of {args.rounds} rounds; {report.conditions()}.")
