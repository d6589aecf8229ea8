"""Pages that claims and tenant listings read on PostgreSQL while a snapshot is held.

python -m bench old-snapshot    # about a minute
"""

from statistics import mean

import psycopg

import alkstore
from bench.harness import options, report
from tests.harness.server import Server
from tests.python.helpers.postgres_costs import CLAIM, PREPARE, READY, Session

CLAIMS_PER_S = 200
TENANTS = 100


def run_single_jobs(session: Session, jobs: int) -> None:
    for number in range(jobs):
        if number % CLAIMS_PER_S == 0:
            session.advance(1)
        session.run("SELECT alkstore.enqueue('q', '1')")
        session.run("SELECT alkstore.ack('q', job_id, attempt) FROM alkstore.claim('q', 'w')")


def plain_claims(session: Session) -> dict[str, float]:
    run_single_jobs(session, 20_000)
    session.store(READY, 1_000)
    session.advance(1)
    costs = session.costs(CLAIM, CLAIMS_PER_S)
    return {
        "The first claim in a second, after 20,000 jobs": costs[0],
        f"The mean of {CLAIMS_PER_S} claims in that second": mean(costs),
    }


def limited_claims(session: Session) -> dict[str, float]:
    session.run("SELECT alkstore.set_limit('q', concurrency => 20)")
    pages = {}
    for total in (2_000, 4_000):
        run_single_jobs(session, 2_000)
        session.store(READY, 11)
        pages[f"A claim with a concurrency limit, after {total:,} jobs"] = session.cost(CLAIM)
        session.run("SELECT alkstore.ack(queue, job_id, attempts) FROM alkstore.jobs")
    return pages


def tenant_listings(session: Session) -> dict[str, float]:
    def enqueue_in_turn(jobs: int) -> None:
        call = f"alkstore.enqueue('q/tenant=' || n % {TENANTS}, '1')"
        session.run(f"SELECT count({call}) FROM generate_series(1, {jobs}) n")

    def cost() -> float:
        session.run("SELECT pg_stat_force_next_flush()")
        return session.cost("SELECT * FROM alkstore.active_tenants('q')")

    enqueue_in_turn(100_000)
    for number in range(TENANTS):
        name = f"'q/tenant={number}'"
        claim = f"alkstore.claim({name}, 'w', 1000)"
        session.run(f"SELECT alkstore.ack_batch({name}, array_agg(job_id)) FROM {claim}")
    session.advance(3600)  # the old leases are now in the range of due jobs
    enqueue_in_turn(TENANTS)
    pages = {f"Listing {TENANTS} tenants, after 100,000 jobs": cost()}
    enqueue_in_turn(40_000)
    pages["The same with a backlog of 40,000"] = cost()
    session.run("VACUUM ANALYZE alkstore._job")
    return pages | {"The same after `VACUUM ANALYZE`": cost()}


def main() -> None:
    options.parser(__doc__).parse_args()
    pages: dict[str, list[str]] = {}
    with Server() as server:
        for measure in (plain_claims, limited_claims, tenant_listings):
            for held in (False, True):
                database = f"{measure.__name__}_{held:d}"
                server.psql(f"CREATE DATABASE {database}")
                url = server.database_url(database)
                alkstore.install(url)
                with Session(url) as session, psycopg.connect(url, autocommit=True) as other:
                    session.run(PREPARE)
                    if held:
                        other.execute("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1")
                    for title, count in measure(session).items():
                        pages.setdefault(title, []).append(report.short(count))
    header = [f"Pages read on PostgreSQL {server.major}", "no snapshot", "held snapshot"]
    table = report.table(header, ([title, *counts] for title, counts in pages.items()))
    print(table)
    report.publish("old-snapshot", f"{table}\n\nCounted with {report.RELEASE}.", to_page=True)
