"""The warnings and hints of the schedule calls, which pgTAP's assertions do not see."""

import psycopg
import pytest

pytestmark = pytest.mark.slow


def test_trigger_run_warns_if_the_payload_of_the_run_is_unknown(pg_url: str) -> None:
    with psycopg.connect(pg_url, autocommit=True) as connection:
        warnings: list[str] = []
        connection.add_notice_handler(lambda notice: warnings.append(notice.message_primary or ""))
        for times, payloads, payload, expected in [
            ("{3000-01-01}", "[2]", None, [True]),
            ("{3000-01-01}", "[2]", "3", []),
            ("{3000-01-01}", None, None, []),
            ("{}", None, None, [True]),
        ]:
            warnings.clear()
            calendar = "SELECT alkstore.set_schedule('s', 'monthly', 'q', '1', %s, %s::text)"
            connection.execute(calendar, (times, payloads))
            connection.execute("SELECT alkstore.trigger_run('s', '2000-01-01', %s)", (payload,))
            assert ["default payload of schedule 's'" in each for each in warnings] == expected


def test_the_hint_for_a_cron_expression_names_utc(pg_url: str) -> None:
    with psycopg.connect(pg_url) as connection, pytest.raises(psycopg.Error, match="day in UTC"):
        connection.execute("SELECT alkstore.schedule('s', '0 2 * * *', 'q', '1')")
