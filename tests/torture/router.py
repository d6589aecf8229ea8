"""Grow a queue from one shard to three, move a tenant and crash shards, all under load.

    python -m tests.torture.router

Each of two routers has an `alkstore worker`, and the producers use both routers. If a step fails or
`audit_router` has findings, the journals and logs are kept, and the exit status is 1.
"""

import itertools
import os
import random
import shutil
import subprocess
import sys
import tempfile
import threading
import time
import traceback
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import Any

import psycopg
from psycopg.conninfo import make_conninfo

import alkstore
from alkstore.tasks import App
from tests.harness import front, releases
from tests.harness.front import rows
from tests.harness.server import Server
from tests.torture.__main__ import format_stats
from tests.torture.audit_router import MOVED, NEW_TENANTS, SHARDS, audit, named, shard_of
from tests.torture.journal import Call, Journal, read
from tests.torture.network import CHECK_S, CHECKS, print_findings
from tests.torture.router_tasks import QUEUE, declare

ROUTERS = (0, 1)
PAUSE_S = 0.05  # between a producer's pairs of jobs
# While the shards are added, these tenants have nothing but a stored result.
IDLE_TENANTS = [f"idle-{number}" for number in range(10)]
ROUTER_SETUP = """
    ALTER SERVER alkstore OPTIONS (ADD modular_mapping '1');
    CREATE SERVER alkstore_routers FOREIGN DATA WRAPPER plproxy
      OPTIONS (modular_mapping '1', {}, {});
    CREATE USER MAPPING FOR CURRENT_USER SERVER alkstore_routers"""


