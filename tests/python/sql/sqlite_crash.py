"""Prepares a SQLite file for a crash, and audits it afterwards."""

import copy
import json
import sqlite3
from collections import Counter
from collections.abc import Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import alkstore

# Related changes share a transaction: an enqueue and its business row, or an ack or cancel and its
# row in `settled`.
BUSINESS = """
CREATE TABLE business (job_id INTEGER PRIMARY KEY, token TEXT NOT NULL UNIQUE);
CREATE TABLE settled (job_id INTEGER PRIMARY KEY);
"""


def connect(path: Path) -> sqlite3.Connection:
    """Connect without fsync: the operating system keeps what a killed process has written."""
    connection = sqlite3.connect(path, isolation_level=None, timeout=60)
    connection.execute("PRAGMA synchronous = OFF")
    return connection


def rows(connection: sqlite3.Connection, sql: str) -> list[tuple[Any, ...]]:
    return connection.execute(sql).fetchall()


def prepare(path: Path, journal_mode: str) -> None:
    alkstore.install(path)
    with closing(connect(path)) as connection:
        rows(connection, f"PRAGMA journal_mode = {journal_mode}")
        connection.executescript(BUSINESS)


def payload(token: str) -> str:
    """About one payload in ten is long enough to be stored in the separate payload table."""
    return token * (1000 if token.endswith("0") else 1)


@contextmanager
def begun(connection: sqlite3.Connection) -> Iterator[sqlite3.Connection]:
    connection.execute("BEGIN IMMEDIATE")
    yield connection
    connection.execute("COMMIT")


@dataclass
class Told:
    """The results that calls have returned, which must survive any crash."""

    business: dict[int, str] = field(default_factory=dict)
    claims: dict[int, int] = field(default_factory=dict)
    settled: set[int] = field(default_factory=set)
    dead: set[int] = field(default_factory=set)

    def add(self, what: str, of: list[Any]) -> None:
        match what:
            case "business":
                self.business.update(of)
            case "claims":
                for job_id, attempt in of:
                    self.claims[job_id] = max(attempt, self.claims.get(job_id, 0))
            case "settled":
                self.settled.update(of)
            case "dead":
                self.dead.update(of)

    def and_by(self, journals: list[Path]) -> Told:
        """Return a copy that includes everything written to the journals so far."""
        told = copy.deepcopy(self)
        for journal in journals:
            *lines, _unfinished = journal.read_text().split("\n")
            for line in lines:
                told.add(*json.loads(line))
        return told


def audit(path: Path, told: Told) -> None:
    with closing(connect(path)) as connection:
        assert rows(connection, "PRAGMA integrity_check") == [("ok",)]
        business = dict(rows(connection, "SELECT job_id, token FROM business"))
        settled = {job_id for (job_id,) in rows(connection, "SELECT job_id FROM settled")}
        jobs = rows(
            connection,
            "SELECT job_id, state, payload, attempts, attempts - released <= max_attempts"
            " FROM alkstore_jobs",
        )
        long = rows(connection, "SELECT id FROM __alkstore_payload ORDER BY id")
        [(last_id,)] = rows(
            connection, "SELECT coalesce(max(seq), 0) FROM sqlite_sequence WHERE name LIKE 'alk%'"
        )
    # Every job is exactly one of live, dead or settled.
    assert Counter([job[0] for job in jobs] + list(settled)) == Counter(business.keys())
    texts = {job_id: json.dumps(payload(token)) for job_id, token in business.items()}
    assert {job[0]: job[2] for job in jobs} == {job[0]: texts[job[0]] for job in jobs}
    assert long == [(job[0],) for job in sorted(jobs) if len(texts[job[0]]) > 2000]
    assert all(within_attempts for *_, within_attempts in jobs)
    assert max(business, default=0) <= last_id
    # Every result that a call returned is in the database.
    assert told.business.items() <= business.items()
    assert told.settled <= settled
    assert told.dead <= {job_id for job_id, state, *_ in jobs if state == "dead"}
    attempts = {job_id: attempts for job_id, _, _, attempts, _ in jobs}
    assert all(attempts.get(job_id, n) >= n for job_id, n in told.claims.items())
