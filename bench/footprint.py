"""The CPU time that alkstore adds to the rest of an application on SQLite.

    python -m bench footprint    # about two minutes; rewrites its table in bench/README.md

Most rows compare an operation with a baseline, in new processes and in interleaved rounds. The
Django project has the apps auth, contenttypes and sessions, and no middleware.
"""

import json
import sqlite3
import subprocess
import sys
import time
from contextlib import closing
from statistics import median
from tempfile import TemporaryDirectory
from typing import Any, NamedTuple

import django

import alkstore
from bench.comparison import installation
from bench.harness import options, report
from bench.harness.rounds import interleave, ratio

REUSING = "alkstore.django.sqlite3"


class Project(NamedTuple):
    operation: str
    engine: str = "django.db.backends.sqlite3"
    has_queue: bool = True
    conn_max_age: int = 0

    def settings(self, folder: str) -> dict[str, Any]:
        database = {
            "ENGINE": self.engine,
            "NAME": f"{folder}/app.db",
            "CONN_MAX_AGE": self.conn_max_age,
            "OPTIONS": {"transaction_mode": "IMMEDIATE"},
        }
        apps = [f"django.contrib.{name}" for name in ("auth", "contenttypes", "sessions")]
        settings = {"DATABASES": {"default": database}, "INSTALLED_APPS": apps}
        if self.has_queue:
            apps.append("alkstore.django")
            settings["TASKS"] = {"default": {"BACKEND": "alkstore.django.tasks.AlkstoreBackend"}}
        return settings

    def cpu_s(self, repetitions: int) -> float:
        with TemporaryDirectory() as folder:
            arguments = [self.operation, str(repetitions), json.dumps(self.settings(folder))]
            result = subprocess.run(
                [sys.executable, "-m", "bench.programs.footprint_django", *arguments],
                cwd=report.ROOT,
                env=installation.environment(),
                capture_output=True,
                text=True,
            )
        if result.returncode:
            sys.exit(f"{self} failed:\n{result.stderr[-2000:]}")
        return float(result.stdout)


class Rename:
    def cpu_s(self, repetitions: int) -> float:
        sql = alkstore.installer("sqlite")
        renames = max(1, repetitions // 100)  # each costs as much as hundreds of requests
        with closing(sqlite3.connect(":memory:")) as connection:
            connection.executescript(f"CREATE TABLE t0 (id); {sql}")
            start = time.process_time()
            for number in range(renames):
                connection.execute(f"ALTER TABLE t{number} RENAME TO t{number + 1}")
            return (time.process_time() - start) / renames


class Row(NamedTuple):
    title: str
    case: Project | Rename
    baseline_title: str = "-"
    baseline: Project | None = None


def to_no_queue(title: str, case: Project) -> Row:
    return Row(title, case, "no queue", Project(case.operation, has_queue=False))


ROWS = [
    to_no_queue(f"WSGI request, `{REUSING}`", Project("wsgi", REUSING)),
    to_no_queue(f"ASGI request, `{REUSING}`", Project("asgi", REUSING)),
    to_no_queue("WSGI request, Django's engine", Project("wsgi")),
    to_no_queue("ASGI request, Django's engine", Project("asgi")),
    Row("Django task", Project("task"), "`CONN_MAX_AGE=600`", Project("task", conn_max_age=600)),
    to_no_queue("First `migrate`", Project("migrate")),
    to_no_queue("Creating a test database", Project("test")),
    Row("Renaming a table", Rename()),
]


def table(rounds: int, repetitions: int) -> str:
    cases = [case for row in ROWS for case in (row.case, row.baseline) if case]
    results = interleave(cases, lambda case: case.cpu_s(repetitions), rounds)
    lines = [
        [
            row.title,
            report.short(median(results[row.case]) * 1000),
            row.baseline_title,
            ratio(results[row.case], results[row.baseline]) if row.baseline else "-",
        ]
        for row in ROWS
    ]
    versions = f"SQLite {sqlite3.sqlite_version}, Django {django.__version__}"
    return report.table([versions, "CPU time, ms", "baseline", "ratio"], lines)


def main() -> None:
    rounds = options.parser(__doc__, rounds=5).parse_args().rounds
    text = f"{table(rounds, 300)}\n\nMedians and ranges of {rounds} rounds; {report.conditions()}."
    print(text)
    report.publish("footprint", text, to_page=True)
