"""Server-side cost of each PostgreSQL call in CPU instructions, compared with pgmq's.

    python -m bench instructions 15 18    # or: make instructions

Each call is a prepared statement in its own transaction, in a backend that runs under callgrind,
so the machine's load does not affect the result. The servers are pinned builds from PyPI.
"""

import subprocess
import sys
import zipfile
from collections.abc import Sequence
from datetime import date

from alkstore._engines.installers import installer
from bench.harness import callgrind, options, report
from tests.harness.server import CACHE, Server

PGMQ = "1.1.4"  # the version of the Python package that contains pgmq's SQL
WARM_UP = 6  # calls until PostgreSQL uses cached plans

JOB = '{"n": 1, "to": "somebody@example.org"}'
ARRAY = "[" + ", ".join([JOB] * 100) + "]"
SQL_ARRAY = "{" + ", ".join(['"' + JOB.replace('"', '\\"') + '"'] * 100) + "}"
IDS = "ARRAY(SELECT generate_series($1::int, $1::int + 99))"
EVERY_OTHER_ID = "ARRAY(SELECT generate_series($1::int, $1::int + 199, 2))"

# The values of $1, alkstore's call and pgmq's call. Claims return IDs from 1 upward.
CALLS: dict[str, tuple[Sequence[object], str, str]] = {
    "enqueue": ([JOB] * 36, "alkstore.enqueue('q', $1)", "pgmq.send('q', $1::jsonb)"),
    "enqueue_batch of 100": (
        [""] * 16,
        f"count(*) FROM alkstore.enqueue_batch('q', $1 || '{ARRAY}')",
        f"count(*) FROM pgmq.send_batch('q', ($1 || '{SQL_ARRAY}')::jsonb[])",
    ),
    "claim": (
        [""] * 108,
        "job_id, attempt, payload FROM alkstore.claim('q', 'w')",
        "msg_id, message FROM pgmq.read('q', 300, 1)",
    ),
    "claim of 100": (
        [""] * 14,
        "job_id, attempt, payload FROM alkstore.claim('q', 'w', 100)",
        "msg_id, message FROM pgmq.read('q', 300, 100)",
    ),
    "ack_batch of 100": (
        range(109, 1509, 100),
        f"alkstore.ack_batch('q', {IDS}, array_fill(1, '{{100}}'))",
        f"count(*) FROM pgmq.delete('q', {IDS})",
    ),
    "claim of nothing": (
        [""] * 36,
        "job_id FROM alkstore.claim('none', 'w')",
        "msg_id FROM pgmq.read('none', 300, 1)",
    ),
    "heartbeat": (
        range(1, 37),
        "alkstore.heartbeat('q', $1::int, 1)",
        "pgmq.set_vt('q', $1::int, 300)",
    ),
    "ack": (range(1, 37), "alkstore.ack('q', $1::int, 1)", "pgmq.delete('q', $1::int)"),
    "retry": (range(37, 73), "alkstore.retry('q', $1::int, 1)", "pgmq.set_vt('q', $1::int, 5)"),
    "release": (
        range(73, 109),
        "alkstore.release('q', $1::int, 1)",
        "pgmq.set_vt('q', $1::int, 0)",
    ),
    "ack_batch of 100 with gaps": (
        range(1700, 4500, 200),
        f"alkstore.ack_batch('q', {EVERY_OTHER_ID}, array_fill(1, '{{100}}'))",
        f"count(*) FROM pgmq.delete('q', {EVERY_OTHER_ID})",
    ),
}
# Setup calls, which are not counted. These claim 3,000 more jobs, with IDs up to more than 4,500.
BEFORE = {"ack_batch of 100 with gaps": ["enqueue_batch of 100"] * 30 + ["claim of 100"] * 30}


def statement(name: str, database: str) -> str:
    _, ours, pgmq = CALLS[name]
    return f"SELECT {pgmq if database == 'pgmq' else ours}"


def preparation(name: str, database: str) -> list[str]:
    """Return the statements that set up a call and prepare it under the name `call`."""
    before = [statement(call, database).replace("$1", "''") for call in BEFORE.get(name, [])]
    return [*before, f"PREPARE call (text) AS {statement(name, database)}"]


def with_sums(each: dict[str, float]) -> dict[str, float]:
    """Add the cost of a claim and an ack together."""
    return each | {
        "one claimed and acked": each["claim"] + each["ack"],
        "100 claimed and acked": each["claim of 100"] + each["ack_batch of 100"],
    }


def costs(server: Server, database: str) -> dict[str, float]:
    """Count each call, and the first call of a session. The server must be stopped."""
    mark = callgrind.MARK
    script: list[str] = []
    times = {"enqueue, first of a session": 1}
    for name, (values, *_) in CALLS.items():
        if name == "enqueue":
            script += [mark, statement(name, database).replace("$1", f"'{JOB}'"), mark]
        run = [f"EXECUTE call ('{value}')" for value in values]
        script += [*preparation(name, database), *run[:WARM_UP], mark, *run[WARM_UP:], mark]
        script += ["DEALLOCATE call"]
        times[name] = len(values) - WARM_UP
    counts = zip(times.items(), callgrind.postgres(server, database, script), strict=True)
    return with_sums({name: count / calls for (name, calls), count in counts})


def install(server: Server) -> None:
    """Install alkstore and pgmq, each into a database with its name."""
    pip = [sys.executable, "-m", "pip", "download", "--quiet", "--no-deps", f"--dest={CACHE}"]
    subprocess.run([*pip, f"pgmq=={PGMQ}"], check=True)
    with zipfile.ZipFile(next(CACHE.glob(f"pgmq-{PGMQ}-*.whl"))) as wheel:
        pgmq = wheel.read("pgmq/sql/pgmq.sql").decode()
    pgmq += "; SELECT pgmq.create('q'), pgmq.create('none')"
    # A database's very first enqueue also records its origin, which later sessions only check.
    alkstore = installer("postgres") + "; SELECT alkstore._skip_lost_numbers()"
    for database, sql in {"alkstore": alkstore, "pgmq": pgmq}.items():
        server.psql(f"CREATE DATABASE {database}")
        server.psql(sql, database=database)


def main() -> None:
    parser = options.parser(__doc__)
    parser.add_argument("majors", nargs="*", type=int, default=[15, 18], help="server versions")
    majors = parser.parse_args().majors
    columns = []
    for major in majors:
        with Server(major, own_files=True, settings={"autovacuum": "off"}) as server:
            install(server)
            server.stop()
            columns.append((costs(server, "alkstore"), costs(server, "pgmq")))
    print("Server-side cost of each call in thousands of CPU instructions, compared with pgmq.")
    print(
        f"Counted by `make instructions` on {date.today():%-d %B %Y}, with {report.RELEASE}",
        end=" ",
    )
    print(f"and the SQL in version {PGMQ} of pgmq's Python package.\n")
    header = [title for major in majors for title in (f"PostgreSQL {major}", "pgmq", "ratio")]
    rows = [[name] for name in columns[0][0]]
    for ours, theirs in columns:
        for row in rows:
            own, pgmq = ours[row[0]], theirs[row[0]]
            row += [f"{own:,.0f}", f"{pgmq:,.0f}", f"{own / pgmq:.2f}"]
    print(report.table(["", *header], rows))
