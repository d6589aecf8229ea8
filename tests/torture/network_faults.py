"""The faults of the network scenario: an unreliable network, and callers with open transactions.

Each fault is journaled as a "fault" call, whose result is true if the fault took effect.
"""

import itertools
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from random import Random
from typing import Any

import psycopg

import alkstore
from tests.harness.proxy import Hook, Message, Proxy
from tests.torture.audit_network import LEASE_S
from tests.torture.journal import Journal
from tests.torture.network_worker import LONG_JOBS, LONG_QUEUE, OUTBOX, PROBE, WORKERS

MAX_LATENCY_S = 0.05
LIMIT = 4  # The concurrency of the limited queue.
IN_EVERY_PAYLOAD = b"sleep_s"
PLANS = ([], [], [], [], [], ["retry"], ["raise"], ["snooze"], ["snooze", "retry"])


class Actor:
    """Base class of the threads that inject faults. They end soon after `stop` is set."""

    def __init__(self, journal: Journal, stop: threading.Event, seed: str) -> None:
        self.journal, self.stop = journal, stop
        self.rng = Random(seed)

    def wait_until(self, condition: Callable[[], object]) -> bool:
        """Wait for a condition. Return False if the run ends first."""
        while not condition():
            if self.stop.wait(0.05):
                return False
        return True


class Network(Actor):
    """The proxy of one worker, and the faults that it injects."""

    def __init__(self, worker: str, port: int, *actor: Any) -> None:
        super().__init__(*actor)
        self.worker = worker
        self.probes = 0
        self.total_latency_s = 0.0
        self._latencies = Random(self.rng.random())
        self.proxy = Proxy("127.0.0.1", port, latency_s=self._latency_s, observer=self._observe)

    def _latency_s(self) -> float:
        self.total_latency_s += (seconds := self._latencies.uniform(0, MAX_LATENCY_S))
        return seconds

    def _observe(self, message: Message) -> None:
        if message.request and is_probe(message):
            self.probes += 1

    def run(self) -> None:
        self.pause()
        with self.journal.call("fault", kind="latency", worker=self.worker) as fault:
            fault["result"] = self.total_latency_s > 0
        if self.worker == "distant":
            self.hold_request()
        faults = [self.lose_claim, self.deliver_late, self.cut_request, self.cut_reply]
        while not self.stop.is_set():
            for inject in self.rng.sample(faults, len(faults)):
                inject()
                self.pause()

    def pause(self) -> None:
        """Let the worker recover. Counting round trips makes the pause grow with the load."""
        enough = self.probes + self.rng.randint(10, 16)
        self.wait_until(lambda: self.probes >= enough)

    def cut_request(self) -> None:
        self.record("cut request", self.proxy.cut_request(is_from_worker))

    def cut_reply(self) -> None:
        self.record("cut reply", self.proxy.cut_reply(is_from_worker))

    def lose_claim(self) -> None:
        hook = self.proxy.cut_reply(lambda m: IN_EVERY_PAYLOAD in m.data and m.ends_transaction)
        self.record("lost claim", hook)

    def deliver_late(self) -> None:
        hook = self.proxy.hold_request(self.names_worker).disconnect_client()
        # A short delay races with the worker's recovery, and a long one comes after it.
        self.hold("late request", hook, self.rng.choice((0.05, 0.3, 0.6, 1.5)))

    def hold_request(self) -> None:
        self.hold("held request", self.proxy.hold_request(self.names_worker), LEASE_S + 1)

    def names_worker(self, request: Message) -> bool:
        """Return True for a request with the worker_id, which is usually a claim."""
        return WORKERS[self.worker].worker_id.encode() in request.data + request.sql

    def catches(self, hook: Hook) -> bool:
        return self.wait_until(hook.caught.is_set) or not self.proxy.disarm(hook)

    def record(self, kind: str, hook: Hook) -> None:
        with self.journal.call("fault", kind=kind, worker=self.worker) as fault:
            fault["result"] = self.catches(hook)

    def hold(self, kind: str, hook: Hook, seconds: float) -> None:
        if self.catches(hook):
            with self.journal.call("fault", kind=kind, worker=self.worker) as fault:
                time.sleep(seconds)
                hook.deliver()
                fault["result"] = True
            if kind == "late request":
                self.wait_until(hook.answered.is_set)


def is_probe(message: Message) -> bool:
    return message.sql == PROBE.encode()


def is_from_worker(message: Message) -> bool:
    return not is_probe(message)


