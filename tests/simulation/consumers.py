"""The processes that run jobs: workers and consume() loops. Each has its own store and network."""

from contextlib import closing, suppress
from contextvars import copy_context
from functools import partial
from math import inf

import alkstore
from alkstore._calls import Round, RoundResult, SlowClaim
from alkstore._calls.arguments import split_tenant
from alkstore._consume.notices import takes_notices
from alkstore.worker import HandlerLookup, Route
from alkstore.worker.dispatcher import Dispatcher
from alkstore.worker.state import Caller, Shutdown
from tests.simulation.loop import Process

SERVER_S = 0.0003  # for each call
SLOW_CLAIM = SlowClaim(dead_rows=50_000, server_s=0.02)
STARTUP_S = 0.3
MAX_BACKOFF_S = 2.1


class Consumer(Process):
    def __init__(self, simulation, name, plan):
        super().__init__(name)
        self.plan, self.stop = plan, alkstore.StopToken()
        self.running = []  # jobs
        self.started_job_at = 0.0
        self.excused_until = inf  # it need not start a job before this time
        self.outage_until = 0.0
        self.loses_reply = False
        self._simulation, self._loop = simulation, simulation.loop

    def main(self):
        self.excused_until = self._loop.now + STARTUP_S
        with self._simulation.database.open_store() as store:
            self.serve(store)
        self._simulation.trace("exits")
        self._loop.call_later(0, partial(self._loop.kill, self))

    def excuse(self, seconds):
        self.excused_until = max(self.excused_until, self._loop.now + seconds)

    def is_idle(self):
        """True if it should start a job, if there is one."""
        is_working = self.is_alive and not self.stop.is_set()
        is_full = len(self.running) >= self.plan.concurrency or any(j.alone for j in self.running)
        return is_working and not is_full and self.excused_until < self._loop.now

    def handle(self, job):
        """Do what the payload says. See `workload.payload`."""
        simulation, run_s = self._simulation, job.payload["run_s"]
        simulation.trace(f"starts job {job.id} of {job.queue} for {run_s} s")
        run = simulation.checks.record_start(self, job)
        self.running.append(job)
        self.started_job_at = self._loop.now
        self._loop.sleep(run_s)
        self.running.remove(job)
        simulation.trace(f"ends job {job.id}")
        run.result = "failed" if job.payload["fails"] and job.counted_attempt == 1 else "done"
        if run.result == "failed":
            raise alkstore.Retry("simulated failure", delay_s=1)

    def call(self, execute, work):
        simulation, one_way_s = self._simulation, self._simulation.scenario.round_trip_s / 2
        self._loop.sleep(one_way_s)
        simulation.checks.calls += 1
        try:
            if self._loop.now < self.outage_until:
                self.excuse(MAX_BACKOFF_S)
                raise alkstore.Unavailable("simulated outage")
            result = self._run_round(execute, work) if isinstance(work, Round) else execute(work)
            if self.loses_reply:
                self.loses_reply = False
                self.excuse(MAX_BACKOFF_S)
                raise alkstore.Unavailable("simulated loss of the reply")
        except Exception as error:
            simulation.trace_call(work, error)
            raise
        else:
            simulation.trace_call(work, result)
            return result
        finally:
            self._loop.sleep(one_way_s + SERVER_S)

    def _run_round(self, execute, work):
        simulation = self._simulation
        failing = simulation.failing_queue
        if failing and (failing in work.wanted or split_tenant(failing)[0] in work.with_tenants):
            self.excuse(MAX_BACKOFF_S)
            raise ValueError("simulated error in a claim")
        locked = {q: "locked" for q in work.wanted if split_tenant(q)[0] == simulation.locked_queue}
        if locked:
            self.excuse(MAX_BACKOFF_S)
            work = work._replace(wanted={q: n for q, n in work.wanted.items() if q not in locked})
        is_slow = "slow claims" in simulation.scenario.modes
        if slow_claims := dict.fromkeys(work.wanted if is_slow else (), SLOW_CLAIM):
            self._loop.sleep(SLOW_CLAIM.server_s * len(slow_claims))
        result = execute(work) if work.wanted or work.outcomes else RoundResult([], {}, {})
        if "alone" in result.stopped_by.values():  # it waits for its other jobs, and asks again
            self.excuse(0.5)
        simulation.checks.record_round(self, work, result)
        return result._replace(stopped_by={**result.stopped_by, **locked}, slow_claims=slow_claims)


class WorkerProcess(Consumer):
    def serve(self, store):
        def route(job):
            return Route(self.handle, at_most_once=job.payload["at_most_once"])

        options = self.plan._asdict()
        worker = alkstore.Worker(
            store,
            dict.fromkeys(options.pop("queues"), takes_notices(HandlerLookup(route))),
            worker_id=self.name,
            tenants=True,
            check_in=False,
            burst="burst" in self._simulation.scenario.modes,
            **options,
        )
        Dispatcher(worker, Shutdown(worker, self.stop), Caller(copy_context(), None)).run()


class LoopsProcess(Consumer):
    def serve(self, store):
        consume = partial(self._consume, store.queue(*self.plan.queues))
        threads = [self._loop.spawn(consume) for _ in range(self.plan.concurrency)]
        while not all(thread.dead for thread in threads):
            self._loop.sleep(0.1)

    def _consume(self, queue):
        with closing(queue.consume(self.name, batch=self.plan.batch, stop=self.stop)) as jobs:
            for job in jobs:
                try:
                    self.handle(job)
                except alkstore.Retry as error:
                    self._settle(partial(job.retry, error, error.delay_s))
                else:
                    self._settle(job.ack)

    def _settle(self, call):
        while True:
            with suppress(alkstore.Unavailable):
                return call()
            self._loop.sleep(0.1)
