"""The hints of the schedule calls, which pgTAP's assertions do not see."""

import psycopg
import pytest

pytestmark = pytest.mark.slow


def test_the_hint_for_a_cron_expression_names_utc(pg_url: str) -> None:
    with psycopg.connect(pg_url) as connection, pytest.raises(psycopg.Error, match="day in UTC"):
        connection.execute("SELECT alkstore.schedule('s', '0 2 * * *', 'q', '1')")
