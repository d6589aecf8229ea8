"""The doctor on PostgreSQL: tests cause a real problem, check the finding and run its remedy.

Findings that also exist on SQLite are tested in tests/sql/postgres/ops/doctor.sql.
"""

import struct
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import psycopg
import pytest
from psycopg import pq

from tests.harness.server import Server
from tests.python.helpers.doctor import DoctorDatabase, behind, connect
from tests.python.helpers.waiting import until

pytestmark = pytest.mark.slow


def test_a_slow_doctor_query_does_not_report_a_wrong_clock(doctor_db: DoctorDatabase) -> None:
    """[doctor]"""
    doctor_db.run("""
        SELECT alkstore.schedule('s', '@every 1h', 'q', '1');
        SELECT alkstore.subscribe('s', 'c'), alkstore.publish('s', '1');
        DO $$ BEGIN
          EXECUTE format(
            'CREATE OR REPLACE VIEW alkstore.consumers AS
             SELECT c.* FROM (%s) c WHERE pg_sleep(3) IS NOT NULL',
            rtrim(pg_get_viewdef('alkstore.consumers'), ';'));
        END $$""")
    assert doctor_db.run("TABLE alkstore.doctor") == []


# -- old snapshots ---------------------------------------------------------------------------------


def test_an_old_snapshot_is_reported_before_other_findings(doctor_db: DoctorDatabase) -> None:
    """[doctor] It is not reported in its first minute, so a short backup causes no finding."""
    doctor_db.run("SELECT alkstore.enqueue('q', '1', delay_s => 300)")
    with connect(doctor_db, "report") as report:
        report.execute("BEGIN ISOLATION LEVEL REPEATABLE READ")
        report.execute("SELECT count(*) FROM alkstore.jobs")
        pid = report.info.backend_pid
        doctor_db.run("SELECT alkstore.acquire_lock('l', 'o', 1)")
        began = f"SELECT xact_start FROM pg_stat_activity WHERE pid = {pid}"
        doctor_db.wait(60, since=began)
        assert doctor_db.findings() == []
        doctor_db.wait(601, since=began)
        first, *others = doctor_db.findings()
        doctor_db.wait(61, since=began)
        [row] = doctor_db.findings()
        assert row == (
            "warning",
            "old snapshot",
            str(pid),
            "61 seconds without cleanup: a transaction of role postgres (report, idle in "
            "transaction) keeps VACUUM from removing dead rows",
            f"SELECT * FROM pg_stat_activity WHERE pid = {pid};"
            f"  -- to terminate the session: SELECT pg_terminate_backend({pid});",
        )
        assert first == ("critical", *row[1:3], row[3].replace("61 seconds", "10 minutes"), row[4])
        assert [finding for _, finding, *_ in others] == ["no worker"]
        assert f"|{pid}|" in doctor_db.paste(row[4])
        assert row in doctor_db.findings()
        doctor_db.paste(behind(row[4]))
        until(lambda: row not in doctor_db.findings())


def test_a_long_transaction_with_a_recent_snapshot_is_not_reported(
    doctor_db: DoctorDatabase,
) -> None:
    """[doctor] In READ COMMITTED, each query takes a new snapshot."""
    with connect(doctor_db) as reader:
        reader.execute("BEGIN")
        doctor_db.run("SELECT pg_advisory_lock(1)")
        reader.pgconn.send_query(b"SELECT pg_advisory_lock(1)")
        it = f"FROM pg_stat_activity WHERE pid = {reader.info.backend_pid}"
        until(lambda: doctor_db.run(f"SELECT 1 {it} AND wait_event = 'advisory'"))
        doctor_db.wait(60, since=f"SELECT query_start {it}")
        assert doctor_db.run(f"SELECT xact_start < query_start {it}") == [(True,)]
        assert doctor_db.findings() == []
        doctor_db.run("""
            DO $$ BEGIN
              FOR n IN 1..10001 LOOP PERFORM pg_current_xact_id(); COMMIT; END LOOP;
            END $$""")
        assert [finding for _, finding, *_ in doctor_db.findings()] == ["old snapshot"]


def test_a_transaction_in_another_database_is_an_old_snapshot_once_it_has_written(
    doctor_db: DoctorDatabase,
) -> None:
    """[doctor]"""
    with closing(psycopg.connect(doctor_db.server.url)) as other:
        other.isolation_level = psycopg.IsolationLevel.REPEATABLE_READ
        other.execute("SELECT count(*) FROM pg_class")
        doctor_db.run("SELECT alkstore.acquire_lock('l', 'o', 1)")
        doctor_db.wait(61)
        assert doctor_db.findings() == []
        other.execute("SELECT pg_current_xact_id()")
        [(_, finding, subject, *_)] = doctor_db.findings()
        assert (finding, subject) == ("old snapshot", str(other.info.backend_pid))