class Run:
    """One run of the scenario, which leaves its journals and logs in `folder`."""

    def __init__(self, folder: Path, stack: ExitStack) -> None:
        self.folder, self.stack = folder, stack
        self.journal = Journal(folder, "client")
        self.tokens = itertools.count(1)
        self.stop = threading.Event()
        self.pause_s = PAUSE_S
        self.producers: list[Future[None]] = []
        self.workers: dict[int, tuple[str, subprocess.Popen[bytes]]] = {}
        self.busy_tenants: list[str | None] = [None, *(f"old-{number}" for number in range(4))]
        self.placement: dict[str | None, int] = {}  # The shard of each tenant's last job.
        self.crashed: set[int] = set()

        self.shards = [self.start_server(f"shard{number}") for number in range(SHARDS)]
        for shard in self.shards:
            alkstore.install(shard.url)
        self.routers = [self.start_server(f"router{number}").url for number in ROUTERS]
        first, second = self.routers
        front.make(first, [self.shards[0].url])
        rows(first, ROUTER_SETUP.format(*map(option, ROUTERS, self.routers, strict=False)))
        front.psql(second, subprocess.check_output(["pg_dump", first], text=True))
        apps = [App(f"{url}?connect_timeout=300", name="torture") for url in self.routers]
        self.tasks = [declare(app) for app in apps]
        self.stores = [stack.enter_context(app.store) for app in apps]

    def run(self) -> None:
        for router in ROUTERS:
            self.start_worker(router)
        with self.load():
            self.wait_for_progress([0])
            for tenant in MOVED, *IDLE_TENANTS:
                self.enqueue(tenant)
            for shard in range(1, SHARDS):
                self.add_shard(shard)
            self.move_tenant()
            self.crash(0, restarted_worker=0)  # the queue's home shard
            self.crash(2, restarted_worker=1)
            for tenant in *IDLE_TENANTS, *NEW_TENANTS:
                self.enqueue(tenant)
        self.drain()
        self.read_results(self.jobs())

    # -- Steps

    def add_shard(self, shard: int) -> None:
        added = option(shard, self.shards[shard].url)
        with self.jobs_in_flight():
            for router in self.routers:
                rows(router, f"ALTER SERVER alkstore OPTIONS (ADD {added})")
                front.psql(router, front.psql(self.shards[0].url, f"\\i '{front.GENERATOR}'"))
            self.change_placement(f"spread_tenants('{QUEUE}')")
            self.wait_for_progress(range(shard + 1))
        self.busy_tenants += [t for t, at in self.placement.copy().items() if at == shard][:2]

    def move_tenant(self) -> None:
        queue = f"{QUEUE}/tenant={MOVED}"
        jobs = f"SELECT 1 FROM alkstore.jobs WHERE queue = '{queue}'"
        # If the enqueue wins the race, the move may be refused.
        for shard in 1, 0, 1, 0:
            self.wait_until("the tenant has no jobs", lambda: not rows(self.routers[0], jobs))
            with (
                ThreadPoolExecutor() as pool,
                suppress(psycopg.errors.ObjectNotInPrerequisiteState),
            ):
                move = pool.submit(self.change_placement, f"move_tenant('{queue}', {shard})")
                time.sleep(random.uniform(0, 0.4))
                self.enqueue(MOVED)
                move.result()
        self.wait_until("the tenant has no jobs", lambda: not rows(self.routers[0], jobs))
        self.stores[0].queue(queue).pause()
        self.change_placement(f"move_tenant('{queue}', 2)")
        for router in ROUTERS:
            assert self.try_enqueue(MOVED, "steps", router)
        self.wait_for_progress(range(SHARDS))
        assert len(rows(self.shards[2].url, jobs)) == 2, "the tenant is not paused on its new shard"
        self.stores[1].queue(queue).resume()
        self.busy_tenants.append(MOVED)

    def change_placement(self, call: str) -> None:
        """Make the call on either router. Repeat it if it times out waiting for other calls."""

        def succeeds() -> bool:
            with (
                psycopg.connect(random.choice(self.routers), autocommit=True) as connection,
                suppress(psycopg.errors.LockNotAvailable),
            ):
                connection.execute(f"SELECT alkstore_front.{call}")
                return True
            return False

        self.wait_until(f"{call} succeeds", succeeds)

    def crash(self, shard: int, restarted_worker: int) -> None:
        healthy = {*range(SHARDS)} - {shard}
        with self.jobs_in_flight():
            self.crashed.add(shard)
            self.shards[shard].stop("immediate")
        self.wait_for_progress(healthy)
        self.workers[restarted_worker][1].kill()
        self.start_worker(restarted_worker)
        self.wait_for_progress(healthy)
        jobs = [job for job in self.jobs() if shard_of(job.result) in healthy]
        unfinished = self.unfinished(healthy)
        self.read_results([job for job in jobs[::10] if job.result not in unfinished])
        self.shards[shard].start()
        self.wait_for_progress(range(SHARDS))

    def drain(self) -> None:
        """Wait for as long as the number of unfinished jobs keeps falling."""
        while count := len(self.unfinished()):
            self.wait_until(f"the last {count} jobs finish", lambda: len(self.unfinished()) < count)

    def read_results(self, jobs: list[Call]) -> None:
        """Read each result through the router that did not enqueue the job."""
        for job in jobs:
            router = 1 - job.arguments["router"]
            with self.journal.call("read", **job.arguments | {"router": router}) as outcome:
                task = self.tasks[router].using(tenant=job.arguments["tenant"])
                status = task.get_status(job.result)
                outcome["result"] = [status.state, status.result]

    # -- Workload

    def enqueue(self, tenant: str | None, gate: str | None = None) -> int:
        """Enqueue a job through either router, repeating a call that fails."""
        return self.wait_until(
            f"{tenant} accepts a job",
            lambda: self.try_enqueue(tenant, "steps", random.choice(ROUTERS), gate),
        )

    def try_enqueue(
        self, tenant: str | None, key: str, router: int, gate: str | None = None
    ) -> int | None:
        """Return the job's token, or None on failure. Only one thread may use each key."""
        token = next(self.tokens)
        task = self.tasks[router].using(tenant=tenant, serial_key=key)
        try:
            with self.journal.call(
                "enqueue", token=token, tenant=tenant, key=key, router=router
            ) as outcome:
                outcome["result"] = task.enqueue(token, gate)
            self.placement[tenant] = shard_of(outcome["result"])
            return token
        except alkstore.Busy:
            pass  # On a starved machine, a change of placement can outlast the call.
        except alkstore.Unavailable:
            # A router's idle connection can still fail after the shard has restarted.
            if not any(self.placement.get(tenant, shard) == shard for shard in [*self.crashed]):
                raise
        return None

    @contextmanager
    def load(self) -> Iterator[None]:
        """Keep enqueueing for the busy tenants, and for tenants that have never had a job."""

        def produce(key: str, next_tenant: Callable[[], str | None]) -> None:
            while not self.stop.wait(self.pause_s):
                tenant = next_tenant()
                for router in random.sample(ROUTERS, 2):
                    self.try_enqueue(tenant, key, router)

        with ThreadPoolExecutor() as pool:
            try:
                self.producers = [
                    pool.submit(produce, "busy", lambda: random.choice(self.busy_tenants)),
                    pool.submit(produce, "first", lambda: f"late-{next(self.tokens)}"),
                ]
                yield
            finally:
                self.stop.set()
        for producer in self.producers:
            producer.result()

    @contextmanager
    def jobs_in_flight(self) -> Iterator[None]:
        """Keep a job of each busy tenant running, and then give others a chance to overtake it."""
        with tempfile.NamedTemporaryFile(dir=self.folder) as gate:
            tokens = {self.enqueue(tenant, gate=gate.name) for tenant in self.busy_tenants}
            self.wait_until(
                "the long jobs start",
                lambda: (
                    tokens <= {run.arguments["token"] for run in named(read(self.folder), "run")}
                ),
            )
            yield
            for tenant, router in itertools.product(self.busy_tenants, ROUTERS):
                self.try_enqueue(tenant, "steps", router)
            self.wait_for_progress([1])  # This shard never crashes.

    # -- Processes and waits

    def start_server(self, name: str) -> Server:
        # Only the server crashes, not the machine, so commits survive without fsync.
        server = self.stack.enter_context(Server(settings={"synchronous_commit": "on"}))
        self.stack.callback(lambda: (self.folder / f"{name}.log").write_text(server.log()))
        return server

    def start_worker(self, router: int) -> None:
        name = f"worker{router}-{next(self.tokens)}"
        command = [sys.executable, "-m", "alkstore", "worker"]
        command += ["tests.torture.router_tasks:worker_app()", "--url", self.routers[router]]
        command += ["--concurrency", "32", "--recovery-dir", str(self.folder / "recovery")]
        env = os.environ | {"TORTURE_FOLDER": str(self.folder), "TORTURE_WORKER": name}
        with (self.folder / f"{name}.log").open("w") as log:
            process = subprocess.Popen(command, cwd=releases.ROOT, env=env, stderr=log)
        self.stack.enter_context(process)
        self.stack.callback(process.kill)
        self.workers[router] = name, process

    def jobs(self) -> list[Call]:
        return [call for call in named(read(self.folder), "enqueue") if call.happened]

    def unfinished(self, shards: Iterable[int] = range(SHARDS)) -> set[int]:
        query = "SELECT id FROM alkstore._job"
        return {id for shard in shards for (id,) in rows(self.shards[shard].url, query)}

    def wait_for_progress(self, shards: Iterable[int]) -> None:
        """Wait until each worker has run a newly enqueued job from each shard."""
        first = next(self.tokens)
        missing = {(name, shard) for shard in shards for name, _ in self.workers.values()}

        def has_progressed() -> bool:
            calls = [call for call in read(self.folder) if call.happened]
            ids = {job.arguments["token"]: job.result for job in named(calls, "enqueue")}
            for run in named(calls, "run"):
                if (token := run.arguments["token"]) > first and token in ids:
                    missing.discard((run.actor, shard_of(ids[token])))
            return not missing

        self.wait_until(f"workers run jobs from shards: {sorted(missing)}", has_progressed)

    def wait_until(self, description: str, condition: Callable[[], Any]) -> Any:
        for check in range(CHECKS):
            # The producers slow down during a long wait, so that starved workers can catch up.
            self.pause_s = PAUSE_S * min(1 + check / 4, 20)
            if result := condition():
                return result
            for name, process in self.workers.values():
                assert process.poll() is None, f"{name} exited with status {process.returncode}"
            for producer in filter(Future.done, self.producers):
                producer.result()
            time.sleep(CHECK_S)
        raise TimeoutError(f"gave up waiting until {description}")


def option(number: int, url: str) -> str:
    """Return the option that adds a database to a PL/Proxy server, which does not accept URLs."""
    return f"p{number} '{make_conninfo(url, application_name='front')}'"


def main() -> int:
    folder = Path(tempfile.mkdtemp(prefix="alkstore-torture-"))
    print(f"router: journals in {folder}", flush=True)
    failures = []
    with ExitStack() as stack:
        try:
            Run(folder, stack).run()
        except Exception as error:  # The audit may show the cause.
            traceback.print_exc()
            failures.append(f"unfinished run: {error!r}")
    report = audit(read(folder))
    print_findings(findings := failures + report.findings)
    print(f"router: {format_stats(report.stats)}; findings: {len(findings)}")
    if not findings:
        shutil.rmtree(folder)
    return 1 if findings else 0


if __name__ == "__main__":
    sys.exit(main())
