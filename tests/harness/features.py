"""Fills a database of any release by using every feature of that release, for upgrade tests.

An upgrade step often runs only if a table has rows, so an empty database does not test it. All
names start with "used", and nothing becomes due within a day, so tests can add data of their own.
"""

import json
import sqlite3
from collections.abc import Iterator
from contextlib import closing, contextmanager
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import psycopg
from psycopg import sql

from alkstore._engines.installers import parse_version
from alkstore._engines.target import is_postgres

# Selects a test's own rows from a view.
OWN = "queue NOT LIKE '%used%'"
SKIP_IDS = "SELECT setval('alkstore._job_id_seq', 2000000000)"

_DAY = 86400
_LARGE = json.dumps("".join(map(str, range(1500))))  # stored outside the job's row
_ALWAYS_EMPTY = ("alkstore_enqueue", "__alkstore_gathered", "._two_phase")


class _Database:
    """Makes SQL calls on either engine, because an earlier package would need its own process."""

    def __init__(self, target: str | Path, schema: str) -> None:
        self.is_postgres = is_postgres(str(target))
        self.connection: Any
        if self.is_postgres:
            self.connection = psycopg.connect(str(target), autocommit=True)
            self.schema = sql.Identifier(schema).as_string(self.connection)
            self.prefix = f"{self.schema}."
            [(version,)] = self.rows(f"SELECT {self.prefix}version()")
        else:
            self.connection = sqlite3.connect(target, isolation_level=None)
            self.connection.execute("PRAGMA synchronous = OFF")
            self.prefix = "alkstore_"
            [(version,)] = self.rows("SELECT version FROM alkstore_version")
        self.version = parse_version(version)

    def close(self) -> None:
        self.connection.close()

    def since(self, version: str) -> bool:
        return self.version >= parse_version(version)

    def rows(self, query: str, *values: object) -> list[Any]:
        return list(self.connection.execute(query, *([values] if values else [])))

    def call(self, name: str, /, **arguments: object) -> Any:
        """Make a call that must take effect, and return the job ID if it is an enqueue."""
        if self.is_postgres:
            named = (f"{key} => {sql.quote(value)}" for key, value in arguments.items())
            rows = self.rows(f"SELECT {self.prefix}{name}({', '.join(named)})")
        else:
            rows = self.rows(
                f"INSERT INTO alkstore_{name}({', '.join(arguments)}) "
                f"VALUES ({', '.join('?' * len(arguments))}) "
                f"RETURNING {'job_id' if name == 'enqueue' else 1}",
                *arguments.values(),
            )
        assert rows, f"{name} had no effect with {arguments}"
        assert rows[0][0] is not False, f"{name} had no effect with {arguments}"
        return rows[0][0]

    def enqueue(self, queue: str, payload: str = "1", **options: object) -> Any:
        return self.call(
            "enqueue", queue=queue, payload=payload, visibility_timeout_s=_DAY, **options
        )

    def claim(self, queue: str, job_id: int) -> dict[str, Any]:
        """Claim the queue's next job, and return the arguments that identify the claim."""
        self.call("claim", queue=queue, worker_id="used")
        return {"queue": queue, "job_id": job_id, "attempt": 1}

    def start(self, queue: str, payload: str = "1", **options: object) -> dict[str, Any]:
        return self.claim(queue, self.enqueue(queue, payload, **options))

    def add_child(self, queue: str, parent: int, child_queue: str, **options: object) -> Any:
        child = self.enqueue(child_queue)
        ids = {"child_ids": f"{{{child}}}"} if self.is_postgres else {"child_id": child}
        self.call(
            "add_children", queue=queue, job_id=parent, child_queue=child_queue, **ids, **options
        )
        return child

    def backdate(self, name: str, column: str, queue: str) -> None:
        """Move a stored time into the past, instead of waiting for it."""
        table = self.table(name)
        past = "now() - interval '1 min'" if self.is_postgres else "unixepoch() - 60"
        self.connection.execute(f"UPDATE {table} SET {column} = {past} WHERE queue = '{queue}'")

    def table(self, name: str) -> str:
        table = f"{self.prefix}_{name}" if self.is_postgres else f"__alkstore_{name}"
        return table if table in self.tables() else f"{table}_2"

    def tables(self) -> list[str]:
        """Return the names of alkstore's tables, for use in a query."""
        if self.is_postgres:
            query = """
                SELECT relname FROM pg_class
                WHERE relnamespace = %s::regnamespace AND relkind = 'r'"""
            return [self.prefix + name for (name,) in self.rows(query, self.schema)]
        query = "SELECT name FROM sqlite_schema WHERE type = 'table' AND name LIKE '%alkstore%'"
        return [name for (name,) in self.rows(query)]

    def tables_with_data(self) -> list[str]:
        return [table for table in self.tables() if not table.endswith(_ALWAYS_EMPTY)]


