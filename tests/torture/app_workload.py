"""The processes of the App round: clients that enqueue and administer jobs, and the workers."""

import asyncio
import os
import signal
import sys
import traceback
from collections.abc import Callable, Sequence
from functools import partial
from importlib import import_module
from pathlib import Path
from typing import Any

from alkstore import RawJson, StopToken
from tests.torture.app_changes import log_schedule_call, mark
from tests.torture.app_history import token_in
from tests.torture.app_tasks import (
    DECLARED_SCHEDULE,
    DRAINING,
    ERASED,
    KEYED_SCHEDULES,
    MAX_MEMORY_MB,
    NEW_TASKS,
    QUEUES,
    ROLLED_OUT,
    TICK,
    Api,
    Plan,
    Planner,
    app,
    new_task_of,
)
from tests.torture.base_actor import Actor
from tests.torture.binding_workload import DRAIN_S, set_up_process
from tests.torture.database import JOB_TABLE, JOBS_VIEW, call_sql, classify_errors

# The relative frequency of each step. Keys are method names of Client.
STEP_WEIGHTS = {
    "enqueue_job": 2, "enqueue_batch": 5, "enqueue_unique": 2, "add_unique_child": 2, "debounce": 6,
    "cancel": 2, "revive": 3, "change_schedule": 3, "pause_or_resume": 3,
    "revive_child": 4, "cancel_batch": 4, "finish_cancel": 1, "count_batch": 2, "erase": 1,
    "follow": 2, "enqueue_new_task": 2, "end_claims": 1, "enqueue_burst": 1, "set_payload": 2,
}  # fmt: skip
MAX_LIVE_JOBS = 120  # Clients wait at this backlog, so a slow machine has no more to drain.
MAX_NEW_JOBS = 12  # So that the jobs that no worker can run never fill that backlog.
DEBOUNCED = "debounced-"  # Starts the tokens of the jobs that are neither cancelled nor revived.

WORKER_COMMANDS = {
    "app": ["alkstore", "worker", "tests.torture.app_versions:app"],
    "django": ["django", "alkstore_worker"],
}
WORKER_ROLES = ("threads", "loop", "spawn")
# The options of `alkstore worker`. An App's role "loop" awaits Worker.arun() instead.
WORKER_OPTIONS = {
    "threads": ["--concurrency=4", "--prefetch-keys"],
    "loop": ["--concurrency=4"],
    "spawn": ["--processes=2", f"--max-memory-mb={MAX_MEMORY_MB}"],
    "rollback": ["--concurrency=4", "--no-scheduler"],
    "burst": ["--concurrency=4", "--burst", "--no-scheduler"],
}


