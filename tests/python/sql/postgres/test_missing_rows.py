"""[missing-rows] Every call returns, whichever table has lost its rows."""

import psycopg
import pytest

from tests.python.helpers.bursts import CALLS, FEATURES
from tests.python.helpers.postgres_costs import Session
from tests.python.helpers.sample_calls import BEFORE

pytestmark = pytest.mark.slow

TABLES = """
    SELECT oid::regclass::text FROM pg_class
    WHERE relnamespace = 'alkstore'::regnamespace AND relkind = 'r' AND pg_relation_size(oid) > 0"""


def test_every_call_returns_after_rows_were_lost(session: Session) -> None:
    session.run(BEFORE)
    for call in FEATURES:
        session.run(f"SELECT alkstore.{call}")
    session.advance(2)
    losses = [f"DELETE FROM {table}" for (table,) in session.run(TABLES)]
    losses += [f"DELETE FROM alkstore._job WHERE id % 3 = {rest}" for rest in range(3)]
    assert len(losses) > 15
    session.run("SET statement_timeout = '20s'")
    for loss in losses:
        with session.connection.transaction(force_rollback=True):
            session.run(loss)
            for call in CALLS:
                try:
                    with session.connection.transaction(force_rollback=True):
                        session.run(f"SELECT alkstore.{call}")
                except psycopg.Error as error:
                    if error.sqlstate != "AK003":  # a call may refuse a job that is missing
                        pytest.fail(f"after {loss}, {call} raised {error!r}")
