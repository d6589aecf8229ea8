"""What must hold in every run. The checks see only calls, handlers and the log.

A *stall* is a time in which a job could have started, while a consumer of its queue was idle and
started nothing. A probe finds such jobs with a claim that it rolls back, so the database decides
what limits, keys and pauses allow.
"""

from collections import Counter, defaultdict
from dataclasses import dataclass, field
from itertools import pairwise

from alkstore._calls.rows import JOB_ID
from tests.simulation.consumers import Consumer, WorkerProcess
from tests.simulation.loop import START

PROBE_S = 0.05
MAX_RELEASES = 8  # of one job
# Each consumer may look for each job, and does some work in every second.
MAX_CALLS_PER_JOB = {"postgres": 4, "sqlite": 10}  # SQLite's include the notifier's queries
MAX_CALLS_PER_S, MAX_ROUNDS_PER_CALL = 6, 5

# The waits that the reference allows. They add up.
PROMPT_S = 0.3
PATIENCE_S = 1.0  # for which a worker keeps prefetched jobs at most
LISTING_S = 1.0
POLL_S = 5.0
COOLDOWN_S = 3.0

EXPECTED_WARNINGS = ("simulated", "at shutdown", "claiming less often", "at_most_once keeps")


@dataclass
class Run:
    job_id: int
    consumer: Consumer
    started_at: float
    counted_attempt: int
    result: str = "interrupted"


@dataclass
class Job:
    queue: str  # without its tenant
    starts_once: bool  # it has at_most_once or max_attempts=1
    is_delayed: bool
    enqueued_at: float
    must_die: bool = False  # without a run, because a child fails
    runs: list[Run] = field(default_factory=list)
    claimed_by: list[Consumer] = field(default_factory=list)


