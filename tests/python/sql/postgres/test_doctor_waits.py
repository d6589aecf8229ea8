"""[doctor] The doctor identifies the transaction that blocks calls or delays a stream."""

from contextlib import closing
from typing import Any

import psycopg
import pytest

from tests.python.helpers.doctor import DoctorDatabase, behind, connect
from tests.python.helpers.roles import Roles
from tests.python.helpers.waiting import until

pytestmark = pytest.mark.slow

BLOCKED = "SELECT * FROM alkstore.doctor WHERE finding LIKE 'blocked %'"
LOCK = "SELECT alkstore.acquire_lock('l', 'o', 600)"
KEY = "SELECT alkstore.enqueue('q', '1', unique_key => 'k')"
FIRST_WAIT = "SELECT min(waitstart) FROM pg_locks"


def block(doctor_db: DoctorDatabase, session: psycopg.Connection, statement: str) -> None:
    """Send a statement that has to wait."""
    session.pgconn.send_query(statement.encode())
    waits = f"SELECT 1 FROM pg_locks WHERE pid = {session.info.backend_pid} AND waitstart < now()"
    until(lambda: doctor_db.run(waits))


def as_viewer(doctor_db: DoctorDatabase) -> list[Any]:
    """The findings for a role without pg_monitor."""
    with closing(Roles(doctor_db.url)) as roles, psycopg.connect(roles.create("viewer")) as viewer:
        return viewer.execute(BLOCKED).fetchall()


@pytest.mark.parametrize(
    ("held", "waiting"),
    [
        (LOCK, LOCK),
        ("SELECT alkstore.cancel('q', 1)", "SELECT alkstore.cancel('q', 1)"),
        (KEY, KEY),
        ("LOCK alkstore._job IN SHARE MODE", "SELECT alkstore.enqueue('q', '1')"),
    ],
    ids=["new lock", "row", "key", "table"],
)
def test_blocked_calls_are_reported_with_the_blocking_session(
    doctor_db: DoctorDatabase, held: str, waiting: str
) -> None:
    doctor_db.run("SELECT alkstore.enqueue('q', '1')")
    with connect(doctor_db, "shop") as shop, connect(doctor_db) as one, connect(doctor_db) as two:
        shop.execute(f"BEGIN; {held}".encode())
        pid = shop.info.backend_pid
        block(doctor_db, one, waiting)
        block(doctor_db, two, waiting)
        doctor_db.wait(2, since=FIRST_WAIT)
        assert doctor_db.run(BLOCKED) == []
        doctor_db.wait(61, since=FIRST_WAIT)
        assert [severity for severity, *_ in doctor_db.run(BLOCKED)] == ["critical"]
        doctor_db.wait(60, since=FIRST_WAIT)
        [row] = doctor_db.run(BLOCKED)
        assert row == (
            "warning",
            "blocked calls",
            str(pid),
            f"60 seconds blocked: 2 calls are waiting for process {pid} of role postgres, shop, "
            "idle in transaction",
            f"SELECT pg_blocking_pids(pid) AS waits_for, * FROM pg_stat_activity WHERE pid = {pid};"
            f"  -- to terminate the session: SELECT pg_terminate_backend({pid});",
        )
        assert as_viewer(doctor_db) == [
            (*row[:3], row[3].removesuffix(", idle in transaction"), row[4])
        ]
        assert f"|{pid}|" in doctor_db.paste(row[4])
        doctor_db.paste(behind(row[4]))
        until(lambda: not doctor_db.run(BLOCKED))


def test_only_the_root_of_a_chain_that_blocks_a_call_is_reported(doctor_db: DoctorDatabase) -> None:
    doctor_db.run("CREATE TABLE account (id int PRIMARY KEY); INSERT INTO account VALUES (1)")
    with connect(doctor_db) as report, connect(doctor_db) as shop, connect(doctor_db) as other:
        report.execute("BEGIN; SELECT FROM account FOR UPDATE")
        shop.execute(f"BEGIN; {KEY}".encode())
        block(doctor_db, shop, "UPDATE account SET id = 1")
        doctor_db.wait(30)
        assert doctor_db.run(BLOCKED) == []
        block(doctor_db, other, KEY)
        doctor_db.wait(30)
        assert [subject for _, _, subject, *_ in doctor_db.run(BLOCKED)] == [
            str(report.info.backend_pid)
        ]


def test_a_blocked_stream_is_reported_with_the_blocking_session(doctor_db: DoctorDatabase) -> None:
    doctor_db.run("SELECT alkstore.publish('s', '1')")
    with connect(doctor_db, "shop") as shop:
        shop.execute("BEGIN; SELECT alkstore.publish('s', '2'); SET CONSTRAINTS ALL IMMEDIATE")
        pid = shop.info.backend_pid
        doctor_db.run("SELECT alkstore.publish('other', '3')")
        doctor_db.wait(30)
        assert doctor_db.run(BLOCKED) == []  # no event is behind it yet
        doctor_db.run("SELECT alkstore.publish('s', '4')")
        doctor_db.wait(30, since="SELECT alkstore._now()")
        [row] = doctor_db.run(BLOCKED)
        assert row[:4] == (
            "warning",
            "blocked stream",
            "s",
            f"30 seconds blocked: committed events are held back by process {pid} of role "
            "postgres, shop,"
            " idle in transaction",
        )
        assert [found[:3] for found in as_viewer(doctor_db)] == [row[:3]]
        doctor_db.paste(behind(row[4]))
        until(lambda: not doctor_db.run(BLOCKED))
        assert doctor_db.run("SELECT payload FROM alkstore.read_stream('s', after => 0)") == [
            (1,),
            (4,),
        ]


def test_a_prepared_transaction_that_blocks_calls_and_a_stream_is_reported(
    doctor_db: DoctorDatabase,
) -> None:
    doctor_db.run(f"BEGIN; {KEY}; SELECT alkstore.publish('s', '1'); PREPARE TRANSACTION 'left'")
    [(xid,)] = doctor_db.run("SELECT transaction::text FROM pg_prepared_xacts")
    doctor_db.run("SELECT alkstore.publish('s', '2')")
    with connect(doctor_db) as other:
        block(doctor_db, other, KEY)
        doctor_db.wait(30)
        rows = doctor_db.run(BLOCKED)
        assert [row[1:3] for row in rows] == [("blocked calls", "left"), ("blocked stream", "s")]
        for *_, detail, remedy in rows:
            assert detail.endswith(f" prepared transaction {xid} of role postgres")
            assert "|left|" in doctor_db.paste(remedy)
        doctor_db.paste(behind(rows[0][4]).replace("GID", "left"))
        until(lambda: not doctor_db.run(BLOCKED))
