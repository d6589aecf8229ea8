"""One run of a scenario."""

import hashlib
import logging
import re
from contextlib import ExitStack
from random import Random

from alkstore._calls import Round, RoundResult
from alkstore._calls.rows import JOB_ID
from tests.simulation.checks import Checks, Job
from tests.simulation.consumers import LoopsProcess, WorkerProcess
from tests.simulation.loop import START, Loop, Process
from tests.simulation.replacements import replaced
from tests.simulation.scenario import WorkerPlan

MAX_RUN_S, MAX_STOP_S = 200, 8
_INSTANCE = re.compile(r"\b[0-9a-f]{24}\b")  # the random name of a consumer's requests
_SQL_NAME = re.compile(r"alkstore[._](\w+)")


class Simulation(logging.Handler):
    def __init__(self, scenario, prints_trace=False):
        super().__init__(logging.WARNING)
        self.scenario, self.loop, self.consumers = scenario, Loop(), []
        self.checks = Checks(self)
        self.failing_queue = self.locked_queue = None  # see `Operator`
        self.digest = hashlib.sha256()  # of the trace, and of the whole text of each call
        self._prints_trace = prints_trace

    def run(self, new_database, workload):
        """`workload` takes the simulation, and returns the functions that add its jobs."""
        loop, application = self.loop, Process("application")
        with ExitStack() as self._cleanup:
            enter = self._cleanup.enter_context
            enter(replaced(self))
            self.database = enter(new_database(loop, self.scenario.queues))
            self.store = enter(self.database.open_store())
            logging.getLogger("alkstore").addHandler(self)
            self._cleanup.callback(logging.getLogger("alkstore").removeHandler, self)
            self._cleanup.callback(loop.kill, application)
            producers = [loop.spawn(function, application) for function in workload(self)]
            for plan in self.scenario.consumers:
                self.start(plan, self.random(len(self.consumers)).uniform(0.01, 0.1))
            self.checks.probe()
            self._run_until(lambda: all(each.dead for each in producers), MAX_RUN_S)
            self._run_until(lambda: {*self.database.job_states().values()} <= {"dead"}, MAX_RUN_S)
            if "burst" not in self.scenario.modes:
                for consumer in self.consumers:
                    consumer.stop.set()
            self._run_until(lambda: not any(each.is_alive for each in self.consumers), MAX_STOP_S)
            self.checks.finish(self.database.job_states())

    def _run_until(self, is_done, limit_s):
        ends_at = self.loop.now + limit_s
        while not is_done() and self.loop.now < ends_at:
            self.loop.run_for(0.5)

    def random(self, purpose):
        """Each actor has its own sequence, so that a fix does not change the workload."""
        return Random(f"{self.scenario.seed} {purpose}")

    def start(self, plan, delay_s=0.0):
        kind = WorkerProcess if isinstance(plan, WorkerPlan) else LoopsProcess
        self.consumers.append(consumer := kind(self, f"w{len(self.consumers)}", plan))
        self.loop.spawn(consumer.main, consumer, delay_s)
        self._cleanup.callback(self.loop.kill, consumer)

    def enqueue(self, queue, payloads, **options):
        job_ids = queue.enqueue_batch(payloads, **options)
        options.pop("tx", None)
        self.trace(f"adds jobs {job_ids[0]} to {job_ids[-1]} to {queue.name} {options or ''}")
        for job_id, payload in zip(job_ids, payloads, strict=True):
            is_delayed = "delay_s" in options or payload["fails"]
            base = queue.name.partition("/")[0]
            starts_once = payload["at_most_once"] or options.get("max_attempts") == 1
            self.checks.jobs[job_id] = Job(base, starts_once, is_delayed, self.loop.now)
        return job_ids

    def emit(self, record):
        if self.loop.process.is_alive:
            self.trace(f"logs: {record.getMessage()}")
            self.checks.record_warning(record.getMessage())

    def trace(self, text):
        self.digest.update(f"{self.loop.now} {self.loop.process.name} {text}".encode())
        if self._prints_trace:
            print(f"{self.loop.now - START:8.4f} {self.loop.process.name} {text}")

    def trace_call(self, work, result):
        if isinstance(work, Round):
            self.digest.update(repr(work._replace(instance=None, meanwhile=None)).encode())
            request = _describe(work)
        else:
            self.digest.update(work.sql.encode())
            names = ", ".join(dict.fromkeys(_SQL_NAME.findall(work.sql))) or "the clock"
            request = _INSTANCE.sub("...", f"calls {names} {list(work[1])}")
        if isinstance(result, RoundResult):
            stops = {queue: reason for queue, reason in result.stopped_by.items() if reason}
            parts = [row[JOB_ID] for row in result.rows], stops, result.unsettled
            result = " ".join(str(part) for part in parts if part) or "nothing"
        self.trace(f"{request} -> {result}")


def _describe(work):
    job_ids = {}
    for settlements in work.outcomes.values():
        for job_id, _, call, *_ in settlements:
            job_ids.setdefault(call, []).append(job_id)
    parts = [f"sends {call} {each}" for call, each in job_ids.items()]
    for queue, (n, capacity) in work.wanted.items():
        source = f"{queue} and its tenants" if queue in work.with_tenants else queue
        parts.append(f"claims {n} from {source} with capacity {capacity}")
    return ", ".join(parts)