class Checks:
    def __init__(self, simulation):
        self.jobs, self.runs, self.claim_sizes = {}, [], []
        self.releases, self.killed = Counter(), set()
        self.calls = self.rounds = self.most_held = 0
        self.settled_at, self._held = {}, set()
        self.expected_warnings = [*EXPECTED_WARNINGS]
        self.failures = {}  # the latest of each kind
        self._simulation, self._loop = simulation, simulation.loop
        self._scenario = simulation.scenario
        self._prefetched = defaultdict(dict)  # the workers that hold jobs, by queue and job
        self._released_by = {}
        self._stalled_since = {}

    def record_round(self, consumer, work, result):
        self.claim_sizes += [n for n, _ in work.wanted.values()]
        for settlements in work.outcomes.values():
            for job_id, attempt, call, *_ in settlements:
                if call != "heartbeat" and (job_id, attempt) not in result.unsettled:
                    self._prefetched[self.jobs[job_id].queue].pop(job_id, None)
                    self._held.discard(job_id)
                    self.settled_at[job_id] = self._loop.now
                    if call == "release":
                        self.releases[job_id] += 1
                        self._released_by[job_id] = consumer
        for job_id in (row[JOB_ID] for row in result.rows):
            self.jobs[job_id].claimed_by.append(consumer)
            self._released_by.pop(job_id, None)
            self._held.add(job_id)
            self.most_held = max(self.most_held, len(self._held))
            # A consume() loop keeps its batch, however long a job takes.
            if isinstance(consumer, WorkerProcess) and not consumer.loses_reply:
                self._prefetched[self.jobs[job_id].queue][job_id] = consumer

    def record_start(self, consumer, handle):
        job = self.jobs[handle.id]
        self._prefetched[job.queue].pop(handle.id, None)
        job.runs.append(run := Run(handle.id, consumer, self._loop.now, handle.counted_attempt))
        self.runs.append(run)
        return run

    def record_warning(self, text):
        if not any(words in text for words in self.expected_warnings):
            self.failures["log"] = f"unexpected warning: {text}"

    def probe(self):
        now, since = self._loop.now, {}
        for queue in sorted({job.queue for job in self.jobs.values() if self._may_wait(job)}):
            consumers = [c for c in self._simulation.consumers if queue in c.plan.queues]
            idle = [consumer for consumer in consumers if consumer.is_idle()]
            for job_id, holder in self._waiting(queue) if idle else ():
                for consumer in idle:
                    key = job_id, holder, consumer, consumer.started_job_at
                    since[key] = self._stalled_since.get(key, now)
                    if now - since[key] > self._allowed_wait_s(job_id, holder, consumer):
                        self.failures["stall"] = (
                            f"job {job_id} of {queue} waited in "
                            f"{holder.name if holder else 'the database'} from "
                            f"{since[key] - START:.2f} to {now - START:.2f}, "
                            f"while {consumer.name} was idle"
                        )
        self._stalled_since = since
        self._loop.call_later(PROBE_S, self.probe)

    def _may_wait(self, job):
        return not job.runs or job.runs[-1].result == "failed" or not job.runs[-1].consumer.is_alive

    def _waiting(self, queue):
        if job_id := self._simulation.database.next_job(queue):
            yield job_id, None
        for job_id, holder in self._prefetched[queue].items():
            if holder.is_alive and holder.excused_until < self._loop.now:
                yield job_id, holder

    def _allowed_wait_s(self, job_id, holder, consumer):
        scenario, job, wait_s = self._scenario, self.jobs[job_id], PROMPT_S
        if "slow claims" in scenario.modes:
            wait_s += COOLDOWN_S
        if holder:
            jobs_pile_up = {"backlog", "no notifications"} & {*scenario.modes}
            return wait_s + (PATIENCE_S if jobs_pile_up else 0)
        has_lapsed = not self.killed.isdisjoint(job.claimed_by)
        if scenario.has_tenants(job.queue) and (job.is_delayed or has_lapsed):
            wait_s += LISTING_S
        # Only a notification says that an operator or another consumer has freed a job.
        is_held = scenario.has_limit(job.queue) or "events" in scenario.modes
        is_known = self._released_by.get(job_id) is consumer and not is_held
        if "no notifications" in scenario.modes and not is_known:
            wait_s += POLL_S
        return wait_s

    def finish(self, states):
        """Check the end of a run. `states` has the jobs that are still in the database."""
        for job_id, job in self.jobs.items():
            self._check_job(job_id, job, states.get(job_id))
        for job_id, releases in self.releases.most_common(1):
            if releases > MAX_RELEASES:
                self.failures["releases"] = f"job {job_id} was released {releases} times"
        for consumer in self._simulation.consumers:
            if consumer.is_alive:
                self.failures["stop"] = f"{consumer.name} did not stop"
        took_s, consumers = self._loop.now - START, len(self._scenario.consumers)
        calls_per_job = MAX_CALLS_PER_JOB[self._scenario.engine]
        max_calls = consumers * (calls_per_job * len(self.jobs) + MAX_CALLS_PER_S * took_s)
        if self.calls > max_calls or self.rounds > MAX_ROUNDS_PER_CALL * max_calls:
            self.failures["calls"] = (
                f"{self.calls} calls and {self.rounds} rounds for {len(self.jobs)} jobs"
            )

    def _check_job(self, job_id, job, state):
        results = [run.result for run in job.runs]
        for run, _ in pairwise(job.runs):
            if job.starts_once or (run.result == "done" and run.consumer not in self.killed):
                self.failures["doubled"] = f"job {job_id} started again: {results}"
        may_be_dead = (
            not self.killed.isdisjoint(job.claimed_by)
            or results[-1:] == ["failed"]
            or (job.starts_once and results == ["interrupted"])
        )
        is_done = state is None and "done" in results
        if job.must_die and (results or state != "dead"):
            self.failures["parent"] = (
                f"parent {job_id} is {state or 'gone'} after the runs {results}"
            )
        elif not (is_done or job.must_die or (state == "dead" and may_be_dead)):
            self.failures["lost"] = f"job {job_id} is {state or 'gone'} after the runs {results}"