def use_every_feature(target: str | Path, schema: str = "alkstore") -> None:
    """Fill an installation, and fail if one of its tables is still empty.

    On PostgreSQL the jobs get IDs above a billion, and a test's own jobs are numbered from 1.
    A key or a notice moves the sequence past the stored jobs again, and so does `SKIP_IDS`.
    """
    with closing(_Database(target, schema)) as db:
        sequence = f"{db.prefix}_job_id_seq"
        if db.is_postgres:
            [position] = db.rows(f"SELECT last_value, is_called FROM {sequence}")
            db.rows("SELECT setval(%s, 1000000000)", sequence)
        for version, use in _FEATURES:
            if db.since(version):
                use(db)
        if db.is_postgres:
            db.rows("SELECT setval(%s, %s, %s)", sequence, *position)
        tables = db.tables_with_data()
        empty = sorted(table for table in tables if not db.rows(f"SELECT 1 FROM {table} LIMIT 1"))
        assert not empty, f"add the features that fill {empty} to {__name__}"


@contextmanager
def data_preserved(target: str | Path, schema: str = "alkstore") -> Iterator[None]:
    """Check that an upgrade in the block keeps what `use_every_feature` has stored."""
    with closing(_Database(target, schema)) as db:
        had_notices = db.since("0.11.0")
        before = {}
        for table in db.tables_with_data():
            columns = db.connection.execute(f"SELECT * FROM {table} LIMIT 0").description
            # The upgrade from 0.1.0 computes due_at again.
            kept = (name for name, *_ in columns if name != "due_at" or db.since("0.2.0"))
            names = ", ".join(f'CAST("{name}" AS text)' for name in kept)
            # Before 0.33.0, a queue with only a shared limit had a row without values.
            where = "coalesce(concurrency, rate) > 0" if table.endswith("_queue_limit") else "true"
            before[table] = names, set(db.rows(f"SELECT {names} FROM {table} WHERE {where}"))
    yield
    with closing(_Database(target, schema)) as db:
        tables = db.tables()
        for table, (names, rows) in before.items():
            successor = table if table in tables else f"{table}_2"
            lost = rows - set(db.rows(f"SELECT {names} FROM {successor}"))
            assert not lost, f"{table} no longer has {lost}"
        if had_notices:
            _check_notices(db)


def _check_notices(db: _Database) -> None:
    jobs = f"SELECT job_id, state FROM {db.prefix}jobs WHERE queue = 'used notices' ORDER BY 1"
    is_notice = (
        f"SELECT {db.prefix}is_notice('used notices', {{}})"
        if db.is_postgres
        else "SELECT count(*) FROM alkstore_notices WHERE job_id = {}"
    )
    found = [(state, db.rows(is_notice.format(job_id))[0][0]) for job_id, state in db.rows(jobs)]
    assert found == [("dead", True), ("pending", True), ("pending", False)], found


def _jobs(db: _Database) -> None:
    db.call("fail", **db.start("used", _LARGE), error="no address")
    db.call("retry", **db.start("used"), error="no route", delay_s=_DAY)
    db.start("used")
    db.enqueue("used", _LARGE, priority=5, expires_s=_DAY)
    db.enqueue("used", delay_s=_DAY)
    db.call("outbox_enqueue" if db.is_postgres else "enqueue", outbox="used", payload="1")
    db.enqueue("used sweep", expires_s=_DAY)
    db.backdate("job", "expires_at", "used sweep")
    db.call("sweep_expired", queue="used sweep")
    db.call("acquire_lock", name="used", owner="used", ttl_s=_DAY)


def _schedules(db: _Database) -> None:
    db.call("schedule", name="used", spec="@every 48h", queue="used runs", payload="1")
    db.backdate("schedule", "next_run_at", "used runs")
    db.call("fire_schedules", name="used")


def _keys_and_pauses(db: _Database) -> None:
    db.call("fail", **db.start("used keys", unique_key="u", serial_key="s"))
    db.start("used keys", serial_key="s")
    db.enqueue("used keys", unique_key="u", serial_key="s")
    db.call("pause", queue="used keys")


def _streams(db: _Database) -> None:
    db.call("subscribe", stream="used", consumer="used")
    for payload in ("1", _LARGE):
        db.call("publish", stream="used", payload=payload)
    db.call("save_offset", stream="used", consumer="used", event_offset=1)
    db.call("trim_stream", stream="used", event_offset=1)
    db.call("notify", channel="used", payload="1")


def _check_ins(db: _Database) -> None:
    db.call("check_in", worker_id="used", queue="used", handlers=1, done=1)


def _settings(db: _Database) -> None:
    db.call("set_payload_limit", max_bytes=2**27)


def _limits(db: _Database) -> None:
    db.call("set_limit", queue="used limit", concurrency=2, rate=9, per_s=3600)
    db.start("used limit")


