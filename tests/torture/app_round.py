"""The App round: injects faults into an App's clients and workers, and lets the workers finish."""

import json
import math
import time
from collections.abc import Callable
from contextlib import closing
from functools import partial
from typing import Any

from tests.model.drivers import JOB_COLUMNS
from tests.torture import app_waits, audit_app
from tests.torture.app_changes import start_logging
from tests.torture.app_history import token_in
from tests.torture.app_tasks import (
    DECLARED_SCHEDULE,
    DJANGO_SCHEDULE,
    DRAINING,
    ERASED,
    ROLLED_OUT,
    TICK,
    new_task_of,
)
from tests.torture.app_workload import WORKER_ROLES, run_client, run_worker
from tests.torture.database import JOB_TABLE, Driver, call_sql, install
from tests.torture.fault_injector import FaultInjector
from tests.torture.journal import read
from tests.torture.supervisor import Role, Supervisor, processes

COMMON_FAULTS = {
    "kill_process": 3, "kill_worker": 2, "kill_parent": 1, "kill_child": 1, "stop_worker": 2,
    "deploy": 2, "move_clock": 8, "jump_clock": 1, "hold_locks": 1, "hold_snapshot": 1,
}  # fmt: skip
FAULT_COUNTS = {
    "postgres": COMMON_FAULTS | {"kill_backend": 3, "restart_server": 1},
    "sqlite": COMMON_FAULTS,
}
# Waits are limited by a number of checks, not by a time, so they grow when the machine is starved.
CHECK_S = 0.2
CHECKS_WITHOUT_PROGRESS = 600
CLAIMS_PER_FAULT, CHECKS_PER_FAULT = 20, 15
MAX_EXTRA_FAULTS = 400  # After the time is up, while a feature has not been exercised.

# A worker compares due times with clock_timestamp(), which must therefore move with the test's
# clock. Otherwise a worker that polls many tenants would find none of their jobs due.
MOVE_WORKERS_CLOCK = """
    CREATE FUNCTION public.clock_timestamp() RETURNS timestamptz LANGUAGE sql VOLATILE AS $$
      SELECT pg_catalog.clock_timestamp() + make_interval(secs => seconds) FROM public.clock
    $$;
    ALTER ROLE CURRENT_USER SET search_path = public, pg_catalog"""


