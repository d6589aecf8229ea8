"""Observes and audits the jobs that do not start.

The invariant: if a due job has not started for a minute beside an idle worker, doctor or the job's
status says why. Each observation reads one snapshot and uses the database's clock, so the result
does not depend on the machine's speed.
"""

from collections import Counter
from collections.abc import Iterator
from typing import Any, NamedTuple

from tests.model.drivers import JOB_COLUMNS
from tests.model.tenants import base_queue
from tests.torture.app_changes import NOW
from tests.torture.app_history import AppHistory, token_in
from tests.torture.app_tasks import NEW_TASKS, Plan, new_task_of
from tests.torture.database import Driver

MINUTE_S = 60
SILENT_WORKER = "remote"
HELD_QUEUE, PAUSED_QUEUE = "slots/tenant=held", "open/tenant=paused"
# The silent worker claims this job, which takes the tenant's only slot.
HOLDER = Plan("holder", False, {"queue": "slots", "tenant": "held"}, [])
# The jobs that cannot start after the final rollback.
BLOCKED = (
    Plan("held", False, {"queue": "slots", "tenant": "held"}, []),
    Plan("paused", False, {"queue": "open", "tenant": "paused"}, []),
    *(Plan(f"{task}-last", False, {"queue": "open"}, []) for task in NEW_TASKS),
)
REQUIRED = (
    "waits explained by a silent worker", "waits explained by a pause",
    *(f"{task} tasks named by {where}" for task in NEW_TASKS for where in ("doctor", "the status")),
    *(f"{task} tasks that ran after a wait" for task in NEW_TASKS),
)  # fmt: skip
BACKLOG_FINDINGS = ("held by limit", "falls behind", "flooding tenant")


class Wait(NamedTuple):
    id: int
    token: str | None
    condition: str
    attempt: int
    error: str | None = None  # from the job's status


def observe(driver: Driver, engine: str) -> dict[str, Any]:
    """Return the jobs that have waited a minute beside an idle worker, and doctor's findings."""
    if engine == "postgres":
        driver.run("BEGIN ISOLATION LEVEL REPEATABLE READ")
        prefix, status = "alkstore.", "alkstore.get_status('{queue}', {id})"
    else:
        driver.run("BEGIN")
        prefix, status = "alkstore_", "alkstore_status WHERE job_id = {id}"
    waits, findings = [], []
    if before := waiting_jobs(driver, engine, prefix):
        findings = driver.run(f"SELECT finding, subject, detail FROM {prefix}doctor")
        # Time passes in a snapshot too, so a job can expire and a worker can drop off the list.
        for queue, wait in before & waiting_jobs(driver, engine, prefix):
            [(error,)] = driver.run(f"SELECT error FROM {status.format(queue=queue, id=wait.id)}")
            waits.append(wait._replace(error=error))
    driver.run("COMMIT")
    return {"waits": waits, "findings": findings}


def waiting_jobs(driver: Driver, engine: str, prefix: str) -> set[tuple[str, Wait]]:
    """Leave out the jobs behind a serial key or children, which their condition explains."""
    clock = f"date_part('epoch', {NOW[engine]})" if engine == "postgres" else NOW[engine]
    [(now,)] = driver.run(f"SELECT {clock}")
    jobs = [dict(zip(JOB_COLUMNS, row, strict=True)) for row in driver.jobs()]
    workers = driver.run(f"SELECT worker_id, queue, busy FROM {prefix}workers")
    busy = {job["worker_id"] for job in jobs if job["condition"] == "processing"}
    busy |= {worker for worker, _, handlers in workers if handlers}
    served = {queue for worker, queue, _ in workers if worker not in busy}
    waits = set()
    for job in jobs:
        token = token_in(job["payload"])
        match job["condition"]:
            case "ready":
                since = max(job["run_at"], job["created_at"])
            case "lapsed":
                since = job["claim_expires_at"]
            # These jobs are enqueued without a delay, so a worker has postponed this one.
            case "delayed" if new_task_of(token) and job["attempts"] == job["released"]:
                since = job["created_at"]
            case _:
                continue
        if since < now - MINUTE_S and base_queue(job["queue"]) in served:
            waits.add((job["queue"], Wait(job["job_id"], token, job["condition"], job["attempts"])))
    return waits


def check_waits(history: AppHistory, stats: Counter[str]) -> Iterator[str]:
    """Where the round knows the cause of a wait, no other explanation is accepted."""
    for observation in history.final.get("observations", ()):
        found = {(finding, subject): detail for finding, subject, detail in observation["findings"]}
        for wait in map(Wait._make, observation["waits"]):
            job = history.jobs[wait.id]
            queue = base_queue(job.queue)
            if wait.condition == "delayed":
                if any(run.arguments["attempt"] <= wait.attempt for run in job.named("run")):
                    continue  # The task has started, and snoozed.
                task = new_task_of(job.token)
                stats[f"{task} tasks that ran after a wait"] += job.state == "done"
                texts = {"doctor": found.get(("unrunnable jobs", queue)), "the status": wait.error}
                reasons = {
                    f"{task} tasks named by {where}": f"'{task}'" in (text or "")
                    for where, text in texts.items()
                }
            elif job.queue == HELD_QUEUE:
                is_named = ("silent worker", SILENT_WORKER) in found
                reasons = {"waits explained by a silent worker": is_named}
            elif job.queue == PAUSED_QUEUE:
                reasons = {"waits explained by a pause": ("paused", queue) in found}
            else:
                is_named = any((finding, queue) in found for finding in BACKLOG_FINDINGS)
                reasons = {"waits explained by a backlog": is_named}
            stats.update(reason for reason, is_given in reasons.items() if is_given)
            if not any(reasons.values()):
                yield f"{job} waited for a minute beside an idle worker, and nothing said why"