def _calendars(db: _Database) -> None:
    run = datetime(3000, 1, 1, tzinfo=UTC)
    calendar = {"name": "used calendar", "spec": "yearly", "queue": "used runs", "payload": "1"}
    runs = [run] if db.is_postgres else f"[{run.timestamp():.0f}]"
    db.call("set_schedule", **calendar, run_times=runs)
    db.call("trigger_schedule", name="used calendar")


def _history_and_notices(db: _Database) -> None:
    db.call("set_history", queue="used history", keep_s=_DAY)
    db.call("set_dead_notice", queue="used history", notice_queue="used notices")
    db.call("ack", **db.start("used history"))
    job = db.start("used history")
    db.call("fail", **job, error="no address")
    db.call("fail", **db.claim("used notices", job["job_id"] + 1))
    db.call("fail", **db.start("used history"), error=_LARGE)
    db.enqueue("used notices")


def _batches(db: _Database) -> None:
    parents, children = "used parents", "used children"
    dead = db.enqueue(parents)
    always = {"always": True} if db.since("0.32.0") else {}  # the batches below do not have it
    db.call("fail", **db.claim(children, db.add_child(parents, dead, children, **always)))
    db.call("fail", **db.claim(parents, dead))
    nested = db.add_child(parents, db.enqueue(parents), parents)
    acked, failed, cancelled, _ = (db.add_child(parents, nested, children) for _ in range(4))
    db.call("ack", **db.claim(children, acked))
    db.call("fail", **db.claim(children, failed))
    db.call("cancel", queue=children, job_id=cancelled)


def _tenants(db: _Database) -> None:
    db.call("set_limit", queue="used tenants/tenant=", concurrency=5)
    for tenant in ("used", "used too"):
        db.start(f"used tenants/tenant={tenant}")


def _paused_schedules(db: _Database) -> None:
    db.call("pause_schedule", name="used calendar")


def _statuses_and_shared_limits(db: _Database) -> None:
    job = db.start("used history")
    db.call("set_progress", **job, progress="50")
    db.call("set_result", **job, result="1")
    db.call("ack", **job)
    db.call("set_shared_limit", queue="used tenants", concurrency=9)


def _deletions(db: _Database) -> None:
    """Cancel a batch, and leave a sweep and an erasure unfinished."""
    parent = db.enqueue("used history")
    db.add_child("used history", parent, "used history")
    db.call("cancel_batch", queue="used history", job_id=parent)
    for _ in range(3):
        db.call("fail", **db.start("used sweep/tenant=used up", dead_letter_retention_s=0))
    db.backdate("dead_job", "prune_at", "used sweep/tenant=used up")
    db.call("sweep_expired", queue="used sweep", n=1)
    db.call("erase_tenant", tenant="used up", n=1)
    # An erasure saves its position only after 2,000 jobs, which would slow every test.
    now = "now()" if db.is_postgres else "unixepoch()"
    db.connection.execute(
        f"INSERT INTO {db.table('deletion_scan')} (name, older_than_s, passed, saved_at) "
        f"VALUES ('used up', -1, 1, {now})"
    )


def _task_activity(db: _Database) -> None:
    db.call("check_in_tasks", queue="used", tasks='[{"task": "t", "done": 1, "took": {"5": 1}}]')


def _receipts(db: _Database) -> None:
    for _ in range(2):
        db.enqueue("used receipt", max_attempts=1)
    claim = {"queue": "used receipt", "worker_id": "used", "n": 2, "capacity": 1}
    db.call("claim_with_capacity", **claim, instance="used", request=1)


def _turns(db: _Database) -> None:
    db.enqueue("used turns/tenant=a")
    db.call("claim_next", queue="used turns", worker_id="used")


def _idempotency_keys(db: _Database) -> None:
    db.call("enqueue_once", queue="used once", idempotency_key="used", payload="1")


def _stand_ins(db: _Database) -> None:
    job = db.start("used stand-in", serial_key="s")
    db.call("cancel", queue=job["queue"], job_id=job["job_id"])


_FEATURES = [
    ("0.1.0", _jobs),
    ("0.23.0", _turns),
    ("0.23.0", _idempotency_keys),
    ("0.1.0", _schedules),
    ("0.3.0", _keys_and_pauses),
    ("0.3.0", _streams),
    ("0.4.0", _check_ins),
    ("0.5.0", _settings),
    ("0.8.0", _limits),
    ("0.10.0", _calendars),
    ("0.11.0", _history_and_notices),
    ("0.11.0", _batches),
    ("0.12.0", _tenants),
    ("0.13.0", _paused_schedules),
    ("0.14.0", _statuses_and_shared_limits),
    ("0.14.0", _deletions),
    ("0.15.0", _task_activity),
    ("0.32.0", _stand_ins),
    ("0.9.0", _receipts),  # last, because SQLite keeps only the latest claim's result
]
