"""The clocks that tests install do not make PostgreSQL compile a query in every call."""

from contextlib import closing

import pytest

from tests.model.drivers import Postgres
from tests.torture.database import SETUP

pytestmark = pytest.mark.slow


@pytest.mark.parametrize(
    "clock", [SETUP["postgres"], Postgres.FROZEN_CLOCK], ids=["torture", "model"]
)
def test_a_clock_causes_no_jit_compilation(pg_url, clock):
    plans = []
    with closing(Postgres(pg_url)) as driver:
        driver.script(clock)
        driver.connection.add_notice_handler(lambda notice: plans.append(notice.message_primary))
        driver.script("""
            LOAD 'auto_explain';
            SET auto_explain.log_min_duration = 0;
            SET auto_explain.log_nested_statements = on;
            SET auto_explain.log_level = notice;
            SELECT alkstore.heartbeat('q', 1, 1)""")
    assert any("clock" in plan for plan in plans)
    assert [plan for plan in plans if "JIT:" in plan] == []
