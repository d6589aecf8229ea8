"""[plans] The cost of settle_batch, claim_with_capacity and find_claims on PostgreSQL."""

from collections.abc import Iterator
from contextlib import contextmanager
from statistics import median

import pytest

from tests.python.helpers.postgres_costs import CLAIM, CLAIMED, DELAYED, READY, Session

pytestmark = pytest.mark.slow

REQUEST = "SELECT * FROM alkstore.claim_with_capacity('q', 'w', {n}, {capacity}, true, 'i', {id})"
FIND = "SELECT * FROM alkstore.find_claims('q', 'i', {id})"
SETTLE = "SELECT * FROM alkstore.settle_batch('q', ARRAY{ids}, ARRAY{attempts}, ARRAY{outcomes})"
ACK = "SELECT * FROM alkstore.settle_batch('q', ARRAY{ids}, ARRAY{attempts})"
ANALYZE = "ANALYZE alkstore._job, alkstore._receipt"
# Receipts of other workers, which have not expired.
RECEIPTS = """
    INSERT INTO alkstore._receipt
    SELECT 1, alkstore._now() + interval '1 hour', 'other ' || n, 'q', '{1}', '{1}'
    FROM generate_series(1, 20000) n"""


def one_request(session: Session, request: int) -> dict[str, int]:
    """Claim 16 jobs, find them and settle them. Return the pages of each call."""
    pages = {
        "claim": session.pages(REQUEST.format(n=16, capacity=2, id=request)),
        "find": session.pages(FIND.format(id=request)),
    }
    ids = [job[0] for job in session.run(FIND.format(id=request))]
    assert len(ids) == 16
    outcomes = ["ack", "retry", "fail", "heartbeat", "heartbeat"]
    return pages | {
        "consecutive acks": session.pages(ACK.format(ids=ids[:3], attempts=[1] * 3)),
        "scattered acks": session.pages(ACK.format(ids=[ids[5], ids[3]], attempts=[1] * 2)),
        "rejected acks": session.pages(ACK.format(ids=ids[:3], attempts=[1] * 3)),
        "other outcomes": session.pages(
            SETTLE.format(ids=[ids[4], *ids[6:10]], attempts=[1] * 5, outcomes=outcomes)
        ),
        "acks with gaps": session.pages(ACK.format(ids=ids[10::2], attempts=[1] * 3)),
        "retries": session.pages(
            SETTLE.format(ids=ids[11::2], attempts=[1] * 3, outcomes=["retry"] * 3)
        ),
        "find a lost request": session.pages(FIND.format(id=request + 1)),
    }


def test_calls_cost_about_the_same_behind_any_backlog(session: Session) -> None:
    requests = iter(range(1, 1000, 2))

    def costs() -> dict[str, float]:
        rounds = [one_request(session, next(requests)) for _ in range(7)]
        return {name: median(pages[name] for pages in rounds) for name in rounds[0]}

    session.run(ANALYZE)  # empty
    session.store(READY, 1_000)
    thousand = costs()
    for kind in (READY, DELAYED, CLAIMED):
        session.store(kind, 50_000)
    session.run(RECEIPTS)
    believed_empty = costs()
    session.run(ANALYZE)
    known_full = costs()
    session.empty()
    session.store(READY, 1_000)
    believed_full = costs()
    allowed = {name: 2 * pages for name, pages in thousand.items()}  # indexes are a level deeper
    # Unlike a bitmap scan, an index scan can access a page for each of the 16 jobs.
    allowed["find"] += 16
    for case in (believed_empty, known_full, believed_full):
        assert {name: pages for name, pages in case.items() if pages > allowed[name]} == {}


