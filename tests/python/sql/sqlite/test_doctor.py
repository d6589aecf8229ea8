"""The doctor's remedies work in the sqlite3 shell, both piped in and typed at a terminal.

The findings themselves are tested in tests/sql/sqlite/ops/doctor.sql.
"""

import os
import pty
import sqlite3
import subprocess
from collections.abc import Callable, Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from alkstore._engines.installers import installer
from tests.python.helpers.doctor import behind

pytestmark = pytest.mark.slow

Shell = Callable[[Path, list[str]], str]


class DoctorDatabase:
    """A database in which tests cause problems for a queue, schedule or stream of any name."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self.db = sqlite3.connect(path, isolation_level=None, timeout=10)
        self.db.executescript(installer("sqlite"))

    def run(self, sql: str, *values: Any) -> list[Any]:
        return self.db.execute(sql, values).fetchall()

    def findings(self) -> list[Any]:
        return self.run("SELECT * FROM alkstore_doctor")

    def schema(self) -> list[Any]:
        return self.run("SELECT type, name, sql FROM sqlite_schema ORDER BY type, name")

    def set_back(self, seconds: int) -> None:
        """Set alkstore's clock back, so that the next calls appear to have happened long ago."""
        self.run("DROP VIEW __alkstore_clock")
        self.run(f"CREATE VIEW __alkstore_clock(now) AS SELECT unixepoch() - {seconds}")

    def neglect(self, name: str) -> None:
        """Cause the findings in TROUBLES for a queue, schedules and a stream with this name."""

        def enqueue(**options: Any) -> None:
            columns = ", ".join(["queue", "payload", *options])
            marks = ", ?" * len(options)
            self.run(
                f"INSERT INTO alkstore_enqueue({columns}) VALUES (?, '1'{marks})",
                *(name, *options.values()),
            )

        def claim(worker_id: str) -> None:
            self.run(
                "INSERT INTO alkstore_claim(queue, worker_id, n) VALUES (?, ?, 9)", name, worker_id
            )

        self.set_back(9000)
        for retention_s in (None, 1):
            enqueue(dead_letter_retention_s=retention_s)
        claim("w")
        self.run("""
            INSERT INTO alkstore_fail(queue, job_id, attempt, error)
            SELECT queue, job_id, attempt, 'no such address' FROM alkstore_claimed""")
        enqueue(visibility_timeout_s=9999)
        enqueue(visibility_timeout_s=1)
        claim("v")
        enqueue(expires_s=1)
        for kind in ("overdue", "failing"):
            self.run(
                "INSERT INTO alkstore_schedule(name, spec, queue, payload)"
                " VALUES (?, '@every 10m', 'done', '1')",
                kind + name,
            )
        self.run(
            "INSERT INTO __alkstore_schedule_failed(name, error) VALUES (?, 'full')",
            "failing" + name,
        )
        self.run("INSERT INTO alkstore_subscribe(stream, consumer) VALUES (?, 'c')", name)
        self.run("INSERT INTO alkstore_publish(stream, payload) VALUES (?, '1')", name)
        self.set_back(8980)
        claim("w")
        enqueue()
        self.set_back(0)


@pytest.fixture
def doctor_db(tmp_path: Path) -> Iterator[DoctorDatabase]:
    doctor_db = DoctorDatabase(tmp_path / "app.db")
    with closing(doctor_db.db):
        yield doctor_db


def piped(path: Path, lines: list[str]) -> str:
    done = subprocess.run(
        ["sqlite3", path],
        input="".join(f"{line}\n" for line in lines).encode(),
        capture_output=True,
        env=os.environ | {"HOME": str(path.parent)},
    )
    assert done.stderr == b""
    return done.stdout.decode()


def typed(path: Path, lines: list[str]) -> str:
    """Type each line at the shell's prompt in a terminal, where control characters take effect."""
    ours, theirs = pty.openpty()

    def answer(line: str) -> str:
        told = b""  # may end in the middle of a character
        os.write(ours, line.encode())
        while not told.endswith(b"sqlite> "):
            assert not told.endswith(b"...> "), f"not a whole statement: {line}"
            told += os.read(ours, 65536)
        return told.decode().partition("\n")[2].removesuffix("sqlite> ").replace("\r", "")

    environment = os.environ | {"HOME": str(path.parent), "TERM": "dumb"}
    with subprocess.Popen(
        ["sqlite3", path], stdin=theirs, stdout=theirs, stderr=theirs, env=environment
    ):
        os.close(theirs)
        try:
            answer("")
            answers = "".join(answer(f"{line}\n") for line in lines)
        finally:
            os.close(ours)  # ends the shell
    assert "rror" not in answers
    return answers


@pytest.fixture(params=[piped, typed])
def shell(request: pytest.FixtureRequest) -> Shell:
    shell: Shell = request.param
    return shell


