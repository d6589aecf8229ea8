"""The doctor's findings about privileges and names, and which roles can see them."""

from collections.abc import Iterator
from pathlib import Path

import psycopg
import pytest
from psycopg.sql import SQL, Identifier

from alkstore._engines.installers import installer
from tests.python.helpers.catalog import snapshot
from tests.python.helpers.doctor import DoctorDatabase

pytestmark = pytest.mark.slow


@pytest.fixture
def clerk(doctor_db: DoctorDatabase) -> Iterator[psycopg.Connection]:
    """A connection of a role without any privileges."""
    doctor_db.run("CREATE ROLE clerk LOGIN")
    with psycopg.connect(
        doctor_db.url.replace("postgres@", "clerk@"), autocommit=True
    ) as connection:
        yield connection
    doctor_db.run("DROP OWNED BY clerk CASCADE")
    doctor_db.run("DROP ROLE clerk")


SHORT_SIGHT = (
    "notice",
    "short sight",
    "clerk",
    "this role lacks pg_monitor, so problems caused by the sessions of other roles may not be "
    "reported",
    "GRANT pg_monitor TO clerk;",
)


def test_a_viewer_of_a_new_installation_sees_only_that_it_lacks_pg_monitor(
    doctor_db: DoctorDatabase, clerk: psycopg.Connection
) -> None:
    """[doctor]"""
    assert doctor_db.run("TABLE alkstore.doctor") == []
    doctor_db.run("SELECT alkstore.grant_viewer('clerk')")
    assert clerk.execute("TABLE alkstore.doctor").fetchall() == [SHORT_SIGHT]
    doctor_db.paste(SHORT_SIGHT[4])
    assert clerk.execute("TABLE alkstore.doctor").fetchall() == []


def test_the_doctor_takes_only_share_locks_and_no_transaction_id(doctor_db: DoctorDatabase) -> None:
    """[doctor]"""
    with doctor_db.db.transaction():
        doctor_db.run("TABLE alkstore.doctor")
        modes = doctor_db.run("""
            SELECT DISTINCT mode FROM pg_locks
            WHERE locktype = 'relation' AND pid = pg_backend_pid()""")
        assert modes == [("AccessShareLock",)]
        xid = doctor_db.run("SELECT pg_current_xact_id_if_assigned()")
        assert xid == [(None,)]


@pytest.mark.parametrize("schema", ["jobs", "Jobs-2 %s's $$"])
def test_the_doctor_works_for_an_ordinary_owner_in_another_schema(
    doctor_db: DoctorDatabase, clerk: psycopg.Connection, schema: str
) -> None:
    """[doctor]"""
    doctor_db.run(f"GRANT CREATE ON DATABASE {doctor_db.name} TO clerk")
    clerk.execute("SELECT set_config('alkstore.schema', %s, false)", [schema])
    clerk.execute(installer("postgres").encode())
    doctor = SQL("TABLE {}").format(Identifier(schema, "doctor"))
    assert clerk.execute(doctor).fetchall() == [SHORT_SIGHT]
    for statement in (
        "SELECT {}.pause('q'), {}.enqueue('q', '1')",
        "UPDATE {}._job SET run_at = now() - '125m'::interval, created_at = '2001-01-01'",
    ):
        clerk.execute(SQL(statement).format(*[Identifier(schema)] * statement.count("{}")))
    paused, _ = clerk.execute(doctor).fetchall()
    name = Identifier(schema).as_string() if schema != "jobs" else schema
    assert paused[1:] == (
        "paused",
        "q",
        "2 hours waiting in a paused queue: 1 job is ready to run",
        f"SELECT {name}.resume('q');",
    )
    doctor_db.paste(paused[4])
    assert [row[1] for row in clerk.execute(doctor)] == ["no worker", "short sight"]


