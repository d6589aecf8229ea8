"""[settle-batch] The outcomes that settle_batch applies together on PostgreSQL."""

import psycopg
import pytest

from tests.python.helpers.postgres_costs import Session
from tests.python.sql.settling import compare_with_single_outcomes

pytestmark = pytest.mark.slow

RETRY = """
    SELECT result FROM alkstore.settle_batch(
        'q', '{1,2,3}', '{1,1,1}', '{retry,retry,retry}',
        ARRAY[repeat('x', 70000), 'b', NULL], %s)"""


@pytest.fixture
def claimed(session: Session) -> Session:
    session.run("SELECT alkstore.enqueue_batch('q', '[1, 2, 3]', backoff_base_s => 1)")
    session.run("SELECT alkstore.claim('q', 'w', 3)")
    return session


def test_a_batch_has_the_effect_of_its_single_outcomes(session: Session) -> None:
    session.run(f'ALTER DATABASE "{session.connection.info.dbname}" SET test.now = {session.now}')
    compare_with_single_outcomes(session.url, "alkstore", range(30))


def test_retries_are_made_by_one_statement_and_notify(claimed: Session) -> None:
    channels: list[str] = []
    claimed.connection.add_notify_handler(lambda message: channels.append(message.channel))
    claimed.run("LISTEN q; SELECT alkstore.wake_channel('q')")
    assert claimed.run(RETRY % "'[5:7]={0,2147483647,NULL}'") == [("accepted",)] * 3
    jobs = """
        SELECT extract(epoch FROM run_at - created_at), length(retry_error)
        FROM alkstore._job ORDER BY id"""
    assert claimed.run(jobs) == [(0, 65536), (2147483647, 1), (1, None)]
    assert claimed.run("SELECT count(DISTINCT cmin::text) FROM alkstore._job") == [(1,)]
    assert channels == ["q"]


def test_retries_of_lapsed_claims_are_rejected(claimed: Session) -> None:
    claimed.advance(301)
    assert claimed.run(RETRY % "NULL") == [("rejected",)] * 3


@pytest.mark.parametrize("delay_s", [-1, 2**31, 2**63 - 1])
def test_an_invalid_delay_among_retries_is_refused(claimed: Session, delay_s: int) -> None:
    with pytest.raises(psycopg.Error, match="delay_s must be a whole number"):
        claimed.run(RETRY % f"ARRAY[1, {delay_s}, 1]")