class Caller(Actor):
    """An application that enqueues jobs or holds transactions open. It connects directly."""

    _gates = itertools.count(1)

    def __init__(self, store: Any, url: str, folder: Path, has_tenants: bool, *actor: Any) -> None:
        super().__init__(*actor)
        self.store, self.url, self.folder = store, url, folder
        self.has_tenants = has_tenants

    def queue(self, name: str) -> Any:
        if name == OUTBOX:
            return self.store.outbox(name)
        return self.store.queue(name, visibility_timeout_s=LEASE_S, backoff_base_s=1)

    def enqueue(self, queue: str, plan: list[str], **options: Any) -> int:
        sleep_s = options.pop("sleep_s", self.rng.choice((0, 0, 0.01, 0.05, 0.2)))
        payload = {"plan": plan, "sleep_s": sleep_s, "gate": options.pop("gate", None)}
        # With many attempts, no job has to run alone, which would pause its worker.
        options.setdefault("max_attempts", 1 if queue.startswith("once") else 50)
        with self.journal.call("enqueue", queue=queue) as outcome:
            outcome["result"] = self.queue(queue).enqueue(payload, **options)
        return int(outcome["result"])

    def produce(self) -> None:
        while not self.stop.wait(0.25):
            for queue in ("once", "limited", OUTBOX, *["ordinary"] * self.rng.choice((1, 3, 20))):
                self.enqueue(queue, self.rng.choice(PLANS))
            for _ in range(self.rng.choice((1, 4)) if self.has_tenants else 0):
                base = self.rng.choice(("once", "limited", "ordinary"))
                self.enqueue(f"{base}/tenant={self.rng.randrange(4)}", self.rng.choice(PLANS))
            self.enqueue("serial", self.rng.choice(PLANS), serial_key=f"k{self.rng.randrange(20)}")
            self.enqueue(self.rng.choice(list(WORKERS)), [], max_attempts=1)

    # -- Open transactions

    @contextmanager
    def transaction(self, *, commit: bool = False) -> Iterator[Any]:
        with psycopg.connect(self.url) as connection:
            yield connection
            if not commit:
                connection.rollback()

    def await_progress(self, worker: str, kind: str) -> None:
        """Keep the transaction open while the worker runs and acks three other jobs in turn."""
        if worker == "processes":  # Starting a child takes CPU time, which probes do not measure.
            time.sleep(1)
            return
        for _ in range(3):
            job = self.enqueue(worker, [], priority=1)
            with self.journal.call("await_progress", worker=worker, kind=kind, job=job) as outcome:
                give_up_at = time.time() + LEASE_S
                while (waiting := self.queue(worker).get_job(job)) and time.time() < give_up_at:
                    time.sleep(0.1)
                outcome["result"] = waiting is None
            if waiting:
                return

    def running_on(self, gate: str) -> str | None:
        """Wait until a job has started, and return its worker."""
        file = self.folder / f"{gate}.started"
        while self.wait_until(file.exists):
            if worker := file.read_text():
                return worker
        return None

    def cancel_running_jobs(self) -> None:
        """Cancel running jobs, whose handlers then end while their rows are locked."""
        self.cancel_running_job("twin1", "retry", commit=False)
        for commit in itertools.cycle((True, False)):
            if self.stop.is_set():
                return
            queue = self.rng.choice(("serial", "limited", "once", OUTBOX, "twin2", "processes"))
            self.cancel_running_job(queue, self.rng.choice(("ack", "retry", "snooze")), commit)

    def cancel_running_job(self, queue: str, outcome: str, commit: bool) -> None:
        gate = f"gate{next(self._gates)}"
        key = {"serial_key": gate} if queue == "serial" else {}
        job = self.enqueue(queue, [outcome], gate=gate, sleep_s=0.05, **key)
        if key:
            self.enqueue(queue, [], **key)  # The cancel locks this successor too.
        if not (worker := self.running_on(gate)):
            return
        kind = "cancel committed" if commit else "cancel rolled back"
        with (
            self.journal.call("fault", kind=kind, job=job) as fault,
            self.transaction(commit=commit) as tx,
        ):
            fault["result"] = self.queue(queue).cancel(job, tx=tx)
            (self.folder / f"{gate}.open").touch()
            self.await_progress(worker, kind)

    def cancel_long_job(self) -> None:
        """Lock one of a worker's many running jobs for longer than a lease."""
        for _ in range(LONG_JOBS - 1):
            self.enqueue(LONG_QUEUE, [], gate="long", sleep_s=1)
        job = self.enqueue(LONG_QUEUE, [], gate="last", sleep_s=1)
        if not (worker := self.running_on("last")):
            return
        with (
            self.journal.call("fault", kind="long cancel", job=job) as fault,
            self.transaction() as tx,
        ):
            fault["result"] = self.queue(LONG_QUEUE).cancel(job, tx=tx)
            until = time.time() + LEASE_S + 4
            while time.time() < until:
                self.await_progress(worker, "long cancel")
                time.sleep(1)

    def lock_queues(self) -> None:
        locks = itertools.cycle((self.set_limit, self.claim))
        while not self.stop.wait(self.rng.uniform(1, 2)):
            next(locks)(self.rng.choice(("twin1", "twin2", "coroutines")))

    def set_limit(self, worker: str) -> None:
        with (
            self.journal.call("fault", kind="open set_limit") as fault,
            self.transaction(commit=self.rng.random() < 0.5) as tx,
        ):
            self.queue("limited").set_limit(concurrency=LIMIT + self.rng.randrange(2), tx=tx)
            self.await_progress(worker, "open set_limit")
            fault["result"] = True

    def claim(self, worker: str) -> None:
        queue = self.rng.choice(("limited", "limited", "ordinary"))
        with (
            self.journal.call("fault", kind="open claim", queue=queue) as fault,
            self.transaction() as tx,
        ):
            self.enqueue(queue, [])
            fault["result"] = False
            with suppress(alkstore.Busy):
                fault["result"] = bool(self.queue(queue).claim_batch("caller", 3, tx=tx))
            if fault["result"]:
                self.await_progress(worker, "open claim")