def test_a_prepared_transaction_is_reported_as_an_old_snapshot(doctor_db: DoctorDatabase) -> None:
    """[doctor]"""
    doctor_db.run("BEGIN; CREATE TABLE t (); PREPARE TRANSACTION 'forgotten'")
    doctor_db.wait(61, since="SELECT prepared FROM pg_prepared_xacts")
    [row] = doctor_db.findings()
    assert row == (
        "warning",
        "old snapshot",
        "forgotten",
        "61 seconds without cleanup: a prepared transaction of role postgres in database "
        f"{doctor_db.name} keeps VACUUM from removing dead rows",
        "SELECT * FROM pg_prepared_xacts WHERE gid = 'forgotten';"
        "  -- to roll it back (or use COMMIT PREPARED): ROLLBACK PREPARED 'forgotten';",
    )
    assert "|forgotten|" in doctor_db.paste(row[4])
    assert doctor_db.findings() == [row]
    doctor_db.paste(behind(row[4]))
    assert doctor_db.findings() == []


@pytest.mark.parametrize("slot", ["", "SLOT standby_1"])
def test_a_long_query_on_a_standby_is_reported_as_an_old_snapshot(
    doctor_db: DoctorDatabase, slot: str
) -> None:
    """[doctor] With hot_standby_feedback, the primary keeps the rows that the query needs."""
    [(wal, xid)] = doctor_db.run("""
        SELECT pg_current_wal_flush_lsn()::text, pg_current_xact_id()::text
        FROM pg_create_physical_replication_slot('standby_1', true)""")
    url = f"{doctor_db.url}?replication=true&application_name=standby_1"
    standby = pq.PGconn.connect(url.encode())
    standby.exec_(f"START_REPLICATION {slot} {wal}".encode())

    def tell(xid: int) -> None:
        standby.put_copy_data(b"h" + struct.pack("!qIIII", 0, xid, 0, 0, 0))
        standby.flush()

    tell(int(xid))
    until(
        lambda: doctor_db.run("""
            SELECT 1 FROM pg_replication_slots WHERE xmin IS NOT NULL
            UNION ALL SELECT 1 FROM pg_stat_replication WHERE backend_xmin IS NOT NULL""")
    )
    assert doctor_db.findings() == []
    doctor_db.run("""
        CREATE TEMPORARY TABLE t (i int);
        DO $$ BEGIN
          FOR n IN 1..100001 LOOP
            BEGIN INSERT INTO t VALUES (n); EXCEPTION WHEN division_by_zero THEN END;
          END LOOP;
        END $$""")
    assert doctor_db.findings() == [
        (
            "warning",
            "old snapshot",
            "standby_1",
            "a query on this standby (with hot_standby_feedback) keeps VACUUM from removing "
            "dead rows",
            "-- to find the query, run this on the standby:  "
            "SELECT * FROM pg_stat_activity ORDER BY age(backend_xmin) DESC NULLS LAST LIMIT 1;",
        )
    ]
    tell(0)  # the query has ended
    until(lambda: doctor_db.findings() == [])
    standby.finish()
    until(lambda: doctor_db.run("SELECT 1 FROM pg_replication_slots WHERE NOT active"))
    doctor_db.run("SELECT pg_drop_replication_slot('standby_1')")


def test_the_slot_of_a_disconnected_standby_is_reported_as_an_old_snapshot(
    doctor_db: DoctorDatabase,
) -> None:
    """[doctor] The slot keeps the xmin that the standby sent with hot_standby_feedback."""
    [(wal, xid)] = doctor_db.run("""
        SELECT pg_current_wal_flush_lsn()::text, pg_current_xact_id()::text
        FROM pg_create_physical_replication_slot('standby_1', true)""")
    standby = pq.PGconn.connect(f"{doctor_db.url}?replication=true".encode())
    assert (
        standby.exec_(f"START_REPLICATION SLOT standby_1 {wal}".encode()).status
        == pq.ExecStatus.COPY_BOTH
    )
    standby.put_copy_data(b"h" + struct.pack("!qIIII", 0, int(xid), 0, 0, 0))
    standby.flush()
    until(lambda: doctor_db.run("SELECT 1 FROM pg_replication_slots WHERE xmin IS NOT NULL"))
    assert doctor_db.findings() == []
    standby.finish()
    until(lambda: doctor_db.run("SELECT 1 FROM pg_replication_slots WHERE NOT active"))

    known = doctor_db.db.info.server_version >= 170000
    since = "inactive_since" if known else "clock_timestamp()"
    doctor_db.wait(61, since=f"SELECT {since} FROM pg_replication_slots")
    [row] = doctor_db.findings()
    assert row == (
        "warning",
        "old snapshot",
        "standby_1",
        f"{'61 seconds without cleanup: ' if known else ''}an inactive replication slot keeps "
        "VACUUM from removing dead rows",
        "SELECT * FROM pg_replication_slots WHERE slot_name = 'standby_1';"
        "  -- to drop the slot: SELECT pg_drop_replication_slot('standby_1');",
    )
    assert "standby_1|" in doctor_db.paste(row[4])
    assert doctor_db.findings() == [row]
    doctor_db.paste(behind(row[4]))
    assert doctor_db.findings() == []