@pytest.mark.parametrize("capacity", [0, 2])
def test_a_batch_that_ends_early_costs_the_same_behind_any_backlog(
    session: Session, capacity: int
) -> None:
    """The examined jobs lie on separate pages, which must not be mistaken for a long scan."""
    claim = f"SELECT * FROM alkstore.claim_with_capacity('q', 'w', 50, {capacity})"
    add = """
        SELECT count(alkstore.enqueue('q', '1', max_attempts => 1, priority => {priority}))
        FROM generate_series(1, {count}) n"""
    session.run(ANALYZE)
    session.run(add.format(priority="n % 100", count=5_000))
    few = session.cost(claim)
    session.store(READY, 50_000, priority="-1")
    session.store(DELAYED, 50_000)
    assert session.cost(claim) <= 1.2 * few
    session.run(ANALYZE)
    assert session.cost(claim) <= 1.2 * few
    assert session.run(claim)[-1][-1] == "capacity"
    assert session.run("SELECT current_setting('alkstore._claim_mark', true)") == [(None,)]


@contextmanager
def old_snapshot(session: Session) -> Iterator[None]:
    with Session(session.url) as report:
        report.run("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM pg_class")
        yield


def counted(session: Session, counter: str, relations: str, sql: str) -> int:
    """Return how much a statement adds to a counter of the relations whose names match."""
    total = f"""
        SELECT sum(pg_stat_get_xact_{counter}(oid))::int FROM pg_class
        WHERE relnamespace = 'alkstore'::regnamespace AND relname ~ '{relations}'"""
    with session.connection.transaction():
        [(before,)] = session.run(total)
        session.run(sql)
        [(after,)] = session.run(total)
    return int(after - before)


@pytest.mark.parametrize("analyze", [False, True])
def test_receipts_add_no_growing_cost_under_an_old_snapshot(
    session: Session, analyze: bool
) -> None:
    def pages(first: int) -> tuple[float, float]:
        claims, finds = [], []
        for request in range(first, first + 11):
            claim = REQUEST.format(n=1, capacity=1, id=request)
            claims.append(counted(session, "blocks_fetched", "^_receipt", claim))
            finds.append(counted(session, "blocks_fetched", "^_receipt", FIND.format(id=request)))
        return median(claims), median(finds)

    session.store(READY, 3_100)
    if analyze:
        session.run(ANALYZE)
    with old_snapshot(session):
        first_claim, first_find = pages(1)
        session.run("SET synchronous_commit = off")
        for request in range(100, 3_100):
            session.run(REQUEST.format(n=1, capacity=1, id=request))
        last_claim, last_find = pages(3_100)
    assert last_claim <= first_claim + 6  # each index is a level deeper
    assert last_find <= first_find + 6
    assert session.run("SELECT request FROM alkstore._receipt") == [(3_110,)]


@pytest.mark.parametrize("claim", [CLAIM, "SELECT * FROM alkstore.claim_with_capacity('q', 'w')"])
def test_a_limited_claim_looks_up_its_limit_by_name_once(session: Session, claim: str) -> None:
    """Each such lookup reads every version of the row that an old snapshot keeps."""
    session.store(READY, 20)
    session.run("SELECT alkstore.set_limit('q', concurrency => 10, rate => 1000)")
    # Ten claims get a job, and two find no free slot.
    scans = [counted(session, "numscans", "^_queue_limit", claim) for _ in range(12)]
    # A base queue's shared name is NULL. That lookup reads nothing, but older servers count it.
    of_null = "SELECT * FROM alkstore._find_limit((SELECT NULL::text))"
    assert scans == [1 + counted(session, "numscans", "^_queue_limit", of_null)] * 12
    assert session.run("SELECT slots_in_use FROM alkstore.limit_usage") == [(10,)]


def test_an_empty_request_consumes_no_transaction_id(session: Session) -> None:
    """[idle] Any write or row lock would give the transaction an ID."""
    session.store(DELAYED, 1)
    session.run(FIND.format(id=1))
    with session.connection.transaction():
        assert session.run(REQUEST.format(n=9, capacity=1, id=1))[-1][-1] == "duplicate"
        assert session.run(REQUEST.format(n=9, capacity=1, id=2)) == []
        assert session.run("SELECT * FROM alkstore.find_claims('q', 'i', 2, peek => true)") == []
        assert session.run("SELECT pg_current_xact_id_if_assigned()") == [(None,)]
