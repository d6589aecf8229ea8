"""What do streams cost on PostgreSQL? Calls a second, as ratios to others of the same run.

    python bench/streams.py [--rounds 5] [--seconds 5] [--clients 8] [--events 1000000]

On a PostgreSQL of its own, with fsync, clients of pgbench publish events one by one: beside as many
that insert rows into a bare table, and jobs into a queue. Then they read 100 events, anywhere in
a long stream, beside a SELECT of 100 rows from the bare table; and the last 100 of the long stream,
beside those of one with a thousand events. Each case runs once a round, in turn.
"""

from __future__ import annotations

import argparse
import os
import re
import subprocess
from statistics import median

import alkstore
from tests.harness.server import Server

PAYLOAD = '{"n": 1, "to": "somebody@example.org"}'
FILL = [
    """CREATE TABLE bare (
      id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, stream text NOT NULL,
      payload json NOT NULL, published_at timestamptz NOT NULL DEFAULT now())""",
    "INSERT INTO bare (stream, payload) SELECT 's', payload FROM payloads",
    """SELECT count(alkstore.publish_batch('long', batch)) FROM (
      SELECT json_agg(payload) AS batch FROM payloads GROUP BY n / 10000) batches""",
    """SELECT alkstore.publish_batch('short', json_agg(payload)) FROM payloads WHERE n <= 1000""",
    "VACUUM ANALYZE",
]
PAYLOADS = "CREATE VIEW payloads AS SELECT n, '{}'::json AS payload FROM generate_series(1, {}) n"

ANYWHERE = "\\set after random({first}, {last} - 100)\n"
SCRIPTS = {
    "publish": f"SELECT alkstore.publish('s', '{PAYLOAD}');",
    "bare INSERT": f"INSERT INTO bare (stream, payload) VALUES ('s', '{PAYLOAD}');",
    "enqueue": f"SELECT alkstore.enqueue('q', '{PAYLOAD}');",
    "read 100": ANYWHERE + "SELECT * FROM alkstore.read_stream('long', after => :after);",
    "bare SELECT": "\\set after random(1, {events} - 100)\n"
    "SELECT * FROM bare WHERE id > :after ORDER BY id LIMIT 100;",
    "end of long": "SELECT * FROM alkstore.read_stream('long', after => {last} - 100);",
    "end of short": "SELECT * FROM alkstore.read_stream('short', after => {short_last} - 100);",
}
RATIOS = [
    ("publish", "bare INSERT"),
    ("publish", "enqueue"),
    ("read 100", "bare SELECT"),
    ("end of long", "end of short"),
]


def rate(server: Server, script: str, options: argparse.Namespace) -> float:
    """Calls a second."""
    file = server.folder / "script.sql"
    file.write_text(script)
    pgbench = ["pgbench", "--no-vacuum", "--protocol=prepared", f"--file={file}", "--jobs=2"]
    pgbench += [f"--client={options.clients}", f"--time={options.seconds}"]
    env = os.environ | server.environment
    output = subprocess.run(pgbench, env=env, check=True, capture_output=True, text=True).stdout
    if not (found := re.search(r"^tps = ([\d.]+)", output, re.MULTILINE)):
        raise RuntimeError(f"pgbench: {output}")
    return float(found[1])


def main() -> None:
    parser = argparse.ArgumentParser(description=(__doc__ or "").splitlines()[0])
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=int, default=5)
    parser.add_argument("--clients", type=int, default=8)
    parser.add_argument("--events", type=int, default=1_000_000)
    options = parser.parse_args()

    rates: dict[str, list[float]] = {name: [] for name in SCRIPTS}
    with Server(durable=True) as server:
        alkstore.install(server.url)
        for statement in (PAYLOADS.format(PAYLOAD, options.events), *FILL):
            server.psql(statement)
        first = server.psql("SELECT first_offset FROM alkstore.streams WHERE stream = 'long'")
        last, short_last = (
            server.psql(f"SELECT alkstore.last_offset('{stream}')") for stream in ("long", "short")
        )
        places = {"first": first, "last": last, "short_last": short_last, "events": options.events}
        for _ in range(options.rounds):
            for name, script in SCRIPTS.items():
                for place, value in places.items():
                    script = script.replace(f"{{{place}}}", str(value))
                rates[name].append(rate(server, script, options))
        print(
            f"PostgreSQL {server.major}, {options.clients} clients, {options.events} events, ",
            end="",
        )
        print(f"medians of {options.rounds} rounds")
    for name, values in rates.items():
        print(f"{name:14}{median(values):10.0f} calls/s")
    print(f"{'':30}{'ratio':>6}{'from':>6}{'to':>6}")
    for one, other in RATIOS:
        ratios = [a / b for a, b in zip(rates[one], rates[other], strict=True)]
        print(f"{one + ' / ' + other:30}", end="")
        print(f"{median(ratios):6.2f}{min(ratios):6.2f}{max(ratios):6.2f}")
