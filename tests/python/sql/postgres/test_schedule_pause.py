"""[pause-schedule] A pause beside a concurrent firing."""

import psycopg
import pytest

from tests.python.helpers.clock import Clock

pytestmark = pytest.mark.slow

FIRE = "SELECT * FROM alkstore.fire_schedules()"


def test_a_firing_that_cannot_see_the_pause_enqueues_nothing(pg_url: str) -> None:
    clock = Clock(pg_url)
    with psycopg.connect(pg_url) as operator, psycopg.connect(pg_url) as scheduler:
        operator.execute("SELECT alkstore.schedule('s', '@every 10s', 'q', '1')")
        operator.commit()
        clock.advance(10)
        operator.execute("SELECT alkstore.pause_schedule('s')")
        scheduler.isolation_level = psycopg.IsolationLevel.REPEATABLE_READ
        assert scheduler.execute(FIRE).fetchall() == []
        operator.commit()
        with pytest.raises(psycopg.errors.SerializationFailure):
            scheduler.execute(FIRE)
