"""SQL and helpers for schedule tests, including a trigger that makes a firing fail."""

from datetime import datetime

from alkstore import Store
from tests.python.helpers.workers import execute

FORBID = {
    "sqlite": """
        CREATE TRIGGER forbid BEFORE INSERT ON __alkstore_job_2 WHEN NEW.payload LIKE '%bad%'
        BEGIN SELECT RAISE(ABORT, 'no bad payloads'); END""",
    "postgres": """
        CREATE FUNCTION public.forbid() RETURNS trigger LANGUAGE plpgsql AS $$
        BEGIN
          IF NEW.payload::text LIKE '%bad%' THEN RAISE EXCEPTION 'no bad payloads'; END IF;
          RETURN NEW;
        END $$;
        CREATE TRIGGER forbid BEFORE INSERT ON alkstore._job
        FOR EACH ROW EXECUTE FUNCTION public.forbid()""",
}
PERMIT = {
    "sqlite": "DROP TRIGGER forbid",
    "postgres": "DROP TRIGGER forbid ON alkstore._job",
}
FIRE = {
    "sqlite": "INSERT INTO alkstore_fire_schedules DEFAULT VALUES",
    "postgres": "SELECT alkstore.fire_schedules()",
}
SCHEDULES = {"sqlite": "alkstore_schedules", "postgres": "alkstore.schedules"}


def last_errors(store: Store, engine: str) -> dict[str, str | None]:
    return dict(execute(store, f"SELECT name, last_error FROM {SCHEDULES[engine]}"))


def boundaries(store: Store, queue: str = "q") -> list[datetime]:
    """Claim all jobs in a queue and return their run_at times."""
    return [job.run_at for job in store.queue(queue).claim_batch("w", 100_000)]


# Makes the schedules look as if they were created an hour ago.
LONG_AGO = {
    "sqlite": "UPDATE __alkstore_schedule_2 SET next_run_at = next_run_at - 3600",
    "postgres": "UPDATE alkstore._schedule SET next_run_at = next_run_at - interval '1 hour'",
}
