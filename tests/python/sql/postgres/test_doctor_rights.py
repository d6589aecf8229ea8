"""The doctor's findings about privileges and names, and which roles can see them."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import psycopg
import pytest
from psycopg.sql import SQL, Identifier

from alkstore.engines.installers import installer
from tests.python.helpers.catalog import snapshot
from tests.python.helpers.doctor import Patient


@pytest.fixture
def clerk(patient: Patient) -> Iterator[psycopg.Connection]:
    """A role that may nothing, logged in."""
    patient.run("CREATE ROLE clerk LOGIN")
    with psycopg.connect(patient.url.replace("postgres@", "clerk@"), autocommit=True) as connection:
        yield connection
    patient.run("DROP OWNED BY clerk CASCADE")
    patient.run("DROP ROLE clerk")


SHORT_SIGHT = (
    "notice",
    "short sight",
    "clerk",
    "this role lacks pg_monitor, so problems caused by the sessions of other roles may not be "
    "reported",
    "GRANT pg_monitor TO clerk;",
)


def test_a_viewer_of_a_fresh_installation(patient: Patient, clerk: psycopg.Connection) -> None:
    """[doctor] Nothing is wrong, but that he cannot see all."""
    assert patient.run("TABLE alkstore.doctor") == []
    patient.run("SELECT alkstore.grant_viewer('clerk')")
    assert clerk.execute("TABLE alkstore.doctor").fetchall() == [SHORT_SIGHT]
    patient.paste(SHORT_SIGHT[4])
    assert clerk.execute("TABLE alkstore.doctor").fetchall() == []


def test_it_holds_up_nobody(patient: Patient) -> None:
    """[doctor]"""
    with patient.db.transaction():
        patient.run("TABLE alkstore.doctor")
        modes = patient.run("""
            SELECT DISTINCT mode FROM pg_locks
            WHERE locktype = 'relation' AND pid = pg_backend_pid()""")
        assert modes == [("AccessShareLock",)]
        xid = patient.run("SELECT pg_current_xact_id_if_assigned()")
        assert xid == [(None,)]


@pytest.mark.parametrize("schema", ["jobs", "Jobs-2 %s's $$"])
def test_a_plain_owner_and_another_schema(
    patient: Patient, clerk: psycopg.Connection, schema: str
) -> None:
    """[doctor]"""
    patient.run(f"GRANT CREATE ON DATABASE {patient.name} TO clerk")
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
    patient.paste(paused[4])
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
def test_a_role_that_lacks_a_right(
    patient: Patient, clerk: psycopg.Connection, kind: str, right: str, severity: str
) -> None:
    """[doctor]"""
    patient.run(f"SELECT alkstore.grant_{kind}('clerk')")
    assert patient.ill() == []
    patient.run(f"REVOKE ALL ON {right} FROM clerk")
    [row] = patient.ill()
    name = right.rpartition(".")[2]
    remedy = f"SELECT alkstore.grant_{kind}('clerk');"
    assert row == (
        severity,
        "missing grants",
        "clerk",
        f"this {kind} role has no privilege on {name}",
        remedy,
    )
    patient.paste(remedy)
    assert patient.ill() == []


def test_rights_that_were_granted_by_hand(patient: Patient, clerk: psycopg.Connection) -> None:
    """[doctor] Few rights may be meant; but a view alone cannot be read."""
    patient.run("GRANT USAGE ON SCHEMA alkstore TO clerk")
    patient.run("GRANT EXECUTE ON FUNCTION alkstore.enqueue TO clerk")
    assert patient.ill() == []
    patient.run("GRANT SELECT ON alkstore.queue_stats TO clerk")
    with pytest.raises(psycopg.errors.InsufficientPrivilege, match="_now"):
        clerk.execute("SELECT * FROM alkstore.queue_stats")
    remedy = "SELECT alkstore.grant_viewer('clerk');"
    lacks = (
        "_doctor_jobs, _now, _rights, activity, consumers, dead_jobs, doctor, jobs, locks, "
        "schedules, streams, version, workers"
    )
    assert patient.ill() == [
        (
            "warning",
            "missing grants",
            "clerk",
            f"this viewer role has no privilege on {lacks}",
            remedy,
        )
    ]
    patient.paste(remedy)
    assert patient.ill() == []
    clerk.execute("SELECT * FROM alkstore.queue_stats")


def test_what_everybody_may(patient: Patient) -> None:
    """[doctor]"""
    patient.run("GRANT EXECUTE ON FUNCTION alkstore.cancel, alkstore.discard TO PUBLIC")
    patient.run("GRANT SELECT ON alkstore._job TO PUBLIC")
    calls, tables = patient.ill()
    assert calls == (
        "warning",
        "open to everybody",
        "functions",
        "every role with USAGE on the schema can use cancel, discard",
        "REVOKE ALL ON ALL FUNCTIONS IN SCHEMA alkstore FROM PUBLIC;",
    )
    assert tables == (*calls[:2], "tables", "every role with USAGE on the schema can use _job",
        "REVOKE ALL ON ALL TABLES IN SCHEMA alkstore FROM PUBLIC;")  # fmt: skip
    patient.paste(calls[4])
    assert patient.ill() == [tables]
    patient.paste(tables[4])
    assert patient.ill() == []


def test_a_clock_that_a_test_has_left(patient: Patient) -> None:
    """[doctor] The remedy makes the very function that was installed."""
    before = snapshot(patient.db)
    patient.wait(0, since="SELECT '2001-09-09 01:46:40Z'::timestamptz")
    [(severity, finding, subject, detail, remedy)] = patient.run("TABLE alkstore.doctor")
    assert (severity, finding, subject) == ("critical", "wrong clock", "_now")
    assert detail.startswith(
        "a test clock is installed: it returns 2001-09-09 01:46:40+00, but the server time is 2"
    )
    patient.paste(remedy)
    assert patient.run("TABLE alkstore.doctor") == []
    assert snapshot(patient.db) == before


# -- names that a producer chose ------------------------------------------------------------------

# Each would make a table, or a file, if psql took any of it for a statement or a command.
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


def test_no_name_gets_a_word_in(
    patient: Patient, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """[doctor]"""
    monkeypatch.chdir(tmp_path)  # a name has no place for a long path
    claim = "SELECT alkstore.claim(%s, 'w', 9)"
    patient.wait(0)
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
            patient.db.execute(statement.encode(), [name])
    patient.wait(10)
    for name in EVIL:
        patient.db.execute(claim, [name])
        patient.db.execute("SELECT alkstore.enqueue(%s, '1')", [name])
    patient.wait(7200)

    found = patient.ill()
    for name in EVIL:
        assert {finding for _, finding, subject, *_ in found if subject == name} == TROUBLES
    for name in EVIL:
        patient.db.execute("SELECT alkstore.pause(%s)", [name])
    found += [row for row in patient.ill() if row[1] == "paused"]
    assert len(found) == len(EVIL) * (len(TROUBLES) + 1)

    remedies = "\n".join(remedy for *_, remedy in found)
    assert len(remedies.splitlines()) == len(found)
    variables = ("-v", "evil='; CREATE TABLE evil (); --")
    patient.paste(f"SET standard_conforming_strings = off;\n{remedies}", *variables)
    left = TROUBLES - {"unswept", "unpruned", "overdue schedule"}
    assert {finding for _, finding, *_ in patient.ill()} == left
    patient.paste(remedies, *variables)
    assert patient.run("SELECT relname FROM pg_class WHERE relname = 'evil'") == []
    assert not Path("evil").exists()
