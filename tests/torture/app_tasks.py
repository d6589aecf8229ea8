"""The App of the torture test. Its tasks journal their runs, and behave at random.

The first argument of a task is a token, which identifies the call that enqueued it.
"""

import asyncio
import itertools
import os
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from importlib import import_module
from pathlib import Path
from random import Random
from typing import Any, NamedTuple

import alkstore
from alkstore.tasks import App, Cron, DeadJob, current_job
from tests.model.tenants import MARK, base_queue, is_tenant
from tests.torture.journal import Journal

QUEUES = ("open", "slots", "paced")
ERASED = "z"  # The clients erase this tenant again and again, while it keeps receiving jobs.
TENANTS = (None, None, "x", "x", "y", "y", ERASED)
LIMITS = {
    "slots": alkstore.Limit(concurrency=4, rate=None, per_s=None),
    "slots/tenant=": alkstore.Limit(concurrency=1, rate=None, per_s=None),
    "paced": alkstore.Limit(concurrency=None, rate=6, per_s=1),
    "paced/tenant=": alkstore.Limit(concurrency=2, rate=3, per_s=1),
}
SHARED_LIMITS = {  # No looser than those above, so these are the values in force.
    "slots": alkstore.Limit(concurrency=3, rate=None, per_s=None),
    "paced": alkstore.Limit(concurrency=None, rate=6, per_s=1),
}
BEHAVIOR_WEIGHTS = {"succeed": 60, "continue": 12, "retry": 12, "fail": 8, "snooze": 4}
TIMEOUT_S, HANG_S = 1, 60  # The time limit of some calls, and the sleep that it must interrupt.
MAX_MEMORY_MB = 160
TASK_OPTIONS: dict[str, Any] = {"visibility_timeout_s": 6, "backoff_base_s": 1}
DRAINING = "draining"  # Once this file exists, the clients exit and every task succeeds.
ROLLED_OUT = "rolled-out"  # A worker that starts while this file exists has the new version.
# Only the new version can run these tasks' jobs, whose tokens start with the task's name.
NEW_TASKS: dict[str, dict[str, Any]] = {"added": {}, "changed": {"extra": True}}  # with kwargs
ONCE = "once"  # The task with at_most_once. The tokens of its jobs start with this name.
TICK = "tick"  # The periodic task's name, which is also the token of all its jobs.
DECLARED_SCHEDULE = f"torture:{TICK}"
DJANGO_SCHEDULE = f"django:{TICK}"  # The audit knows it as DECLARED_SCHEDULE too.
# By key, the tenant and the timings of each schedule that the clients give that task at run time.
KEYED_SCHEDULES = {
    "cron": ("x", (Cron("*/15 * * * * *"), Cron("* * * * *", "Asia/Tokyo"))),
    "interval": (None, ("@every 1s", "@every 2s")),
}

app = App(name="torture", inherit_tenant=True)
app.history(keep_s=2**31 - 1)
for name, limit in LIMITS.items():
    app.limit(base_queue(name), per_tenant=is_tenant(name), **limit._asdict())
for name, limit in SHARED_LIMITS.items():
    app.limit(name, shared=True, **limit._asdict())


def is_new_version() -> bool:
    return os.environ.get("TORTURE_VERSION") == "new"


def new_task_of(token: str | None) -> str | None:
    name = (token or "").partition("-")[0]
    return name if name in NEW_TASKS else None


class Api:
    """The calls that differ between an App and Django, which has a subclass."""

    def task(self, name: str, tx: Any = None, **options: Any) -> Any:
        task: Any = {"sync": sync_task, "async": async_task, ONCE: once, TICK: tick}.get(name)
        task = task or getattr(import_module("tests.torture.app_versions"), name)
        return task.using(tx=tx, **options)

    def job_id(self, enqueued: Any) -> Any:
        return enqueued

    continue_with: Any = app.continue_with
    acontinue_with: Any = app.acontinue_with
    erase_tenant: Any = app.erase_tenant