@pytest.mark.parametrize(
    ("kind", "right", "severity"),
    [
        ("worker", "FUNCTION alkstore.heartbeat", "critical"),
        ("producer", "FUNCTION alkstore.publish", "critical"),
        ("scheduler", "alkstore.locks", "critical"),
        ("operator", "FUNCTION alkstore.ack", "critical"),
        ("viewer", "alkstore.doctor", "warning"),
    ],
)
def test_a_role_that_lacks_a_privilege_is_reported(
    doctor_db: DoctorDatabase, clerk: psycopg.Connection, kind: str, right: str, severity: str
) -> None:
    """[doctor]"""
    doctor_db.run(f"SELECT alkstore.grant_{kind}('clerk')")
    assert doctor_db.findings() == []
    doctor_db.run(f"REVOKE ALL ON {right} FROM clerk")
    [row] = doctor_db.findings()
    name = right.rpartition(".")[2]
    remedy = f"SELECT alkstore.grant_{kind}('clerk');"
    assert row == (
        severity,
        "missing grants",
        "clerk",
        f"this {kind} role has no privilege on {name}",
        remedy,
    )
    doctor_db.paste(remedy)
    assert doctor_db.findings() == []


def test_an_application_is_not_an_incomplete_producer_or_operator(
    doctor_db: DoctorDatabase, clerk: psycopg.Connection
) -> None:
    """[doctor]"""
    for kind in ("application", "worker", "viewer", "scheduler", "producer"):
        doctor_db.run(f"SELECT alkstore.grant_{kind}('clerk')")
        assert doctor_db.findings() == [], kind


def test_manual_grants_are_reported_only_if_they_are_unusable(
    doctor_db: DoctorDatabase, clerk: psycopg.Connection
) -> None:
    """[doctor] A narrow grant may be deliberate, but SELECT alone is not enough to read a view."""
    doctor_db.run("GRANT USAGE ON SCHEMA alkstore TO clerk")
    doctor_db.run("GRANT EXECUTE ON FUNCTION alkstore.enqueue TO clerk")
    assert doctor_db.findings() == []
    doctor_db.run("GRANT SELECT ON alkstore.queue_stats TO clerk")
    with pytest.raises(psycopg.errors.InsufficientPrivilege, match=r"_now|_running_handlers"):
        clerk.execute("SELECT * FROM alkstore.queue_stats")
    remedy = "SELECT alkstore.grant_viewer('clerk');"
    lacks = (
        "_doctor_jobs, _held_by_keys, _held_claims, _held_queues, _jobs_by_claim, _jobs_by_death, "
        "_jobs_by_due, _jobs_by_error, _jobs_by_expiry, _jobs_by_id, _jobs_by_notice, "
        "_jobs_by_queue_death, _jobs_by_retry, _jobs_by_serial_key, _jobs_by_stand_in, _now, "
        "_postponed_parents, _rights, _running_handlers, _summarize_durations, _task_name, "
        "activity, backlog_history, batches, child_jobs, consumers, dead_job_details, dead_jobs, "
        "doctor, finished_job_details, get_batch, get_child_results, get_history, "
        "get_idempotency_key, get_job, get_status, idempotency_keys, job_history, jobs, "
        "limit_usage, limits, live_job_details, locks, planned_runs, queue_settings, queue_totals, "
        "schedule_details, schedule_status, schedules, shared_limits, streams, task_activity, "
        "task_stats, tenant_stats, version, workers"
    )
    assert doctor_db.findings() == [
        (
            "warning",
            "missing grants",
            "clerk",
            f"this viewer role has no privilege on {lacks}",
            remedy,
        )
    ]
    doctor_db.paste(remedy)
    assert doctor_db.findings() == []
    clerk.execute("SELECT * FROM alkstore.queue_stats")


def test_privileges_granted_to_public_are_reported(doctor_db: DoctorDatabase) -> None:
    """[doctor]"""
    doctor_db.run("GRANT EXECUTE ON FUNCTION alkstore.cancel, alkstore.discard TO PUBLIC")
    doctor_db.run("GRANT SELECT ON alkstore._job TO PUBLIC")
    calls, tables = doctor_db.findings()
    assert calls == (
        "warning",
        "open to everybody",
        "functions",
        "every role with USAGE on the schema can use cancel, discard",
        "REVOKE ALL ON ALL ROUTINES IN SCHEMA alkstore FROM PUBLIC;",
    )
    assert tables == (*calls[:2], "tables", "every role with USAGE on the schema can use _job",
        "REVOKE ALL ON ALL TABLES IN SCHEMA alkstore FROM PUBLIC;")  # fmt: skip
    doctor_db.paste(calls[4])
    assert doctor_db.findings() == [tables]
    doctor_db.paste(tables[4])
    assert doctor_db.findings() == []


