"""Triggers that log each change of a job, in the transaction that makes the change.

If one change had to wait for another to commit, it has the higher number. The audit therefore
compares numbers instead of times, and its result does not depend on the machine's speed.
"""

from typing import NamedTuple

from tests.torture.database import JOB_TABLE, Driver

NOW = {"postgres": "alkstore._now()", "sqlite": "(SELECT now FROM __alkstore_clock)"}
DEAD_JOB_TABLE = {"postgres": "alkstore._dead_job", "sqlite": "__alkstore_dead_job"}
HISTORY_TABLE = {"postgres": "alkstore._attempt", "sqlite": "__alkstore_attempt"}
CHILD_ID = {"postgres": ("alkstore._child", "job_id"), "sqlite": ("__alkstore_child", "id")}


class Change(NamedTuple):
    """A row of the log, with the job's values after the change. Times are database times.

    `kind` is added (also by a revive), claimed, extended, released, retried, changed, removed or
    died. A job that dies is removed too. A client adds the kind `mark` before or after a call, and
    `schedule` after it has changed a schedule. The kind `joined` has only the ID of a new child.
    The kind `purged` is a deleted history record, whose outcome is in `payload`.

    The stand-in of a job that was removed while it ran has that job's ID, negated.
    """

    number: int
    now: int  # Not earlier than the time that any preceding call saw.
    kind: str
    id: int
    queue: str
    payload: str | None  # SQLite stores long payloads elsewhere. Only notices can be that long.
    attempt: int
    attempts_left: int
    run_at: int
    expires_at: int | None
    claimed_at: int | None
    claim_expires_at: int | None
    died_at: int | None
    last_error: str | None


TABLE = """
    CREATE TABLE changes (
      number {} PRIMARY KEY, now bigint, kind text, id bigint, queue text, payload text,
      attempt bigint, attempts_left bigint, run_at bigint, expires_at bigint, claimed_at bigint,
      claim_expires_at bigint, died_at bigint, last_error text)"""
KIND_OF_UPDATE = """
    CASE
      WHEN NEW.attempts > OLD.attempts THEN 'claimed'
      WHEN NEW.released > OLD.released THEN 'released'
      WHEN NEW.claim_expires_at <> OLD.claim_expires_at THEN 'extended'
      WHEN NEW.claim_expires_at IS NULL AND OLD.claim_expires_at IS NOT NULL THEN 'retried'
      ELSE 'changed'
    END"""
TRIGGER = {
    "postgres": """
        CREATE FUNCTION {name}() RETURNS trigger LANGUAGE plpgsql AS $$
        BEGIN INSERT INTO public.changes {row}; RETURN NULL; END $$;
        CREATE TRIGGER {name} AFTER {event} ON {table} FOR EACH ROW EXECUTE FUNCTION {name}()""",
    "sqlite": "CREATE TRIGGER {name} AFTER {event} ON {table} BEGIN INSERT INTO changes {row}; END",
}


def start_logging(driver: Driver, engine: str) -> None:
    driver.script(TABLE.format("bigserial" if engine == "postgres" else "integer"))
    seconds = ("date_part('epoch', {})" if engine == "postgres" else "{}").format
    for name, tables, event, kind, job in (
        ("log_insert", JOB_TABLE, "INSERT", "'added'", "NEW"),
        ("log_update", JOB_TABLE, "UPDATE", KIND_OF_UPDATE, "NEW"),
        ("log_delete", JOB_TABLE, "DELETE", "'removed'", "OLD"),
        ("log_death", DEAD_JOB_TABLE, "INSERT", "'died'", "NEW"),
    ):
        values = {column: f"{job}.{column}" for column in ("id", "queue", "payload")}
        values |= {"now": seconds(NOW[engine]), "kind": kind, "attempt": f"{job}.attempts"}
        values["attempts_left"] = f"{job}.max_attempts - {job}.attempts + {job}.released"
        for column in ("run_at", "expires_at", "claimed_at", "claim_expires_at"):
            values[column] = seconds(f"{job}.{column}")
        if tables is DEAD_JOB_TABLE:
            values |= {"died_at": seconds("NEW.died_at"), "last_error": "NEW.last_error"}
        row = f"({', '.join(values)}) VALUES ({', '.join(values.values())})"
        driver.script(TRIGGER[engine].format(name=name, event=event, table=tables[engine], row=row))
    table, column = CHILD_ID[engine]
    row = f"(kind, id) VALUES ('joined', NEW.{column})"
    driver.script(TRIGGER[engine].format(name="log_join", event="INSERT", table=table, row=row))
    table = HISTORY_TABLE[engine]
    row = """(kind, id, queue, attempt, payload, last_error)
        VALUES ('purged', OLD.job_id, OLD.queue, OLD.attempt, OLD.outcome, OLD.error)"""
    driver.script(TRIGGER[engine].format(name="log_purge", event="DELETE", table=table, row=row))


def mark(driver: Driver, token: str) -> None:
    """Log a row that shows whether the current transaction committed, and how far it had come."""
    driver.run(f"INSERT INTO changes (kind, payload) VALUES ('mark', '{token}')")


def log_schedule_call(driver: Driver, engine: str, text: str) -> None:
    now = f"date_part('epoch', {NOW[engine]})" if engine == "postgres" else NOW[engine]
    driver.run(f"INSERT INTO changes (now, kind, payload) VALUES ({now}, 'schedule', '{text}')")