class Client(Actor):
    """Makes each call on the app's connection, or in a transaction that may roll back."""

    api = Api()
    declared_schedule = DECLARED_SCHEDULE

    def __init__(self, engine: str, url: str, folder: Path, name: str) -> None:
        super().__init__(engine, url, folder, name)
        self.planner = Planner(name, self.rng)
        self.prefix = "alkstore." if engine == "postgres" else "alkstore_"
        self.isolation: str | None = None

    @property
    def tx(self) -> Any:
        return self.driver.connection if self.journal.transaction else None

    def open_store(self) -> Any:
        return app.store

    def step(self) -> None:
        self.pause(0.1)
        with classify_errors():
            self.store = self.open_store()  # Inside the transaction, SQLite could wait for it.
        if self.query(f"SELECT count(*) FROM {JOB_TABLE[self.engine]}")[0][0] >= MAX_LIVE_JOBS:
            return
        names = self.rng.choices(list(STEP_WEIGHTS), list(STEP_WEIGHTS.values()), k=2)
        self.isolation = None
        if self.rng.random() < 0.3:
            getattr(self, names[0])()
            return
        with self.transaction():
            if self.engine == "postgres":
                self.isolation = self.rng.choice(("READ COMMITTED", "REPEATABLE READ"))
                self.query(f"SET TRANSACTION ISOLATION LEVEL {self.isolation}")
            for name in names:
                getattr(self, name)()
                if self.engine == "postgres":  # Lets the snapshot age while locks are held.
                    self.pause(0.05)

    def query(self, sql: str) -> list[Any]:
        with classify_errors():
            return self.driver.run(sql)

    def mark(self, text: str) -> None:
        with classify_errors():
            mark(self.driver, text)

    # -- Enqueuing

    def enqueue(self, plan: Plan, action: Callable[[], int | None] | None = None) -> None:
        if self.tx:
            self.mark(plan.token)
        send = action or (lambda: plan.enqueue(self.api, self.tx))
        self.call("enqueue", lambda: [send()], plans=[plan], isolation=self.isolation)

    def enqueue_job(self) -> None:
        self.enqueue(self.planner.tree(0))

    def enqueue_batch(self) -> None:
        self.enqueue(self.planner.tree(self.rng.choice((1, 1, 2, 3))))

    def enqueue_burst(self) -> None:
        """Reach a rate limit, for which a round on a slow machine would otherwise wait longest."""
        children = [self.planner.job(queue="paced", tenant=None) for _ in range(6)]
        self.enqueue(self.planner.job(tenant=None)._replace(children=children))

    def enqueue_new_task(self) -> None:
        rows = self.query(
            f"SELECT CAST(payload AS text) FROM {JOB_TABLE[self.engine]} WHERE id > 0"
        )
        if sum(bool(new_task_of(token_in(payload))) for (payload,) in rows) < MAX_NEW_JOBS:
            plan, name = self.planner.job(), self.rng.choice(list(NEW_TASKS))
            self.enqueue(plan._replace(token=f"{name}-{plan.token}"))

    def enqueue_unique(self) -> None:
        others = self.rng.choice(({"serial_key": "s"}, {"delay_s": 2}, {"expires_s": 1}))
        self.enqueue(self.planner.job(queue="slots", unique_key="u", **others))

    def add_unique_child(self) -> None:
        """Use add_children(), because after() does not accept a unique_key."""
        if not self.tx:
            return
        parent = self.planner.job()
        child = self.planner.job(queue="slots", unique_key="u", delay_s=1)

        def create() -> int:
            id, child_id = (plan.enqueue(self.api, self.tx) for plan in (parent, child))
            if child_id is not None:
                queue = self.store.queue(parent.queue)
                assert queue.add_children(id, child.queue, [child_id], always=True, tx=self.tx)
            return id

        self.enqueue(parent._replace(children=[child], always=True), create)

    def debounce(self) -> None:
        queue, tenant = self.rng.choice((("open", None), ("open", "x"), ("paced", "y")))
        delays = self.rng.choice(({}, {"max_delay_s": 2}, {"max_delay_s": 2, "expires_s": 5}))
        plan = self.planner.job(
            queue=queue, tenant=tenant, max_attempts=9, unique_key="d",
            debounce_s=self.rng.choice((0, 0, 1)), **delays,
        )  # fmt: skip
        self.enqueue(plan._replace(token=DEBOUNCED + plan.token))

    # -- Schedules

    def change_schedule(self) -> None:
        key, (tenant, timings) = self.rng.choice(list(KEYED_SCHEDULES.items()))
        task, name = self.api.task(TICK, self.tx, queue="open", tenant=tenant), f"{TICK}/{key}"
        remove = partial(task.unschedule, key)
        if self.rng.random() < 0.3 and self.on_schedule("unschedule", name, remove):
            return
        when, version = self.rng.choice(timings), self.planner.job().token
        store = partial(task.schedule, key, when, name=name, version=version)
        self.on_schedule("schedule", name, store, version)

    def pause_or_resume(self) -> None:
        """Resume every paused schedule, or else pause one, so that they are mostly active."""
        names = [DECLARED_SCHEDULE, *(f"{TICK}/{key}" for key in KEYED_SCHEDULES)]

        def change(call: str, name: str) -> bool:
            stored = self.declared_schedule if name == DECLARED_SCHEDULE else name
            action = partial(getattr(self.store, call), stored, tx=self.tx)
            return self.on_schedule(call, name, action)

        if not sum(change("resume_schedule", name) for name in names):
            change("pause_schedule", self.rng.choice(names))

    def on_schedule(
        self, call: str, name: str, action: Callable[[], Any], version: str = "-"
    ) -> bool:
        """Make a call and log its effect, which is atomic only in a transaction."""
        if not (self.tx and self.call(call, lambda: bool(action()), schedule=name)):
            return False
        with classify_errors():
            log_schedule_call(self.driver, self.engine, f"{call} {name} {version}")
        return True

    # -- Administration

    def cancel(self) -> None:
        state = self.rng.choice(("pending", "pending", "processing"))
        self.on_some_job(
            "cancel", f"state = '{state}'", lambda queue, id: queue.cancel(id, tx=self.tx)
        )

    def set_payload(self) -> None:
        """Append a space, which the audit can see although the task's arguments stay the same."""

        def correct(queue: Any, id: int) -> bool:
            sql = f"SELECT CAST(payload AS text) FROM {JOBS_VIEW[self.engine]} WHERE job_id = {id}"
            rows = self.query(sql)
            if not rows or f"/tenant={ERASED}" in rows[0][0]:  # An erasure rewrites such payloads.
                return False
            return bool(queue.set_payload(id, RawJson(rows[0][0] + " "), tx=self.tx))

        state = self.rng.choice(("pending", "pending", "processing", "dead"))
        self.on_some_job("set_payload", f"state = '{state}'", correct)

    def revive(self, where: str = "TRUE") -> None:
        def revive(queue: Any, id: int) -> bool:
            is_revived = bool(queue.revive([id], tx=self.tx))
            if is_revived and self.tx:
                self.mark(f"revived {id}")
            return is_revived

        self.on_some_job("revive", f"state = 'dead' AND {where}", revive)

    def revive_child(self) -> None:
        parents = self.parents(self.rng.choice(("waiting", "waiting", "waiting", "dead")))
        self.revive(
            f"job_id IN (SELECT job_id FROM {self.prefix}child_jobs WHERE parent_id IN {parents})"
        )

    def cancel_batch(self) -> None:
        """Mostly stop after one small step, as an interrupted caller would."""
        state = self.rng.choice(("waiting", "waiting", "waiting", "started", "dead"))
        self.cancel_some_batch(state, self.rng.choice((0, 1, 2, None)))

    def finish_cancel(self) -> None:
        self.cancel_some_batch("cancelling", None)

    def cancel_some_batch(self, state: str, n: int | None) -> None:
        def cancel(queue: Any, id: int) -> bool:
            if self.tx or n is not None:
                _, done = self.driver.cancel_batch(queue.name, id, n)
            else:
                queue.cancel_batch(id)
                done = True
            if done:
                self.mark(f"cancelled {id}")
            elif self.query(f"SELECT {id} IN {self.parents('cancelling')}")[0][0]:
                self.mark(f"{'cancelling' if self.tx else 'interrupted'} {id}")
            return bool(done)

        if self.isolation != "REPEATABLE READ":  # A step would miss the children added since.
            self.on_some_job("cancel_batch", f"job_id IN {self.parents(state)}", cancel)

    def erase(self) -> None:
        """Journal the IDs that the tenant has once the erasure is done. Some stop after a step."""

        def erase() -> list[int] | None:
            if self.tx or self.rng.random() < 0.3:
                if not self.driver.erase_tenant(ERASED, self.rng.choice((2, 1000)))[1]:
                    return None
            else:
                self.api.erase_tenant(ERASED)
            queues = tuple(f"{queue}/tenant={ERASED}" for queue in QUEUES)
            selects = (
                f"SELECT job_id FROM {self.prefix}{view} WHERE queue IN {queues}"
                for view in ("jobs", "job_history", "batches", "child_jobs")
            )
            return [id for (id,) in self.query(" UNION ".join(selects))]

        if self.isolation != "REPEATABLE READ":
            self.call("erase_tenant", erase)

    def end_claims(self) -> None:
        """Act as an operator who does not check whether the worker is dead."""
        where = "condition = 'processing'"
        if claims := self.query(f"SELECT queue, worker_id FROM {self.prefix}jobs WHERE {where}"):
            queue, worker_id = self.rng.choice(claims)
            sql = call_sql(self.engine, "end_claims", queue=queue, worker_id=worker_id)
            self.call("end_claims", lambda: self.driver.run(sql), worker_id=worker_id)

    def count_batch(self) -> None:
        def count(queue: Any, id: int) -> list[int]:
            p = queue.get_progress(id, tx=self.tx)
            if p.state in (None, "done", "cancelled"):  # It has ended since it was chosen.
                return []
            return [p.total, p.remaining, p.succeeded, p.dead, p.cancelled]

        self.on_some_job("get_progress", f"job_id IN {self.parents('waiting')}", count)

    def follow(self) -> None:
        """Read a job's status several times, so that some reads coincide with its end."""

        def read(queue: Any, id: int) -> list[Any]:
            statuses = [queue.get_status(id, tx=self.tx) for _ in range(10)]
            return [(status.state, status.progress, status.result) for status in statuses]

        self.on_some_job("get_status", self.rng.choice(("state = 'processing'", "TRUE")), read)

    def parents(self, state: str) -> str:
        return f"(SELECT job_id FROM {self.prefix}batches WHERE state = '{state}')"

    def on_some_job(self, name: str, where: str, action: Callable[[Any, int], object]) -> None:
        """Journal a call on a recent job that matches, other than a notice or a debounced job."""
        jobs = self.query(
            f"SELECT queue, job_id, CAST(payload AS text) FROM {JOBS_VIEW[self.engine]} "
            f"WHERE {where} ORDER BY job_id DESC LIMIT 30"
        )
        if jobs := [job for job in jobs if '"task":' in job[2] and DEBOUNCED not in job[2]]:
            queue, id, _ = self.rng.choice(jobs)
            self.call(name, lambda: action(self.store.queue(queue), id), id=id)