# -- tables, indexes, the server ------------------------------------------------------------------


def test_a_bloated_table_is_reported_only_without_an_old_snapshot(
    doctor_db: DoctorDatabase,
) -> None:
    """[doctor]"""
    with connect(doctor_db) as holder:
        holder.execute("BEGIN; CREATE TABLE t ()")
        pid = holder.info.backend_pid
        doctor_db.run("ALTER TABLE alkstore._job SET (autovacuum_enabled = off)")
        doctor_db.run("""
            BEGIN;
            SELECT alkstore.enqueue_batch('q', ('[1' || repeat(',1', 200000) || ']')::json);
            ROLLBACK""")  # fmt: skip
        doctor_db.run("ANALYZE alkstore._job")  # updates the count of dead rows
        doctor_db.wait(61, since=f"SELECT xact_start FROM pg_stat_activity WHERE pid = {pid}")
        assert [finding for _, finding, *_ in doctor_db.findings()] == [
            "old snapshot",
            "no autovacuum",
        ]
    until(lambda: [row[1] for row in doctor_db.findings()] == ["no autovacuum", "bloated table"])
    off, bloat = doctor_db.findings()
    assert bloat == (
        "warning",
        "bloated table",
        "_job",
        "the table has 200001 dead rows and 0 live rows",
        "VACUUM (ANALYZE) alkstore._job;",
    )
    doctor_db.paste(bloat[4])
    until(lambda: doctor_db.findings() == [off])  # the statistics lag before PostgreSQL 15
    assert off == (
        "critical",
        "no autovacuum",
        "_job",
        "autovacuum is off for this table, so dead rows accumulate and slow down claims",
        "ALTER TABLE alkstore._job RESET (autovacuum_enabled);",
    )
    doctor_db.paste(off[4])
    assert doctor_db.findings() == []


def test_a_bloated_index_is_reported_and_the_remedy_rebuilds_it(doctor_db: DoctorDatabase) -> None:
    """[doctor] A low fillfactor simulates the nearly empty pages that many deletions leave."""
    doctor_db.run("ALTER INDEX alkstore._job_ready SET (fillfactor = 10)")
    doctor_db.run("""
        SELECT alkstore.enqueue_batch(repeat('q', 255), ('[1' || repeat(',1', 39999) || ']')::json);
        REINDEX INDEX alkstore._job_ready;
        ALTER INDEX alkstore._job_ready RESET (fillfactor)""")  # fmt: skip
    doctor_db.run("ANALYZE alkstore._job")
    [row] = until(doctor_db.findings)
    size = doctor_db.run("SELECT pg_size_pretty(pg_relation_size('alkstore._job_ready'))")[0][0]
    assert row == (
        "warning",
        "bloated index",
        "_job_ready",
        f"the index takes {size} for 40000 rows",
        "REINDEX INDEX CONCURRENTLY alkstore._job_ready;",
    )
    doctor_db.paste(row[4])
    assert doctor_db.findings() == []


