"""Test tables, connections and error classification for the database under test."""

import sqlite3
from collections.abc import Iterator
from contextlib import contextmanager

import psycopg

import alkstore
from alkstore._engines.installers import installer
from tests.model.drivers import OUTBOX, Postgres, Sqlite
from tests.model.tenants import base_queue, is_tenant, prefix
from tests.torture.journal import Aborted

# The database clock is the system time plus an offset that only increases. The system times before
# and after a call therefore bound the database time that the call saw. `business` has a marker row
# for each job or event created in a transaction, `booked` has the results that handlers commit with
# their acks, and `effects` has the consumed events.
SETUP = {
    "postgres": """
        CREATE TABLE business (token text PRIMARY KEY);
        CREATE TABLE booked (token text, attempt bigint);
        CREATE TABLE effects (
          id bigserial PRIMARY KEY, stream text, consumer text, event_offset bigint, token text);
        CREATE TABLE clock (seconds bigint NOT NULL);
        INSERT INTO clock VALUES (0);
        -- Many calls disable sequential scans, whose cost would then cause a JIT compilation here.
        CREATE OR REPLACE FUNCTION alkstore._now() RETURNS timestamptz LANGUAGE sql VOLATILE
        SET jit = off AS $$
          SELECT date_trunc('second', pg_catalog.clock_timestamp()) + make_interval(secs => seconds)
          FROM public.clock
        $$""",
    "sqlite": """
        CREATE TABLE business (token TEXT PRIMARY KEY);
        CREATE TABLE booked (token TEXT, attempt INTEGER);
        CREATE TABLE effects (
          id INTEGER PRIMARY KEY, stream TEXT, consumer TEXT, event_offset INTEGER, token TEXT);
        CREATE TABLE clock (seconds INTEGER NOT NULL);
        INSERT INTO clock VALUES (0);
        DROP VIEW __alkstore_clock;
        CREATE VIEW __alkstore_clock(now) AS SELECT unixepoch() + seconds FROM clock""",
}
ATTEMPT_TABLE = {"postgres": "alkstore._attempt", "sqlite": "__alkstore_attempt"}
JOB_TABLE = {"postgres": "alkstore._job", "sqlite": "__alkstore_job_2"}
STATS_VIEW = {"postgres": "alkstore.queue_stats", "sqlite": "alkstore_queue_stats"}
JOBS_VIEW = {"postgres": "alkstore.jobs", "sqlite": "alkstore_jobs"}
DEAD_JOBS_VIEW = {"postgres": "alkstore.dead_jobs", "sqlite": "alkstore_dead_jobs"}

# Served by the SQL workload.
QUEUES = ("a", "b", "c", "d", "slots", "paced", "slots/tenant=x", "paced/tenant=x")
OUTBOX_QUEUE = OUTBOX + "sent"
PROCESS_QUEUE = "spawned"  # Served by a Worker with child processes.
BINDING_QUEUES = (
    "served", "busy", "consumed", "commanded", PROCESS_QUEUE, OUTBOX_QUEUE, "served/tenant=x",
    "served/tenant=y",
)  # fmt: skip
DEBOUNCED_QUEUE = "debounced"  # Has its own workload and audit.
BATCH_QUEUES = ("batch_a", "batch_b")  # So do these. Each has both parents and children.
NOTICE_QUEUE = "notices"  # Nothing claims the notices, so the audit finds all of them at the end.

# Some queues have both settings, some have one, and some have none. Tenants inherit them.
HISTORY_QUEUES = ("a", "b", "slots", "served", "busy", "consumed", OUTBOX_QUEUE)
NOTIFYING_QUEUES = ("a", "c", "paced", "served", "commanded", PROCESS_QUEUE, OUTBOX_QUEUE)

# The Worker that serves "busy" and "served" lets two handlers hang, so their limits need a third
# slot. A tenant's limits are set only for its prefix.
LIMITS = {
    "slots": alkstore.Limit(concurrency=3, rate=None, per_s=None),
    "paced": alkstore.Limit(concurrency=None, rate=7, per_s=3),
    "busy": alkstore.Limit(concurrency=3, rate=20, per_s=1),
    "slots/tenant=x": alkstore.Limit(concurrency=2, rate=None, per_s=None),
    "paced/tenant=x": alkstore.Limit(concurrency=None, rate=3, per_s=2),
    "served/tenant=x": alkstore.Limit(concurrency=3, rate=4, per_s=1),
    "served/tenant=y": alkstore.Limit(concurrency=3, rate=4, per_s=1),
}

Driver = Postgres | Sqlite


def install(driver: Driver, engine: str) -> None:
    driver.script(installer(engine))
    driver.script(SETUP[engine])


def set_up(url: str, engine: str) -> None:
    driver = open_driver(url, engine)
    install(driver, engine)
    for queue, limit in LIMITS.items():
        driver.set_limit(limit_name(queue), *limit)
    for queue in HISTORY_QUEUES:
        driver.set_history(queue, 2**31 - 1)  # No sweep may delete a record before the audit.
    for queue in NOTIFYING_QUEUES:
        driver.set_dead_notice(queue, NOTICE_QUEUE)
    driver.close()


def call_sql(engine: str, name: str, **arguments: str | int) -> str:
    """Return the statement for a call whose arguments need no escaping."""
    values = ", ".join(map(repr, arguments.values()))
    if engine == "postgres":
        return f"SELECT alkstore.{name}({values})"
    return f"INSERT INTO alkstore_{name}({', '.join(arguments)}) VALUES ({values})"


def limit_name(queue: str) -> str:
    """Return the name under which the queue's limits are set."""
    return prefix(queue) if is_tenant(queue) else queue


def with_tenants(queues: tuple[str, ...]) -> list[str]:
    return [queue for queue in QUEUES + BINDING_QUEUES if base_queue(queue) in queues]


def open_driver(url: str, engine: str) -> Driver:
    if engine == "sqlite":
        return Sqlite(url, timeout=2)
    options = "-c lock_timeout=10s"
    driver = Postgres(url, application_name="torture", options=options, connect_timeout=10)
    driver.run("RESET alkstore.notify")
    return driver


@contextmanager
def classify_errors() -> Iterator[None]:
    """Raise Aborted for errors that guarantee the call had no effect. Others propagate."""
    try:
        yield
    except psycopg.Error as error:
        # Classes 08 and 57P: the connection is gone, perhaps after the call was committed.
        if error.sqlstate is None or error.sqlstate.startswith(("08", "57P")):
            raise
        raise Aborted(f"{error.sqlstate} {error}") from error
    except sqlite3.Error as error:
        raise Aborted(str(error)) from error
    except alkstore.Busy as error:
        raise Aborted(f"{getattr(error.__cause__, 'sqlstate', '')} {error}".strip()) from error


def is_disconnect(error: Exception) -> bool:
    """Return True if the connection was lost, which is expected under fault injection."""
    lost = psycopg.OperationalError | psycopg.InterfaceError | alkstore.Unavailable
    return isinstance(error, lost)


def is_contention(error: str) -> bool:
    """Return True for a lock timeout, a busy SQLite file, or a store held by another thread."""
    return error.startswith(("55P03", "database is locked", "another thread has had"))