class Plan(NamedTuple):
    """A job to enqueue, in a form that can be journaled."""

    token: str
    is_async: bool
    options: dict[str, Any]  # for using()
    children: list[Plan]
    always: bool = False

    @property
    def queue(self) -> str:
        return MARK.join(filter(None, (self.options["queue"], self.options.get("tenant"))))

    def task(self, api: Api, tx: Any = None) -> Any:
        name = new_task_of(self.token) or ("async" if self.is_async else "sync")
        if self.token.startswith(ONCE):
            name = ONCE
        task = api.task(name, tx, **self.options)
        if not self.children:
            return task
        return task.after((child.prepare(api) for child in self.children), always=self.always)

    def prepare(self, api: Api) -> Any:
        return self.task(api).prepare(self.token)

    def enqueue(self, api: Api, tx: Any) -> Any:
        kwargs = NEW_TASKS[name] if (name := new_task_of(self.token)) else {}
        return api.job_id(self.task(api, tx).enqueue(self.token, **kwargs))


class Planner:
    """Chooses jobs and batches."""

    def __init__(self, actor: str, rng: Random) -> None:
        self.actor, self.rng = actor, rng
        self.numbers = itertools.count(1)

    def job(self, **options: Any) -> Plan:
        defaults = {
            "queue": self.rng.choice(QUEUES),
            "tenant": self.rng.choice(TENANTS),
            "priority": self.rng.choice((0, 0, 1)),
            "max_attempts": self.rng.choice((1, 3, 3)),
            "timeout_s": self.rng.choice((None, None, TIMEOUT_S)),
        }
        token = f"{self.actor}-{next(self.numbers)}"
        options = {name: value for name, value in (defaults | options).items() if value is not None}
        if "unique_key" in options:  # The jobs of one key must have the same task.
            return Plan(token, options.get("tenant") == "x", options, [])
        if options["max_attempts"] == 1 and self.rng.random() < 0.5:
            token = f"{ONCE}-{token}"
        return Plan(token, self.rng.random() < 0.5, options, [])

    def tree(self, depth: int) -> Plan:
        """Return a single job if `depth` is 0, and otherwise a batch of at most that depth."""
        if depth:
            children = [self.tree(self.rng.randrange(depth)) for _ in range(self.rng.randint(1, 4))]
            return self.job()._replace(children=children, always=self.rng.random() < 0.6)
        choices: list[dict[str, Any]] = [
            {}, {"serial_key": "s"}, {"serial_key": "s", "queue": "open"}, {"delay_s": 1},
            {"expires_s": 1}, {"delay_s": 1, "expires_s": 2},
        ]  # fmt: skip
        return self.job(**self.rng.choice(choices))


class Process:
    """The state of a process that runs tasks. Its journal is named WORKER.PID."""

    current: Process

    def __init__(self) -> None:
        self.folder, self.worker = Path(os.environ["TORTURE_FOLDER"]), os.environ["TORTURE_WORKER"]
        self.journal = Journal(self.folder, f"{self.worker}.{os.getpid()}")
        self.rng = Random(f"{self.folder.name} {self.journal.actor}")
        self.planner = Planner(self.journal.actor, self.rng)
        self.has_started = False
        self.is_child = self.worker.startswith("spawn")
        self.ballast = b""


class Run:
    """One run of a task, without the parts that differ between sync and async code."""

    def __init__(self, api: Api, token: str, *, is_async: bool) -> None:
        self.api = api
        self.process, self.job, self.token = Process.current, current_job(), token
        rng = self.process.rng
        [self.behavior] = rng.choices(list(BEHAVIOR_WEIGHTS), list(BEHAVIOR_WEIGHTS.values()))
        self.seconds = rng.choice((0, 0, 0.01, 0.05, 0.3))
        self.inherit_tenant = rng.choice((None, True, False))
        self.setters = [name for name in ("set_progress", "set_result") if rng.random() < 0.4]
        if token == TICK and self.behavior == "succeed":  # A round has few scheduled jobs.
            self.behavior = "continue"
        chance = 0.05 if is_async else 0.6 * self.process.is_child  # Nothing stops a thread.
        self.hangs = "timeout_s" in self.job.payload and rng.random() < chance
        self.grows = self.process.is_child and rng.random() < 0.05
        if (self.process.folder / DRAINING).exists():
            self.behavior, self.seconds, self.hangs, self.grows = "succeed", 0, False, False
        self.acks = self.behavior == "succeed" and token != TICK and rng.random() < 0.2

    @contextmanager
    def working(self, children: list[alkstore.Child]) -> Iterator[None]:
        """Journal the block, and then raise the exception that the behavior calls for."""
        if not self.process.has_started:  # The supervisor waits for this line.
            self.process.has_started = True
            print(f"worker {self.process.worker}: processing", file=sys.stderr, flush=True)
        with self.call("run", token=self.token, children=children) as outcome:
            if self.grows:
                self.process.ballast = b"x" * (MAX_MEMORY_MB << 20)
                self.note("grew")
            yield
            outcome["result"] = self.behavior
        match self.behavior:
            case "retry":
                raise alkstore.Retry("planned retry", self.process.rng.choice((None, 0)))
            case "fail":
                raise alkstore.Fail("planned failure")
            case "snooze":
                raise alkstore.Snooze(1)

    @contextmanager
    def continuing(self) -> Iterator[tuple[list[Any], dict[str, Any]]]:
        """Yield the calls for continue_with(), and the journal's place for its result."""
        depths = self.process.rng.choice(([0], [0, 0], [1]))
        plans = [self.process.planner.tree(depth) for depth in depths]
        inherited = None if self.inherit_tenant is False else self.job.queue.partition(MARK)[2]
        with self.call("continue_with", plans=plans, inherited=inherited) as outcome:
            yield [plan.prepare(self.api) for plan in plans], outcome

    def note(self, name: str) -> None:
        with self.call(name) as outcome:
            outcome["result"] = True

    def call(self, name: str, **arguments: Any) -> Any:
        return self.process.journal.call(
            name, id=self.job.id, attempt=self.job.attempt, **arguments
        )