def test_a_leftover_test_clock_is_reported(doctor_db: DoctorDatabase) -> None:
    """[doctor] The remedy restores exactly the function that was installed."""
    before = snapshot(doctor_db.db)
    doctor_db.wait(0, since="SELECT '2001-09-09 01:46:40Z'::timestamptz")
    [(severity, finding, subject, detail, remedy)] = doctor_db.run("TABLE alkstore.doctor")
    assert (severity, finding, subject) == ("critical", "wrong clock", "_now")
    assert detail.startswith(
        "a test clock is installed: it returns 2001-09-09 01:46:40+00, but the server time is 2"
    )
    doctor_db.paste(remedy)
    assert doctor_db.run("TABLE alkstore.doctor") == []
    assert snapshot(doctor_db.db) == before


# -- untrusted names in remedies -------------------------------------------------------------------

# Each name would create a table or a file if psql ran any part of it as a statement or a command.
EVIL = [
    "x\nCREATE TABLE evil ();",
    "x\r\n\\! touch evil\n",
    "x'; CREATE TABLE evil (); --",
    "x\\'; CREATE TABLE evil (); --",
    "\\",
    "x*/ ; CREATE TABLE evil (); /*",
    '"; CREATE TABLE evil (); --',
    "x\\; CREATE TABLE evil (); \\g",
    "x :evil :'evil' :\"evil\" `touch evil`",
    "$$; CREATE TABLE evil (); $$",
    "%s %1$s %I %L %",
    "x\x1b[201~\x7f\x9b\u2028CREATE TABLE evil ();",
    "…",
]
TROUBLES = {
    *("falls behind", "lost workers", "deadly job", "long job", "unswept", "unpruned"),
    *("dead letters", "overdue schedule", "idle consumer"),
}


def test_names_cannot_inject_sql_or_commands_into_remedies(
    doctor_db: DoctorDatabase, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """[doctor]"""
    monkeypatch.chdir(tmp_path)  # a name is too short to hold an absolute path
    claim = "SELECT alkstore.claim(%s, 'w', 9)"
    doctor_db.wait(0)
    for name in EVIL:
        for statement in (
            "SELECT alkstore.enqueue(%s, '1')",
            "SELECT alkstore.enqueue(%s, '1', dead_letter_retention_s => 1)",
            "SELECT alkstore.fail(queue, job_id, attempt) FROM alkstore.claim(%s, 'w', 2)",
            "SELECT alkstore.enqueue(%s, '1', visibility_timeout_s => 9999)",
            "SELECT alkstore.enqueue(%s, '1', visibility_timeout_s => 1)",
            claim,
            "SELECT alkstore.enqueue(%s, '1', expires_s => 1)",
            "SELECT alkstore.schedule(%s, '@every 1h', 'q', '1')",
            "SELECT alkstore.subscribe(%s, 'c')",
            "SELECT alkstore.publish(%s, '1')",
        ):
            doctor_db.db.execute(statement.encode(), [name])
    doctor_db.wait(10)
    for name in EVIL:
        doctor_db.db.execute(claim, [name])
        doctor_db.db.execute("SELECT alkstore.enqueue(%s, '1')", [name])
    doctor_db.wait(7200)

    found = doctor_db.findings()
    for name in EVIL:
        assert {finding for _, finding, subject, *_ in found if subject == name} == TROUBLES
    for name in EVIL:
        doctor_db.db.execute("SELECT alkstore.pause(%s)", [name])
    found += [row for row in doctor_db.findings() if row[1] == "paused"]
    assert len(found) == len(EVIL) * (len(TROUBLES) + 1)

    remedies = "\n".join(remedy for *_, remedy in found)
    assert len(remedies.splitlines()) == len(found)
    variables = ("-v", "evil='; CREATE TABLE evil (); --")
    doctor_db.paste(f"SET standard_conforming_strings = off;\n{remedies}", *variables)
    left = TROUBLES - {"unswept", "unpruned", "overdue schedule"}
    assert {finding for _, finding, *_ in doctor_db.findings()} == left
    doctor_db.paste(remedies, *variables)
    assert doctor_db.run("SELECT relname FROM pg_class WHERE relname = 'evil'") == []
    assert not Path("evil").exists()