TROUBLES = [
    (
        "critical",
        "failing schedule",
        "failing",
        "2 hours overdue: the job could not be enqueued: full",
    ),
    ("critical", "overdue schedule", "overdue", "2 hours overdue: no scheduler is running"),
    ("warning", "dead letters", "", "1 dead job, with the error: no such address"),
    (
        "warning",
        "deadly job",
        "",
        "job 4 was claimed 2 times with no result and may be crashing its worker (last claimed "
        "by w)",
    ),
    ("warning", "falls behind", "", "2 hours behind: 2 jobs are ready to run"),
    ("warning", "lost workers", "", "2 hours since a lease expired: w did not finish 1 job"),
    ("warning", "unswept", "", "1 expired job has not been moved to the dead-letter queue"),
    ("notice", "idle consumer", "", "2 hours idle: c has 1 unread event"),
    ("notice", "long job", "", "2 hours running: job 3 is still being processed by v"),
    ("notice", "unpruned", "", "1 dead job is past the retention period"),
]


def behind_them(remedies: list[str]) -> list[str]:
    """Return the optional statements that the remedies offer in their trailing comments."""
    return [sql for remedy in remedies if (sql := behind(remedy)).startswith("INSERT")]


def test_the_remedies_resolve_the_findings(doctor_db: DoctorDatabase, shell: Shell) -> None:
    """[doctor] Run the remedies, then the statements in their comments, and then a claim."""
    doctor_db.neglect("q")
    found = doctor_db.findings()
    assert [row[:4] for row in found] == [
        (severity, finding, before + "q", detail) for severity, finding, before, detail in TROUBLES
    ]
    remedies = [remedy for *_, remedy in found]
    shell(doctor_db.path, remedies)
    rest = doctor_db.findings()
    gone = {"failing schedule", "overdue schedule", "unswept", "unpruned"}
    assert [row[1] for row in rest] == [row[1] for row in found if row[1] not in gone]
    shell(doctor_db.path, behind_them(remedies))
    assert [row[1] for row in doctor_db.findings()] == ["no worker"]
    doctor_db.run("INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 9)")
    assert doctor_db.findings() == []


def test_the_remedy_resumes_a_paused_queue(doctor_db: DoctorDatabase, shell: Shell) -> None:
    """[doctor]"""
    doctor_db.set_back(9000)
    doctor_db.run("INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1')")
    doctor_db.run("INSERT INTO alkstore_pause(queue) VALUES ('q')")
    doctor_db.set_back(0)
    [(severity, finding, subject, detail, remedy)] = doctor_db.findings()
    assert (severity, finding, subject, detail) == (
        "notice",
        "paused",
        "q",
        "2 hours waiting in a paused queue: 1 job is ready to run",
    )
    shell(doctor_db.path, [remedy])
    assert [row[1] for row in doctor_db.findings()] == ["no worker"]


def test_a_leftover_test_clock_is_reported(doctor_db: DoctorDatabase, shell: Shell) -> None:
    """[doctor] The remedy restores exactly the view that was installed."""
    before = doctor_db.schema()
    doctor_db.run("DROP VIEW __alkstore_clock")
    doctor_db.run("CREATE VIEW __alkstore_clock(now) AS SELECT 1000000000")
    [(severity, finding, subject, detail, remedy)] = doctor_db.findings()
    assert (severity, finding, subject) == ("critical", "wrong clock", "__alkstore_clock")
    assert detail.startswith(
        "a test clock is installed: it returns 2001-09-09 01:46:40, but the system time is 2"
    )
    shell(doctor_db.path, [remedy])
    assert doctor_db.findings() == []
    assert doctor_db.schema() == before


# Each name would create a table or a file, or end the shell, if the shell interpreted part of it.
EVIL = [
    "x\n.shell touch evil\n",
    "x\r\n.system touch evil\r",
    "x';\n.shell touch evil\n--",
    "x'; CREATE TABLE evil (x); --",
    '"; CREATE TABLE evil (x); --',
    "x*/; CREATE TABLE evil (x); /*",
    "x\n/\ngo\n;\n.quit\n",
    "\x03.shell touch evil\r",
    "\x04",
    "\t\t",
    "x\x1b[201~\x7f\x9b\u2028.shell touch evil",
    "$(touch evil) `touch evil`; touch evil #",
    "%quoted %plain %command",
    "…",
]


def test_names_cannot_inject_sql_or_commands_into_remedies(
    doctor_db: DoctorDatabase, shell: Shell, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """[doctor]"""
    monkeypatch.chdir(tmp_path)  # a name is too short to hold an absolute path
    for name in EVIL:
        doctor_db.neglect(name)
    before = doctor_db.schema()
    found = doctor_db.findings()
    assert len(found) == len(EVIL) * len(TROUBLES)
    remedies = [remedy for *_, remedy in found]
    assert [remedy for remedy in remedies if not remedy.isprintable()] == []
    shell(doctor_db.path, [*remedies, *behind_them(remedies)])
    assert not Path("evil").exists()
    assert doctor_db.schema() == before
    # The remedies that are not in a comment have acted on the right names.
    assert {"unswept", "unpruned", "failing schedule"}.isdisjoint(
        row[1] for row in doctor_db.findings()
    )