@app.lifespan
@contextmanager
def open_journal() -> Iterator[None]:
    Process.current = Process()
    yield


def run_sync(api: Api, token: str) -> int | None:
    run = Run(api, token, is_async=False)
    with run.working(run.job.children()):
        with run.call("progress") as outcome:
            outcome["result"] = run.job.progress
        for setter in run.setters:
            with run.call(setter) as outcome:
                outcome["result"] = getattr(run.job, setter)(run.job.attempt)
        if run.hangs:
            try:
                run.note("sync hang")
                time.sleep(HANG_S)
                run.note("overran")
            finally:
                run.note("cleanup")
        time.sleep(run.seconds)
    if run.behavior == "continue":
        with run.continuing() as (calls, outcome):
            added = api.continue_with(calls, inherit_tenant=run.inherit_tenant)
            outcome["result"] = [api.job_id(each) for each in added]
    if run.acks:
        run.job.ack(result=run.job.attempt)
        return None
    return run.job.attempt if run.behavior == "succeed" else None


async def run_async(api: Api, token: str) -> int | None:
    run = Run(api, token, is_async=True)
    with run.working(await run.job.children()):
        with run.call("progress") as outcome:
            outcome["result"] = await run.job.progress
        for setter in run.setters:
            with run.call(setter) as outcome:
                outcome["result"] = await getattr(run.job, setter)(run.job.attempt)
        if run.hangs:
            try:
                run.note("async hang")
                await asyncio.sleep(HANG_S)
                run.note("overran")
            finally:
                run.note("cleanup")
        await asyncio.sleep(run.seconds)
    if run.behavior == "continue":
        with run.continuing() as (calls, outcome):
            added = await api.acontinue_with(calls, inherit_tenant=run.inherit_tenant)
            outcome["result"] = [api.job_id(each) for each in added]
    if run.acks:
        await run.job.ack(result=run.job.attempt)
        return None
    return run.job.attempt if run.behavior == "succeed" else None


@app.task(name="sync", queue="open", keep_result=True, **TASK_OPTIONS)
def sync_task(token: str) -> int | None:
    return run_sync(Api(), token)


@app.task(name="async", queue="paced", keep_result=True, **TASK_OPTIONS)
async def async_task(token: str) -> int | None:
    return await run_async(Api(), token)


@app.task(name=ONCE, queue="open", keep_result=True, at_most_once=True, **TASK_OPTIONS)
def once(token: str) -> int | None:
    return run_sync(Api(), token)


@app.task(name=TICK, queue="slots", schedule="@every 1s", overlap=False, **TASK_OPTIONS)
def tick(name: str = DECLARED_SCHEDULE, version: str | None = None) -> None:
    """The audit reads the arguments, which identify the call that stored the schedule."""
    sync_task(TICK)


@app.on_dead
def report(dead: DeadJob) -> None:
    death = {"id": dead.id, "queue": dead.queue, "died_at": int(dead.died_at.timestamp())}
    with Process.current.journal.call("on_dead", **death) as outcome:
        outcome["result"] = True
