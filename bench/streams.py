"""Throughput of stream calls on PostgreSQL, as ratios to plain SQL and to enqueue.

    python -m bench streams

On a server with fsync, pgbench clients publish single events, insert rows into a bare table, or
enqueue jobs. They also read 100 events at a random offset of a long stream, 100 rows of the bare
table, and the last 100 events of the long stream and of a stream with 1,000 events.
"""

import alkstore
from bench.harness import options, pgbench, report
from bench.harness.rounds import Figures, interleave, ratio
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


def main() -> None:
    parser = options.parser(__doc__, rounds=5)
    parser.add_argument("--seconds", type=options.positive(int), default=5)
    parser.add_argument("--clients", type=options.positive(int), default=8)
    parser.add_argument("--events", type=options.positive(int), default=1_000_000)
    args = parser.parse_args()

    def calls_per_s(name: str) -> float:
        script = SCRIPTS[name]
        for placeholder, value in offsets.items():
            script = script.replace(f"{{{placeholder}}}", str(value))
        size = f"--client={args.clients}", f"--time={args.seconds}"
        return pgbench.transactions_per_s(server, script, *size)

    with Server(durable=True) as server:
        alkstore.install(server.url)
        for statement in (PAYLOADS.format(PAYLOAD, args.events), *FILL):
            server.psql(statement)
        offsets = {
            "first": server.psql("SELECT first_offset FROM alkstore.streams WHERE stream = 'long'"),
            "last": server.psql("SELECT alkstore.last_offset('long')"),
            "short_last": server.psql("SELECT alkstore.last_offset('short')"),
            "events": args.events,
        }
        rates = interleave(SCRIPTS, calls_per_s, args.rounds)
    print(f"PostgreSQL {server.major}, {args.clients} clients, {args.events} events, ", end="")
    print(f"medians of {args.rounds} rounds\n")
    print(report.table(["", "calls/s"], [[name, Figures(rates[name])] for name in SCRIPTS]))
    rows = [[f"{one} / {other}", ratio(rates[one], rates[other])] for one, other in RATIOS]
    print("\n" + report.table(["", "ratio"], rows))