def prepare_process(url: str, folder: Path, name: str, *, is_new: bool) -> None:
    set_up_process(folder, name)
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # The parent process handles shutdown.
    os.environ.update(ALKSTORE_URL=url, TORTURE_FOLDER=str(folder), TORTURE_WORKER=name)
    os.environ["TORTURE_VERSION"] = "new" if is_new else "old"
    os.environ["XDG_STATE_HOME"] = str(folder.parent)  # for the lock files of crash recovery
    os.environ["DJANGO_SETTINGS_MODULE"] = "tests.torture.django_project.settings"


def run_client(
    api: str, engine: str, url: str, folder: Path, name: str, plans: Sequence[Plan] = ()
) -> None:
    """Enqueue `plans`, and take random steps until the round drains."""
    prepare_process(url, folder, name, is_new=True)
    if api == "django":
        import django

        django.setup()
        from tests.torture.django_project.client import DjangoClient

        client: Client = DjangoClient(engine, url, folder, name)
    else:
        client = Client(engine, url, folder, name)
    for plan in plans:
        client.enqueue(plan)
    try:
        client.work_while(lambda: not (folder / DRAINING).exists())
    except Exception:
        client.journal.write(crash=traceback.format_exc())


def run_worker(api: str, role: str, url: str, folder: Path, name: str) -> None:
    prepare_process(url, folder, name, is_new=(folder / ROLLED_OUT).exists())
    if role == "loop":
        os.environ["PGOPTIONS"] = r"-c default_transaction_isolation=repeatable\ read"
    if (api, role) == ("app", "loop"):
        import_module("tests.torture.app_versions")
        stop = StopToken.on_signals(signal.SIGTERM)
        worker = app.worker(concurrency=4, stop=stop, drain_s=DRAIN_S, sweep_s=1, worker_id=name)
        asyncio.run(worker.arun())
    else:
        command = [sys.executable, "-m", *WORKER_COMMANDS[api]]
        options = [f"--drain-s={DRAIN_S}", "--sweep-s=1", f"--worker-id={name}"]
        os.dup2(sys.stderr.fileno(), sys.stdout.fileno())
        os.execv(sys.executable, [*command, *options, *WORKER_OPTIONS[role]])
