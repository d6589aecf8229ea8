"""[plans] Sweeps are linear in the tenants, and listings do not keep reading expired jobs."""

from collections.abc import Iterator
from contextlib import closing
from typing import Any

import pytest

import alkstore
from tests.python.conftest import Databases
from tests.python.helpers import postgres_costs
from tests.python.helpers.clock import Clock
from tests.python.helpers.postgres_costs import Session, fresh_session
from tests.python.helpers.sqlite_costs import StepCounter

pytestmark = pytest.mark.slow

N = 20
TENANTS = """(
    WITH RECURSIVE number(n) AS (VALUES (1) UNION ALL SELECT n + 1 FROM number WHERE n < {1})
    SELECT '{0}/tenant=' || n AS name FROM number) tenants"""


class Postgres:
    """Counts index scans, which unlike pages do not depend on the depth of the indexes."""

    def __init__(self, session: Session) -> None:
        self.session = session
        self.advance = session.advance

    def call(self, name: str, source: str, **arguments: object) -> None:
        listed = ", ".join(f"{key} => {value}" for key, value in arguments.items())
        self.session.run(f"SELECT alkstore.{name}({listed}) FROM {source}")

    def sweep(self, queue: str) -> tuple[int, list[Any]]:
        return counted(self.session, "idx_scan", f"alkstore.sweep_expired('{queue}', {N})")


class Sqlite(StepCounter):
    def advance(self, seconds: int) -> None:
        self.connection.execute("UPDATE test_clock SET now = now + ?", [seconds])

    def call(self, name: str, source: str, **arguments: object) -> None:
        columns, values = ", ".join(arguments), ", ".join(map(str, arguments.values()))
        insert = f"INSERT INTO alkstore_{name}({columns}) SELECT {values} FROM {source}"
        self.connection.execute(insert)

    def sweep(self, queue: str) -> tuple[int, list[Any]]:
        return self.steps(f"""
            INSERT INTO alkstore_sweep_expired(queue, n) VALUES ('{queue}', {N})
            RETURNING (SELECT expired FROM alkstore_swept), (SELECT pruned FROM alkstore_swept)""")


def counted(session: Session, counter: str, call: str) -> tuple[int, list[Any]]:
    total = f"SELECT sum({counter})::int FROM pg_stat_xact_user_tables"
    with session.connection.transaction():
        [(before,)], rows, [(after,)] = map(session.run, (total, f"SELECT * FROM {call}", total))
    return after - before, rows


@pytest.fixture
def database(engine: str, request: pytest.FixtureRequest) -> Iterator[Postgres | Sqlite]:
    if engine == "postgres":
        with fresh_session(request.getfixturevalue("databases")) as session:
            yield Postgres(session)
    else:
        sqlite = Sqlite()
        with closing(sqlite.connection):
            yield sqlite


def test_a_sweep_is_linear_in_the_tenants(database: Postgres | Sqlite) -> None:
    """Each tenant keeps a job and an inherited limit. The two queues' batches take turns."""
    sizes = {"few": 200, "many": 1000}
    for queue, size in sizes.items():
        tenants = TENANTS.format(queue, size)
        job = {"queue": "name", "payload": "'1'", "dead_letter_retention_s": 5}
        database.call("set_limit", "(SELECT 1) one", queue=f"'{queue}/tenant='", concurrency=1)
        database.call("enqueue", tenants, **job, expires_s=3600)
        database.call("claim", tenants, queue="name", worker_id="'w'")
        database.call("enqueue", tenants, **job, expires_s=5)
    for full in ((N, 0), (0, N)):
        database.advance(6)
        costs: dict[str, list[int]] = {queue: [] for queue in sizes}
        for swept in range(0, sizes["many"] + 1, N):
            for queue in (queue for queue in sizes if swept <= sizes[queue]):
                cost, [counts] = database.sweep(queue)
                assert counts == (full if swept < sizes[queue] else (0, 0))
                costs[queue].append(cost)
        assert max(costs["many"][:-1]) <= 1.1 * max(costs["few"][:-1])
        assert sum(costs["many"]) <= 1.1 * 5 * sum(costs["few"])


@pytest.mark.parametrize("ready", ["true", "false"])
def test_a_postgres_listing_reads_expired_jobs_once(databases: Databases, ready: str) -> None:
    """[active-tenants] It skips locked jobs, and writes only where that cannot fail."""
    listing = "alkstore.active_tenants('q')"
    with fresh_session(databases) as session, Session(session.url) as other:
        session.store(postgres_costs.EXPIRED, 500, ready=ready)
        session.run("UPDATE alkstore._job SET queue = 'q/tenant=' || id % 50")
        for mode in ("READ ONLY", "ISOLATION LEVEL REPEATABLE READ"):
            with session.connection.transaction():
                session.run(f"SET TRANSACTION {mode}")
                assert session.run(f"SELECT {listing}") == []
                assert session.run("SELECT pg_current_xact_id_if_assigned()") == [(None,)]
        with other.connection.transaction():
            other.run("SELECT alkstore.cancel('q/tenant=1', 1)")
            assert session.run(f"SELECT {listing}") == []
        assert counted(session, "seq_tup_read + idx_tup_fetch", listing) == (0, [])


@pytest.mark.parametrize("limits", [{}, {"concurrency": 1}])
def test_a_burst_sets_expired_backlogs_aside_and_ends(
    store: alkstore.Store, clock: Clock, limits: dict[str, Any]
) -> None:
    """[active-tenants]"""
    queue = store.queue("q")
    queue.set_limit(**limits)
    queue.set_limit(**limits, per_tenant=True)
    queue.enqueue_batch(range(101), expires_s=60)
    queue.tenant("ready").enqueue_batch(range(101), expires_s=60)
    queue.tenant("due").enqueue_batch(range(101), expires_s=60, delay_s=10)
    clock.advance(100)
    ran: list[object] = []
    alkstore.Worker(store, {"q": ran.append}, tenants=True, burst=True).run()
    assert (ran, queue.active_tenants(), queue.sweep_expired()) == ([], [], (303, 0))


@pytest.mark.parametrize("is_analyzed", [False, True])
def test_end_claims_does_not_read_the_backlogs_of_tenants(
    database: Postgres | Sqlite, is_analyzed: bool
) -> None:
    costs = []
    for size in 2, 10_000:
        database.call("enqueue", TENANTS.format("q", size), queue="name", payload="'1'")
        database.call("claim", TENANTS.format("q", 2), queue="name", worker_id="'dead'")
        is_postgres = isinstance(database, Postgres)
        if is_analyzed and size == 2:
            (database.session if is_postgres else database).connection.execute("ANALYZE")
        if is_postgres:
            counter = "seq_tup_read + idx_tup_fetch + idx_scan"
            cost, rows = counted(database.session, counter, "alkstore.end_claims('q', 'dead')")
        else:
            cost, rows = database.steps("""
                INSERT INTO alkstore_end_claims(queue, worker_id) VALUES ('q', 'dead')
                RETURNING 1""")
        assert rows == [(2 if is_postgres else 1,)]
        costs.append(cost)
    assert costs[1] < 2 * costs[0]