def test_an_invalid_index_from_an_interrupted_reindex_is_reported(
    doctor_db: DoctorDatabase,
) -> None:
    """[doctor]"""
    interrupt = """
        SELECT pg_cancel_backend(pid) FROM pg_stat_activity
        WHERE datname = current_database() AND wait_event_type = 'Lock'"""
    with ThreadPoolExecutor(1) as pool, connect(doctor_db) as holder:
        holder.execute("BEGIN; LOCK TABLE alkstore._lock IN ROW EXCLUSIVE MODE")
        reindex = pool.submit(doctor_db.run, "REINDEX INDEX CONCURRENTLY alkstore._lock_pkey")
        until(lambda: holder.execute(interrupt).fetchall())
        with pytest.raises(psycopg.errors.QueryCanceled):
            reindex.result()
    detail = (
        "a failed CREATE INDEX or REINDEX CONCURRENTLY left this index invalid;"
        " it slows down writes, and queries cannot use it"
    )
    left = (
        "critical",
        "broken index",
        "_lock_pkey_ccnew",
        detail,
        "DROP INDEX alkstore._lock_pkey_ccnew;",
    )
    assert doctor_db.findings() == [left]
    doctor_db.paste(left[4])
    assert doctor_db.findings() == []
    # Simulate a crash in the last steps of the same command.
    doctor_db.run(
        "UPDATE pg_index SET indisvalid = false WHERE indexrelid = 'alkstore._job_due'::regclass"
    )
    ours = (
        "critical",
        "broken index",
        "_job_due",
        detail,
        "REINDEX INDEX CONCURRENTLY alkstore._job_due;",
    )
    assert doctor_db.findings() == [ours]
    doctor_db.paste(ours[4])
    assert doctor_db.findings() == []


def test_disabled_autovacuum_on_the_server_is_reported(doctor_db: DoctorDatabase) -> None:
    """[doctor]"""
    doctor_db.run("ALTER SYSTEM SET autovacuum = off")
    doctor_db.run("SELECT pg_reload_conf()")
    until(lambda: doctor_db.findings())
    [row] = doctor_db.findings()
    assert row == (
        "critical",
        "no autovacuum",
        "autovacuum",
        "this setting is off, so dead rows accumulate and slow down claims",
        "ALTER SYSTEM SET autovacuum = on;  -- then reload the configuration: SELECT "
        "pg_reload_conf();",
    )
    doctor_db.paste(row[4])
    doctor_db.paste(behind(row[4]))
    until(lambda: not doctor_db.findings())


def test_a_listener_that_fills_the_notify_queue_is_reported() -> None:
    """[doctor] The queue has 512 kB here; before PostgreSQL 17 it always has 8 GB."""
    with Server(18, settings={"max_notify_queue_pages": "64"}) as server:
        doctor_db = DoctorDatabase(server)
        with connect(doctor_db) as listener:
            listener.execute("LISTEN news")
            listener.execute("BEGIN")
            listener.execute("SELECT 1")
            for n in range(10):
                doctor_db.run(f"SELECT pg_notify('news', '{n}' || repeat('x', 7000))")
            [row] = doctor_db.findings()
            assert row == (
                "warning",
                "notify queue",
                "the server",
                "the NOTIFY queue is 14% full because a listening session is in a long transaction;"
                " wake-up notifications are skipped from 90%, and notify() fails at 100%",
                "SELECT * FROM pg_stat_activity WHERE xact_start IS NOT NULL ORDER BY xact_start;"
                "  -- to terminate a session, replace PID with its pid: SELECT "
                "pg_terminate_backend(PID);",
            )
            pid = doctor_db.paste(row[4]).split("|")[2]
            assert pid == str(listener.info.backend_pid)
            for n in range(30):
                doctor_db.run(f"SELECT pg_notify('news', '{n}' || repeat('x', 7000))")
            assert [severity for severity, *_ in doctor_db.findings()] == ["critical"]
            doctor_db.paste(behind(row[4]).replace("PID", pid))
            until(lambda: not doctor_db.findings())
        doctor_db.db.close()


def test_doctor_is_estimated_too_cheap_for_jit_compilation(pg_url):
    """Compiling this query takes about 50 times as long as running it."""
    with psycopg.connect(pg_url) as connection:
        [([explained],)] = connection.execute("EXPLAIN (FORMAT JSON) TABLE alkstore.doctor")
        [(threshold,)] = connection.execute("SELECT current_setting('jit_above_cost')::float8")
    assert explained["Plan"]["Total Cost"] < threshold / 2


def test_ten_thousand_calendars_do_not_make_doctor_costly_enough_for_jit(pg_url):
    with psycopg.connect(pg_url) as connection:
        connection.execute("""
            SELECT count(alkstore.set_schedule('s' || n, 'daily', 'q', '1', run_times => ARRAY(
                SELECT now() + make_interval(days => d) FROM generate_series(1, 40) d)))
            FROM generate_series(1, 10000) n""")
        connection.execute("ANALYZE")
        [([explained],)] = connection.execute("EXPLAIN (FORMAT JSON) TABLE alkstore.doctor")
        [(threshold,)] = connection.execute("SELECT current_setting('jit_above_cost')::float8")
    assert explained["Plan"]["Total Cost"] < threshold
