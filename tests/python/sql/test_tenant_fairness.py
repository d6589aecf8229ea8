"""[claim-next-bounds] No tenant starves, wherever its name lies among those that cannot deliver."""

import json
import random
from collections import Counter
from contextlib import closing

import pytest

from tests.python.helpers.postgres_costs import fresh_session
from tests.python.helpers.sqlite_costs import StepCounter

pytestmark = pytest.mark.slow

SECONDS = 8
IN_CI = (*range(8), 24, 78)  # in the last two layouts, a search finds more than it can remember


class Postgres:
    def __init__(self, session):
        self.run, self.advance = session.run, session.advance

    def call(self, name, queues, **arguments):
        listed = "".join(f", {key} => {value}" for key, value in arguments.items())
        source = f"json_array_elements_text('{json.dumps(queues)}')"
        self.run(f"SELECT alkstore.{name}(value{listed}) FROM {source}")

    def claim_next(self, n, capacity):
        call = f"alkstore.claim_next('q', 'w', {n}, {capacity})"
        rows = self.run(f"SELECT queue, stopped_by FROM {call}")
        return [queue for queue, reason in rows if not reason], rows[-1][1] if rows else None


class Sqlite(StepCounter):
    def advance(self, seconds):
        self.connection.execute("UPDATE test_clock SET now = now + ?", [seconds])

    def call(self, name, queues, **arguments):
        columns = ", ".join(["queue", *arguments])
        values = ", ".join(["value", *map(str, arguments.values())])
        insert = f"INSERT INTO alkstore_{name}({columns}) SELECT {values} FROM json_each(?)"
        self.connection.execute(insert, [json.dumps(queues)])

    def claim_next(self, n, capacity):
        insert = """
            INSERT INTO alkstore_claim_next(queue, worker_id, n, capacity) VALUES ('q', 'w', ?, ?)
            RETURNING (SELECT jobs FROM alkstore_claimed_json),
                (SELECT stopped_by FROM alkstore_claim_stop)"""
        [(jobs, reason)] = self.connection.execute(insert, [n, capacity]).fetchall()
        return [job["queue"] for job in json.loads(jobs)], reason


@pytest.fixture
def database(engine, request):
    if engine == "postgres":
        with fresh_session(request.getfixturevalue("databases")) as session:
            yield Postgres(session)
    else:
        sqlite = Sqlite()
        with closing(sqlite.connection):
            yield sqlite


def lay_out(database, rng):
    """Create paused and held tenants, and return the names of some other queues among them."""
    closed = [f"q/tenant={n:03}" for n in range(rng.choice([150, 199, 200, 201, 260, 401, 650]))]
    database.call("enqueue", closed * 2, payload="'1'")
    held = rng.sample(closed, rng.choice([0, len(closed) // 2, len(closed)]))
    database.call("set_limit", held, concurrency=1)
    database.call("claim", held, worker_id="'other'")
    database.call("pause", sorted({*closed} - {*held}))
    places = ["q/tenant=/", "q/tenant=z", *rng.sample(closed, rng.choice([1, 3, 50]))]
    names = [f"{rng.choice(places)}-{n}" for n in range(rng.choice([2, 2, 3, 5, 12, 70]))]
    return names + rng.choice([[], ["q"]])


@pytest.mark.parametrize(
    "seed", [pytest.param(n, marks=() if n in IN_CI else pytest.mark.matrix) for n in range(80)]
)
def test_every_open_queue_gets_its_share(database, seed):
    rng = random.Random(seed)
    queues = lay_out(database, rng)
    request = rng.choice([(1, 1), (3, 3), (4, 1), (10, 0), (10, 0), (10, 10)])
    # A job with one attempt cannot be prefetched, so it ends a call that has no capacity left.
    attempts = {queue: rng.choice([1, 3, 3]) for queue in queues}
    calls_per_second = rng.choice([5, 9]) + len(queues) // 2

    def enqueue(names):
        for limit in (1, 3):
            chosen = [name for name in names if attempts[name] == limit]
            database.call("enqueue", chosen, payload="'1'", max_attempts=limit)

    def work(seconds):
        """Claim as a worker does, and keep each queue's backlog constant."""
        served, stopped_by = Counter(), None
        for _ in range(seconds):
            for _ in range(calls_per_second):
                n, capacity = (1, 1) if stopped_by == "capacity" else request
                claimed, stopped_by = database.claim_next(n, capacity)
                served.update(claimed)
                enqueue(claimed)
            database.advance(1)
        return served

    # One queue has the worker to itself before the others get their jobs.
    enqueue(queues[:1] * 10)
    work(2)
    enqueue(queues[1:] * 10)
    work(2)
    served = work(SECONDS)
    assert min(served[queue] for queue in queues) >= max(1, served.total() / len(queues) / 4)
