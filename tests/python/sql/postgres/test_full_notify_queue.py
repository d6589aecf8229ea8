"""[wake] [notify] A full NOTIFY queue fails notify(), but not calls that only send wake-ups."""

from contextlib import closing

import psycopg
import pytest
from psycopg.errors import ProgramLimitExceeded

from tests.harness.server import Server
from tests.python.helpers.doctor import DoctorDatabase
from tests.python.helpers.waiting import until

pytestmark = pytest.mark.slow


def test_wake_ups_are_skipped_until_there_is_room() -> None:
    """The queue has 512 kB here; before PostgreSQL 17 it always has 8 GB."""
    with Server(18, settings={"max_notify_queue_pages": "64"}) as server:
        doctor_db = DoctorDatabase(server)
        with closing(doctor_db), psycopg.connect(doctor_db.url, autocommit=True) as listener:
            listener.execute("LISTEN q")
            listener.execute("SELECT alkstore.wake_channel('q')")
            listener.execute("SELECT alkstore.wake_channel('__alkstore_stream_s')")
            listener.execute("BEGIN")  # a listener reads nothing during a transaction

            def fill() -> None:
                for _ in range(100):
                    doctor_db.run("SELECT alkstore.notify('news', to_json(repeat('x', 7000)))")

            with pytest.raises(ProgramLimitExceeded):
                fill()
            with pytest.raises(ProgramLimitExceeded):
                doctor_db.run("SELECT alkstore.notify('news', '1')")
            assert doctor_db.run("SELECT alkstore.enqueue('q', '1')") == [(1,)]
            doctor_db.run("SELECT alkstore.publish('s', '1')")
            assert doctor_db.run("SELECT stream FROM alkstore.streams") == [("s",)]

            listener.execute("COMMIT")
            until(lambda: doctor_db.run("SELECT pg_notification_queue_usage()") == [(0,)])
            doctor_db.run("SELECT alkstore.enqueue('q', '2')")
            assert [wake.channel for wake in listener.notifies(timeout=60, stop_after=1)] == ["q"]
