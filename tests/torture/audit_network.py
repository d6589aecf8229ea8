"""The audit of the network scenario.

It checks that:

- an attempt is counted only if its handler started;
- no job loses its claim or runs twice, and a worker keeps working while a caller holds a lock;
- no job is lost;
- the run injected every kind of fault.

The audit compares the handlers' journals with the database's record of how each claim ended. It
sets no limit on speed. Instead, each worker process probes the database through its own proxy, and
is excused for a period in which it lost more than `TOLERANCE_S`. Time is lost while the probes are
late or absent, while the proxy holds a request back, and while a caller locks the job's own row.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from itertools import pairwise
from typing import Any, NamedTuple

from tests.torture.audit import Report
from tests.torture.journal import Call

LEASE_S = 12
# A heartbeat is due after a third of the lease, so a worker can lose two thirds and keep its
# claims. The tolerance is much lower, to leave time for reconnecting after the cuts.
TOLERANCE_S = LEASE_S / 4
PROBE_INTERVAL_S = 0.25  # The longest time between probes on an idle machine.

FAULTS = (
    "latency",
    "cut request",
    "cut reply",
    "lost claim",  # The reply to a claim is cut after the commit.
    "late request",  # It reaches the server after its client was disconnected.
    "held request",  # Its client waits for longer than a lease.
    "cancel rolled back",
    "cancel committed",
    "long cancel",  # It stays open for longer than a lease.
    "open set_limit",
    "open claim",
    "slow replacement child",
)
ENDING_AFTER = {"ack": "deleted", "retry": "retried", "raise": "retried", "snooze": "released"}


class Claim(NamedTuple):
    """A claim that has ended, as the database recorded it."""

    job: int
    attempt: int
    queue: str
    worker_id: str
    claimed_at: float
    expires_at: float
    ending: str  # deleted, retried, released or lapsed


def audit(calls: list[Call], final: dict[str, Any]) -> Report:
    """Audit a run. `final` has the ended `claims`, and the IDs of `dead` and `unfinished` jobs."""
    return NetworkAudit(calls, final).report()


def missing_faults(calls: Iterable[Call]) -> list[str]:
    injected = count_faults(calls)
    return [kind for kind in FAULTS if not injected[kind]]


def count_faults(calls: Iterable[Call]) -> Counter[str]:
    return Counter(c.arguments["kind"] for c in calls if c.name == "fault" and c.result)


class NetworkAudit:
    def __init__(self, calls: list[Call], final: dict[str, Any]) -> None:
        self.calls: dict[str, list[Call]] = defaultdict(list)
        for call in calls:
            self.calls[call.name].append(call)
        self.claims = [Claim(*row) for row in final["claims"]]
        self.dead, self.unfinished = set(final["dead"]), set(final["unfinished"])
        self.runs: dict[tuple[int, int], list[Call]] = defaultdict(list)
        for run in self.calls["run"]:
            self.runs[run.arguments["job"], run.arguments["attempt"]].append(run)
        self.cancelled = {
            fault.arguments["job"]
            for fault in self.calls["fault"]
            if fault.arguments["kind"] == "cancel committed" and fault.result
        }
        self.stats = Counter(jobs=len(self.calls["enqueue"]), runs=len(self.calls["run"]))

    def report(self) -> Report:
        findings = [finding for claim in self.claims for finding in self.check_claim(claim)]
        findings += [*self.check_jobs(), *self.check_progress(), *self.check_exits()]
        faults = self.calls["fault"]
        findings += [f"fault not injected: {kind}" for kind in missing_faults(faults)]
        return Report(findings, self.stats + count_faults(faults))

    # -- Checks. Each finding starts with the name of its category.

    def check_claim(self, claim: Claim) -> Iterator[str]:
        runs = self.runs.get((claim.job, claim.attempt), [])
        name = f"job {claim.job} in {claim.queue!r}, attempt {claim.attempt}"
        workers = [run.arguments["worker"] for run in runs]
        if len(runs) > 1:
            yield f"ran twice: {name}, started by {' and '.join(workers)}"
        elif claim.ending == "deleted" and claim.job in self.cancelled:
            pass
        elif claim.ending == "lapsed":
            # The database cannot distinguish the processes that share a worker_id.
            workers = workers or self.workers_with_id(claim.worker_id)
            period = claim.claimed_at, claim.expires_at + 1
            locks = self.locks_on(claim)
            if any(self.is_excused(worker, *period, locks) for worker in workers):
                self.stats["excused lapses"] += 1
            elif runs:
                yield f"lost claim: {name}, although {workers[0]} could reach the database"
            else:
                yield f"counted without running: {name}, lapsed at {claim.worker_id}"
        elif not runs:
            if claim.ending != "released":
                yield f"counted without running: {name}, {claim.ending} by {claim.worker_id}"
        elif claim.ending != ENDING_AFTER.get(outcome := runs[0].result):
            yield f"wrong outcome: {name}, {claim.ending} although its handler chose {outcome}"

    def check_jobs(self) -> Iterator[str]:
        finished = {claim.job for claim in self.claims if claim.ending == "deleted"}
        finished |= self.dead | self.cancelled
        for enqueue in self.calls["enqueue"]:
            name = f"job {enqueue.result} in {enqueue.arguments['queue']!r}"
            if enqueue.result in self.unfinished:
                yield f"never finished: {name}"
            elif enqueue.result not in finished:
                yield f"lost job: {name}"
        ended = {(claim.job, claim.attempt) for claim in self.claims}
        for job, attempt in sorted(self.runs.keys() - ended):
            if job not in self.unfinished:
                yield f"ran without a claim: job {job}, attempt {attempt}"

    def check_progress(self) -> Iterator[str]:
        """Check that each worker finished the jobs it was given while a caller held a lock."""
        for wait in self.calls["await_progress"]:
            worker, kind = wait.arguments["worker"], wait.arguments["kind"]
            if wait.result:
                self.stats["jobs finished during a lock"] += 1
            elif self.is_excused(worker, self.recovery_start(worker, wait.start), wait.done):
                self.stats["excused waits"] += 1
            else:
                job = wait.arguments["job"]
                yield f"stopped working: {worker} did not finish job {job} during {kind!r}"

    def check_exits(self) -> Iterator[str]:
        for call in self.calls["exited"]:
            yield f"worker exited: {call.arguments['worker']}, with status {call.result}"

    # -- Excuses

    def workers_with_id(self, worker_id: str) -> list[str]:
        return [c.actor for c in self.calls["start"] if c.arguments["worker_id"] == worker_id]

    def recovery_start(self, worker: str, moment: float) -> float:
        """Return the earliest time of a stall from which the worker may still be recovering."""
        first = next((p.done for p in self.calls["probe"] if p.actor == worker), moment)
        return min(moment, max(first, moment - LEASE_S))

    def locks_on(self, claim: Claim) -> list[Call]:
        """Return the callers' transactions that may have locked the job's own row.

        An open claim also keeps its lock on a row that another claim took just before it.
        """
        return [
            fault
            for fault in self.calls["fault"]
            if fault.arguments.get("job") == claim.job
            or (fault.arguments["kind"] == "open claim" and fault.arguments["queue"] == claim.queue)
        ]

    def is_excused(self, worker: str, start: float, end: float, locks: Iterable[Call] = ()) -> bool:
        probes = [p.done for p in self.calls["probe"] if p.actor == worker and start < p.done < end]
        gaps = (later - earlier for earlier, later in pairwise([start, *probes, end]))
        lost_s = sum(max(0, gap - PROBE_INTERVAL_S) for gap in gaps)
        holds = [
            fault
            for fault in self.calls["fault"]
            if fault.arguments["kind"] == "held request" and fault.arguments["worker"] == worker
        ]
        lost_s += sum(max(0, min(end, c.done) - max(start, c.start)) for c in (*holds, *locks))
        return lost_s > TOLERANCE_S