class AppRound(FaultInjector):
    api = "app"
    observations: list[dict[str, Any]]

    @property
    def prefix(self) -> str:
        return "alkstore." if self.engine == "postgres" else "alkstore_"

    def run(self, seconds: float) -> dict[str, Any]:
        """Run the round on an empty database, and return the final state."""
        self.observations = []
        with closing(self.connect()) as driver:
            install(driver, self.engine)
            start_logging(driver, self.engine)
            if self.engine == "postgres":
                driver.script(MOVE_WORKERS_CLOCK)
        self.run_burst_worker()  # Stores the app's limits and settings before the first job.
        roles = {
            "client": Role(partial(run_client, self.api, self.engine, self.url, self.folder), 2)
        }
        for role in WORKER_ROLES:
            roles[role] = Role(
                partial(run_worker, self.api, role, self.url, self.folder), is_worker=True
            )
        self.supervisor = Supervisor(self.folder, self.journal, roles)
        try:
            unexercised = self.inject_faults(seconds)
            (self.folder / DRAINING).touch()
            self.release_snapshots(math.inf)
            self.supervisor.join_clients()
            has_drained = self.wait_for_workers()
        finally:
            self.supervisor.shutdown()
        survivors = self.supervisor.survivors()
        if has_drained:
            self.roll_back_with_blocked_jobs()
        (self.folder / ROLLED_OUT).touch()
        if self.engine == "postgres":
            self.query(end_other_sessions)
        for _ in range(10):  # The schedule added jobs until the shutdown.
            if not has_drained or not self.query(unfinished_jobs):
                break
            self.query(lambda _: self.jump_clock())
            self.run_burst_worker()
        state = self.state()
        stats = audit_app.audit(read(self.folder), state).stats
        unexercised += [name for name in app_waits.REQUIRED if not stats[name]]
        return state | {"unexercised": unexercised, "survivors": survivors}

    def run_burst_worker(self) -> None:
        self.run_process("burst", partial(run_worker, self.api, "burst"))

    def run_process(self, name: str, run: Callable[..., None]) -> None:
        process = processes.Process(target=run, args=(self.url, self.folder, name), daemon=True)
        process.start()
        process.join(600)
        assert process.exitcode == 0, f"{name} failed: see {self.folder}/{name}.log"

    def query[T](self, action: Callable[[Driver], T]) -> T:
        """Run `action` on a new connection, and repeat it if a fault makes it fail."""
        for _ in range(CHECKS_WITHOUT_PROGRESS):
            with self.ignoring_errors(), closing(self.connect()) as driver:
                return action(driver)
            time.sleep(CHECK_S)
        with closing(self.connect()) as driver:
            return action(driver)

    def state(self) -> dict[str, Any]:
        def read_tables(driver: Driver) -> dict[str, Any]:
            prefix, counts = self.prefix, "total, remaining, succeeded, dead, cancelled"
            return {
                "schedules": dict(driver.run(f"SELECT name, paused FROM {prefix}schedule_status")),
                "task_activity": driver.run(  # Before the changes, which must include its claims.
                    "SELECT queue, task, runs, CAST(took AS text), CAST(waited AS text) "
                    f"FROM {prefix}task_activity"
                ),
                "loses_replies": self.engine == "postgres",
                "changes": driver.run("SELECT * FROM changes ORDER BY number"),
                "records": driver.history(),
                "dead": [job["job_id"] for job in all_jobs(driver) if job["state"] == "dead"],
                "child_jobs": driver.child_jobs(),
                "batches": driver.run(f"SELECT job_id, state, {counts} FROM {prefix}batches"),
                "statuses": statuses(driver, self.engine),
                "live": [job for job in all_jobs(driver) if job["state"] != "dead"],
            }

        tables = self.query(read_tables)
        return tables | {"thread_errors": self.thread_errors(), "observations": self.observations}

    # -- Faults

    def inject_faults(self, seconds: float) -> list[str]:
        """Inject a whole deck of faults or more, and return what has still not been exercised."""
        until, counts = time.time() + seconds, FAULT_COUNTS[self.engine]
        injected = 0
        while time.time() < until or injected < sum(counts.values()):
            self.inject_fault(counts)
            injected += 1
        for _ in range(MAX_EXTRA_FAULTS // 4):
            stats = audit_app.audit(read(self.folder), self.state()).stats
            if not (missing := audit_app.unexercised(stats, self.engine)):
                break
            for _ in range(4):
                self.inject_fault(counts)
        return missing

    def inject_fault(self, counts: dict[str, int]) -> None:
        """First let the workers claim some jobs, or a slow machine would only restart them."""
        sql = "SELECT count(*) FROM changes WHERE kind = 'claimed'"
        with self.ignoring_errors(), closing(self.connect()) as driver:
            [(before,)] = driver.run(sql)
            for _ in range(CHECKS_PER_FAULT):
                time.sleep(CHECK_S)
                if driver.run(sql)[0][0] >= before + CLAIMS_PER_FAULT:
                    break
            self.observations.append(app_waits.observe(driver, self.engine))
        super().inject_fault(counts)

    def deploy(self) -> None:
        """Start a rollout or a rollback with one worker. Other faults replace the rest in time."""
        if (marker := self.folder / ROLLED_OUT).exists():
            marker.unlink()
        else:
            marker.touch()
        self.terminate_process()

    def kill_worker(self) -> None:
        self.supervisor.kill(self.rng, self.rng.choice(WORKER_ROLES))

    def stop_worker(self) -> None:
        """Suspend a worker while its claims lapse, so that it resumes with jobs that it lost."""
        with self.suspended(self.rng.choice(self.supervisor.workers())):
            self.move_clock(10)
            time.sleep(self.rng.random() * 2)

    # -- The final rollback

    def roll_back_with_blocked_jobs(self) -> None:
        """Observe an idle worker of the old version beside jobs that cannot start, and free them.

        Workers are rarely idle during the faults, so a short round would otherwise test no wait.
        """
        plans = (app_waits.HOLDER, *app_waits.BLOCKED)
        self.run_process("producer", partial(run_client, self.api, self.engine, plans=plans))
        # The silent worker's lease outlasts the round, so its job is stranded unless end_claims
        # works. No other lease may lapse on a slow machine, because that would count as a start.
        lease = f"CASE queue WHEN '{app_waits.HELD_QUEUE}' THEN 1000000 ELSE 300 END"
        sql = f"UPDATE {JOB_TABLE[self.engine]} SET visibility_timeout_s = {lease}"
        self.query(lambda driver: driver.run(sql))
        self.call("pause", queue=app_waits.PAUSED_QUEUE)
        self.claim_and_fall_silent()
        self.query(lambda _: self.move_clock(app_waits.MINUTE_S + 1))
        (self.folder / ROLLED_OUT).unlink(missing_ok=True)
        run = partial(run_worker, self.api, "rollback", self.url, self.folder)
        supervisor = Supervisor(self.folder, self.journal, {"rollback": Role(run, is_worker=True)})
        unseen = {("delayed" if new_task_of(p.token) else "ready", p.token) for p in plans[1:]}
        try:
            for _ in range(CHECKS_WITHOUT_PROGRESS):
                time.sleep(CHECK_S)
                supervisor.reap()
                observation = self.query(partial(app_waits.observe, engine=self.engine))
                self.observations.append(observation)
                unseen -= {(wait.condition, wait.token) for wait in observation["waits"]}
                if not unseen:
                    break
        finally:
            supervisor.shutdown()
        self.call("end_claims", queue="slots", worker_id=app_waits.SILENT_WORKER)
        self.call("resume", queue=app_waits.PAUSED_QUEUE)

    def claim_and_fall_silent(self) -> None:
        """Act as a worker on another machine, whose death no other worker can prove."""
        for _ in range(CHECKS_WITHOUT_PROGRESS):
            if self.query(lambda db: db.claim(app_waits.HELD_QUEUE, app_waits.SILENT_WORKER, 1)):
                break
            time.sleep(CHECK_S)  # The claims of a killed worker may fill the shared limit.
        self.call("check_in", worker_id=app_waits.SILENT_WORKER, queue="slots", handlers=1, busy=1)

    def call(self, name: str, **arguments: str | int) -> None:
        self.query(lambda driver: driver.run(call_sql(self.engine, name, **arguments)))

    # -- Draining

    def finish_cancels(self, driver: Driver) -> None:
        """Continue the erasures and cancels that the clients have left unfinished."""
        if not driver.erase_tenant(ERASED, 1000)[1]:
            return
        sql = f"SELECT queue, job_id FROM {self.prefix}batches WHERE state = 'cancelling'"
        for queue, id in driver.run(sql):
            driver.cancel_batch(queue, id, 1000)

    def wait_for_workers(self) -> bool:
        """Wait for as long as jobs keep ending.

        Return True if the only jobs left are the schedule's, and those that need the new version.
        """
        fewest, checks = math.inf, 0
        while checks < CHECKS_WITHOUT_PROGRESS:
            self.supervisor.reap()
            self.query(self.finish_cancels)
            tokens = self.query(unfinished_jobs)
            if not (left := sum(token != TICK and not new_task_of(token) for token in tokens)):
                return True
            fewest, checks = min(fewest, left), 0 if left < fewest else checks + 1
            # A killed worker's claims must lapse. The gaps grow, so that a slow worker's do not.
            if checks in (8, 25, 75, 150, 300):
                self.query(lambda _: self.jump_clock())
            time.sleep(CHECK_S)
        return False


class DjangoRound(AppRound):
    api = "django"

    def state(self) -> dict[str, Any]:
        state = super().state()
        if DJANGO_SCHEDULE in (schedules := state["schedules"]):
            schedules[DECLARED_SCHEDULE] = schedules.pop(DJANGO_SCHEDULE)
        return state


def end_other_sessions(driver: Driver) -> None:
    """Keep the last statement of a killed process from committing after the state is read."""
    driver.run(
        "SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity "
        "WHERE application_name = 'torture' AND pid <> pg_backend_pid()"
    )


def all_jobs(driver: Driver) -> list[dict[str, Any]]:
    return [dict(zip(JOB_COLUMNS, row, strict=True)) for row in driver.jobs()]


def statuses(driver: Driver, engine: str) -> list[tuple[Any, ...]]:
    """Return the ID, state, progress and result of every job that the round has had."""
    source = {
        "postgres": "CROSS JOIN alkstore.get_status(j.queue, j.id)",
        "sqlite": "LEFT JOIN alkstore_status ON job_id = j.id",
    }
    rows = driver.run(
        "SELECT j.id, coalesce(state, 'unknown'), CAST(progress AS text), CAST(result AS text) "
        f"FROM (SELECT DISTINCT queue, id FROM changes WHERE kind = 'added') AS j {source[engine]}"
    )
    return [(*row[:2], *(json.loads(text or "null") for text in row[2:])) for row in rows]


def unfinished_jobs(driver: Driver) -> list[str | None]:
    """Return the tokens of the live jobs. Revive the notices whose attempts the faults used up."""
    tokens = []
    for job in all_jobs(driver):
        token = token_in(job["payload"])
        if job["state"] == "dead" and token is None:
            driver.revive_or_discard("revive", job["queue"], job["job_id"])
        if job["state"] != "dead" or token is None:
            tokens.append(token)
    return tokens
