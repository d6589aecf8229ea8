"""What history and tenant limits add to a claim and an ack, in CPU instructions.

    python -m bench overhead                     # needs valgrind; about two minutes
    python -m bench overhead --against 0.10.0    # ratios to a release

The baseline is a database in which no queue has settings. Each call is a prepared statement in its
own transaction. A run without options rewrites the table in bench/README.md.
"""

import sqlite3
from collections.abc import Iterator, Sequence
from contextlib import closing
from tempfile import TemporaryDirectory

from alkstore._engines.installers import installer
from bench.harness import callgrind, options, report
from tests.harness import releases
from tests.harness.server import Server

WARM_UP, SINGLES, BATCHES = 6, 36, 10  # the warm-up lasts until PostgreSQL uses cached plans
JOBS = SINGLES + 100 * BATCHES
PAYLOAD = '{"n": 1, "to": "somebody@example.org"}'

Cases = dict[str, tuple[str, str] | None]  # the call that sets up each case, and its arguments
CASES: Cases = {
    "No queue has settings": None,
    "Another queue has tenant limits": ("set_limit", "'other/tenant=', 3, 10, 1"),
    "Another queue has history": ("set_history", "'other', 60"),
    "This queue has history": ("set_history", "'q', 60"),
}
# The values of each call's parameter, and the call on PostgreSQL and on SQLite.
CALLS: list[tuple[Sequence[int], str, str]] = [
    (
        [1] * SINGLES,
        "job_id, attempt, payload FROM alkstore.claim('q', 'w', $1)",
        """claim(queue, worker_id, n) VALUES ('q', 'w', ?)
            RETURNING (SELECT jobs FROM alkstore_claimed_json)""",
    ),
    (
        range(1, SINGLES + 1),
        "alkstore.ack('q', $1, 1)",
        "ack(queue, job_id, attempt) VALUES ('q', ?, 1) RETURNING job_id",
    ),
    (
        [100] * BATCHES,
        "job_id, attempt, payload FROM alkstore.claim_with_capacity('q', 'w', $1, 10)",
        """claim_with_capacity(queue, worker_id, n, capacity) VALUES ('q', 'w', ?, 10)
            RETURNING (SELECT jobs FROM alkstore_claimed_json)""",
    ),
    (
        range(SINGLES + 1, JOBS, 100),
        "count(*) FROM alkstore.settle_batch("
        "'q', ARRAY(SELECT generate_series($1, $1 + 99)), array_fill(1, '{100}'))",
        f"""settle_batch(queue, job_id, attempt)
            SELECT 'q', ? + value, 1 FROM json_each('{list(range(100))}') RETURNING job_id""",
    ),
]


def install_sql(case: str, engine: str) -> str:
    return installer(engine) if case in CASES else releases.installer(case, engine)


def postgres(cases: Cases) -> Iterator[list[float]]:
    script = []
    for values, sql, _ in CALLS:
        run = [f"EXECUTE call ({value})" for value in values]
        script += [f"PREPARE call (int) AS SELECT {sql}", *run[:WARM_UP], callgrind.MARK]
        script += [*run[WARM_UP:], callgrind.MARK, "DEALLOCATE call"]
    with Server(own_files=True, settings={"autovacuum": "off"}) as server:
        for number, (case, call) in enumerate(cases.items()):
            setup = f"SELECT alkstore.enqueue('q', '{PAYLOAD}') FROM generate_series(1, {JOBS});"
            setup += "SELECT alkstore.{}({})".format(*call) if call else ""
            server.psql(f"CREATE DATABASE case{number}")
            server.psql(install_sql(case, "postgres"), database=f"case{number}")
            server.psql(setup, database=f"case{number}")
        server.stop()
        for number in range(len(cases)):
            yield callgrind.postgres(server, f"case{number}", script)


def sqlite(cases: Cases) -> Iterator[list[float]]:
    script: list[Sequence[object]] = []
    for values, _, sql in CALLS:
        run = [(f"INSERT INTO alkstore_{sql}", value) for value in values]
        script += [*run[:WARM_UP], [callgrind.MARK], *run[WARM_UP:], [callgrind.MARK]]
    for case, call in cases.items():
        with TemporaryDirectory() as folder:
            with closing(sqlite3.connect(file := f"{folder}/jobs.db")) as connection:
                connection.executescript(
                    f"PRAGMA journal_mode = WAL; {install_sql(case, 'sqlite')}"
                )
                enqueue = "INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', ?)"
                connection.executemany(enqueue, [[PAYLOAD]] * JOBS)
                if call:
                    connection.execute("INSERT INTO alkstore_{} VALUES ({})".format(*call))
                connection.commit()
            yield callgrind.sqlite(file, script)


def sums(counts: list[float]) -> list[float]:
    claim, ack, claim_100, settle_100 = counts
    return [ack, claim + ack, claim_100 + settle_100]


def main() -> None:
    parser = options.parser(__doc__, engine=True)
    parser.add_argument("--against", choices=releases.all_releases(), help="compare with a release")
    args = parser.parse_args()
    cases: Cases = {args.against: None, **CASES} if args.against else CASES
    rows = []
    for title, measure in (("PostgreSQL", postgres), ("SQLite", sqlite)):
        if args.engine in (None, measure.__name__):
            baseline, *others = map(sums, measure(cases))
            for case, own in zip(list(cases)[1:], others, strict=True):
                ratios = (f"{a / b:.3f}" for a, b in zip(own, baseline, strict=True))
                rows.append([f"{title}: {case.lower()}", *ratios])
    title = f"Ratio to {args.against or 'no settings'}"
    header = [title, "`ack`", "`claim` and `ack`", "100 claimed and settled"]
    print(text := f"{report.table(header, rows)}\n\nCounted with {report.RELEASE}.")
    report.publish("overhead", text, to_page=not (args.engine or args.against))
