"""Tests the audit of the torture test's App round, with scripted histories."""

import json
import math
from collections import Counter
from contextlib import closing
from typing import Any

import pytest

import alkstore
from tests.model.history import Record
from tests.torture import audit_app_stops
from tests.torture.app_changes import Change, mark, start_logging
from tests.torture.app_history import AppHistory
from tests.torture.app_tasks import DECLARED_SCHEDULE, TICK, Plan
from tests.torture.app_waits import HELD_QUEUE, PAUSED_QUEUE, SILENT_WORKER, Wait, observe
from tests.torture.audit_app import REQUIRED, audit, unexercised
from tests.torture.audit_app_counts import check_task_counts
from tests.torture.audit_schedules import check_schedules
from tests.torture.database import call_sql, open_driver
from tests.torture.journal import Call

pytestmark = pytest.mark.slow

DEBOUNCED = {"unique_key": "d", "debounce_s": 1}
SERIAL = {"serial_key": "s"}


def plan(token: str, *children: Plan, always: bool = True, **options: Any) -> Plan:
    return Plan(token, False, {"queue": "open"} | options, list(children), always)


def payload(token: str) -> str:
    return json.dumps({"task": TICK if token == TICK else "sync", "args": [token]})


class Script:
    """Builds the journaled calls and the final state. Job IDs count from 1."""

    def __init__(self) -> None:
        self.now = 100
        self.calls: list[Call] = []
        self.jobs: dict[int, Change] = {}
        names = ("changes", "records", "dead", "child_jobs", "batches", "statuses", "thread_errors")
        self.final: dict[str, list[Any]] = {name: [] for name in names}

    def call(self, name: str, result: Any = True, **arguments: Any) -> Call:
        start = len(self.calls)
        call = Call("loop1.7", name, arguments, start, start + 0.5, start + 0.5)
        call.result, call.happened = result, True
        self.calls.append(call)
        return call

    def log(self, kind: str, id: int, **values: Any) -> None:
        values |= {"number": len(self.final["changes"]) + 1, "now": self.now, "kind": kind}
        blank = Change._make([None] * len(Change._fields))
        self.jobs[id] = self.jobs.get(id, blank)._replace(id=id, **values)
        self.final["changes"].append(self.jobs[id])

    def store(self, job: Plan) -> None:
        values = {"queue": job.options["queue"], "payload": payload(job.token), "run_at": self.now}
        self.log("added", max(self.jobs, default=0) + 1, attempt=0, attempts_left=3, **values)
        for child in job.children:
            self.store(child)

    def enqueue(self, token: str, *children: Plan, stored: bool = True, **options: Any) -> Call:
        job = plan(token, *children, **options)
        if stored:
            self.store(job)
        return self.call("enqueue", plans=[job])

    def claim(self, *ids: int) -> None:
        for id in ids:
            lease = {"claimed_at": self.now, "claim_expires_at": self.now + 6}
            self.log("claimed", id, attempt=self.jobs[id].attempt + 1, **lease)

    def run(self, id: int, behavior: str = "succeed", children: Any = ()) -> Call:
        [token], attempt = json.loads(self.jobs[id].payload)["args"], self.jobs[id].attempt
        return self.call("run", behavior, id=id, attempt=attempt, token=token, children=[*children])

    def record(self, id: int, outcome: str, error: str | None = None) -> None:
        job = self.jobs[id]
        self.final["records"].append(
            Record(id, job.queue, job.attempt, outcome, error, "w", 0, 0, 0, None)
        )

    def ack(self, id: int, behavior: str = "succeed", children: Any = ()) -> Call:
        self.record(id, "done")
        self.log("removed", id)
        return self.run(id, behavior, children)

    def complete(self, *ids: int) -> None:
        for id in ids:
            self.claim(id)
            self.ack(id)

    def retry(self, id: int, error: str = "planned retry") -> None:
        self.claim(id)
        self.record(id, "retried", error)
        self.log("retried", id)

    def fail(self, id: int, *, hooks: int = 1, behavior: str = "fail") -> None:
        self.claim(id)
        self.run(id, behavior)
        self.record(id, "dead")
        self.log("removed", id)
        self.log("died", id, died_at=self.now, last_error="boom")
        self.final["dead"].append(id)
        for _ in range(hooks):
            self.call("on_dead", id=id, queue="open", died_at=self.now)

    def cancel_running(self, id: int, *, keeps_turn: bool = True) -> None:
        if keeps_turn:
            self.jobs[-id] = self.jobs[id]
            self.log("added", -id, payload="null")
        self.record(id, "cancelled")
        self.log("removed", id)
        self.call("cancel", id=id)

    def revive(self, id: int) -> Call:
        self.log("added", id)
        self.log("mark", 0, payload=f"revived {id}")
        self.final["dead"].remove(id)
        return self.call("revive", id=id)

    def count(self, id: int, state: str = "done", **counts: int) -> None:
        parts = [counts.get(name, 0) for name in ("remaining", "succeeded", "dead", "cancelled")]
        self.final["batches"].append([id, state, sum(parts), *parts])

    def findings(self) -> list[str]:
        return audit(self.calls, self.final).findings


@pytest.fixture
def script() -> Script:
    return Script()


def lose_reply(call: Call) -> None:
    call.result, call.happened, call.done, call.end = None, None, math.inf, math.inf


def test_the_triggers_log_each_committed_change(engine: str, target: str) -> None:
    alkstore.install(target)
    with closing(open_driver(target, engine)) as driver:
        start_logging(driver, engine)
        id = driver.enqueue("q", "1", {"priority": 0})
        driver.run("BEGIN")
        mark(driver, "a")
        driver.cancel("q", id)
        driver.run("ROLLBACK")
        for attempt, (call, *more) in enumerate([["release"], ["retry", "", 0], ["fail", ""]], 1):
            driver.claim("q", "w", 1)
            driver.settle("heartbeat", "q", id, attempt, 9000)
            driver.settle(call, "q", id, attempt, *more)
        log = driver.run("SELECT kind FROM changes WHERE kind <> 'changed' ORDER BY number")
    kinds, claim = [kind for (kind,) in log], ["claimed", "extended"]
    assert kinds[:-2] == ["added", *claim, "released", *claim, "retried", *claim]
    assert sorted(kinds[-2:]) == ["died", "removed"]


# -- Single jobs


def test_a_committed_job_must_be_stored_and_end(script: Script) -> None:
    script.enqueue("a", stored=False)
    assert script.findings() == ["a was committed to open, but stored in []"]
    script.store(plan("a"))
    assert script.findings() == ["job 1 (a) is stranded in open"]
    script.complete(1)
    assert script.findings() == []


def test_a_job_needs_a_committed_enqueue(script: Script) -> None:
    script.store(plan("a"))
    script.complete(1)
    assert script.findings() == ["a was stored, but never enqueued"]
    script.enqueue("a", stored=False).happened = False
    assert script.findings() == ["a was stored, but its enqueue did not commit"]


def test_the_mark_decides_whether_an_unanswered_enqueue_committed(script: Script) -> None:
    lose_reply(script.enqueue("a", stored=False))
    assert script.findings() == []
    script.log("mark", 0, payload="a")
    assert script.findings() == ["a was committed to open, but stored in []"]


def test_only_a_possible_cancel_explains_a_missing_job(script: Script) -> None:
    script.enqueue("a")
    script.log("removed", 1)
    script.call("cancel", False, id=1)
    script.call("cancel", id=1).happened = False
    assert script.findings() == ["job 1 (a) was lost"]
    lose_reply(script.call("cancel", id=1))
    assert script.findings() == []


def test_a_cancel_and_a_revive_take_effect_only_if_they_commit(script: Script) -> None:
    script.enqueue("a")
    script.fail(1)
    script.revive(1).happened = False
    script.call("cancel", id=1)
    script.complete(1)
    assert script.findings() == [
        "job 1 (a) was cancelled, but is done",
        "job 1 (a) was added 2 times, with 0 revives",
    ]


def test_an_ack_needs_a_successful_run_and_a_run_needs_a_claim(script: Script) -> None:
    script.enqueue("a")
    script.claim(1)
    script.ack(1, "retry")
    script.run(1, "retry")
    assert script.findings() == [
        "job 1 (a) was acked without a successful run",
        "attempt 1 of job 1 (a) ran without a claim of its own",
    ]


def test_a_dead_job_needs_a_cause_and_must_be_kept(script: Script) -> None:
    script.enqueue("a")
    script.fail(1, behavior="retry")
    script.final["dead"].clear()
    assert script.findings() == [
        "job 1 (a) is dead, but the dead-letter queue disagrees",
        "job 1 (a) died with attempts left: boom",
    ]


def test_an_expired_job_must_not_be_claimed(script: Script) -> None:
    for id, token in enumerate("ab", 1):
        script.enqueue(token)
        script.log("changed", id, expires_at=100)
        script.complete(id)
        script.now += 1
    assert script.findings() == ["job 2 (b) was claimed after it expired"]


def test_each_attempt_needs_a_record_unless_it_was_released(script: Script) -> None:
    script.enqueue("a")
    script.claim(1, 1)
    script.log("released", 1)
    script.complete(1)
    assert script.findings() == ["job 1 (a) ended the attempts [1, 3], but has records of [3]"]


# -- Batches


@pytest.mark.parametrize(
    ("order", "findings"),
    [
        ((3, 2, 1), []),
        ((2, 3, 1), ["job 2 (b) was claimed before its child, job 3 (c), had ended"]),
        ((3, 1, 2), ["job 1 (a) was claimed before its child, job 2 (b), had ended"]),
    ],
)
def test_nested_parents_wait(script: Script, order: tuple[int, ...], findings: list[str]) -> None:
    script.enqueue("a", plan("b", plan("c")))
    script.complete(*order)
    for id in (1, 2):
        script.count(id, succeeded=1)
    assert script.findings() == findings


def test_a_continuation_commits_with_the_ack_and_joins_the_batch(script: Script) -> None:
    script.enqueue("a", plan("b"))
    script.claim(2)
    script.ack(2, "continue")
    script.call("continue_with", [], id=2, attempt=1, plans=[plan("c")])
    script.count(1, succeeded=1)
    assert "c was committed to open, but stored in []" in script.findings()
    script.store(plan("c"))
    script.complete(1, 3)
    assert script.findings() == ["job 3 (c) did not join the batch of job 1 (a)"]
    script.log("joined", 3)
    script.count(1, succeeded=2)
    assert script.findings() == ["job 1 (a) was claimed before its child, job 3 (c), had ended"]


def test_a_continuation_without_its_ack_is_reported(script: Script) -> None:
    script.enqueue("a")
    script.retry(1)
    lose_reply(script.call("continue_with", id=1, attempt=1, plans=[plan("b")]))
    script.store(plan("b"))
    script.complete(1, 2)
    assert script.findings() == ["b was stored, but its continue_with did not commit"]


def test_a_continuation_must_be_stored_for_its_inherited_tenant(script: Script) -> None:
    script.enqueue("a")
    script.complete(1)
    script.call("continue_with", id=1, attempt=1, plans=[plan("b")], inherited="x")
    script.store(plan("b"))
    script.complete(2)
    assert script.findings() == ["b was committed to open/tenant=x, but stored in ['open']"]


@pytest.mark.parametrize("has_started", [False, True])
def test_a_revived_child_rejoins_a_parent_that_has_not_started(
    script: Script, has_started: bool
) -> None:
    script.enqueue("a", plan("b"))
    script.fail(2)
    if has_started:
        script.retry(1)
    script.revive(2)
    script.claim(1)
    script.ack(1, children=[[2, "open", "dead"]])
    script.complete(2)
    script.count(1, dead=1)
    found = [
        "job 1 (a) was claimed before its child, job 2 (b), had ended",
        "job 1 (a) saw job 2 (b) as dead instead of done",
        "job 1 (a) is done, but its batch is done with the counts [1, 0, 0, 1, 0]",
    ]
    assert script.findings() == ([] if has_started else found)
    script.final["child_jobs"].append([1, 2, "open", "dead"])
    assert "job 1 (a) is gone, but still has rows in child_jobs" in script.findings()


@pytest.mark.parametrize(
    ("steps", "findings"),
    [
        ("cancelling 2 1 cancelled", []),
        ("1 2", ["job 2 (b) outlived the cancelled batch of job 1 (a)"]),
        ("2 cancelled 1", ["the cancel of job 1 (a) was reported as done too early"]),
        ("cancelling 2 claim 1", ["job 1 (a) was claimed after its batch was cancelled"]),
    ],
)
def test_a_cancelled_parent_is_deleted_last(script: Script, steps: str, findings: Any) -> None:
    script.enqueue("a", plan("b"))
    script.call("cancel_batch", id=1)
    for step in steps.split():
        if step.isdigit():
            script.log("removed", int(step))
        elif step == "claim":
            script.retry(1)
        else:
            script.log("mark", 0, payload=f"{step} 1")
    script.count(1, "cancelled", cancelled=1)
    assert script.findings() == findings


@pytest.mark.parametrize("has_committed", [True, False, None])
def test_counts_may_include_a_cancel_that_was_rolled_back(
    script: Script, has_committed: bool | None
) -> None:
    script.enqueue("a", plan("b"))
    script.call("get_progress", [1, 0, 0, 0, 1], id=1).happened = has_committed
    script.complete(2, 1)
    script.count(1, succeeded=1)
    found = ["get_progress of job 1 (a) returned [1, 0, 0, 0, 1]"]
    assert script.findings() == (found if has_committed else [])


# -- Keys


def test_a_duplicate_needs_a_waiting_job(script: Script) -> None:
    script.enqueue("a", unique_key="u")
    script.log("mark", 0, payload="b")
    script.complete(1)
    script.log("mark", 0, payload="c")
    for token in "bc":
        script.enqueue(token, stored=False, unique_key="u")
    assert script.findings() == [
        "c was dropped as a duplicate, but no job with its key was waiting"
    ]


@pytest.mark.parametrize(("kind", "options"), [("serial", SERIAL), ("debounced", DEBOUNCED)])
class TestJobsOfOneKey:
    def test_keep_their_order(self, script: Script, kind: str, options: Any) -> None:
        first, second = (script.enqueue(token, **options) for token in "ab")
        script.complete(2, 1)
        assert script.findings() == [f"{kind} job 2 overtook job 1"]
        first.end = second.end  # Concurrent calls have no order.
        assert script.findings() == []

    def test_wait_for_a_retry(self, script: Script, kind: str, options: Any) -> None:
        for token in "ab":
            lose_reply(script.enqueue(token, **options))
        script.retry(1)
        script.complete(2, 1)
        assert script.findings() == [f"{kind} job 2 was claimed before jobs [1] had ended"]

    def test_do_not_overlap(self, script: Script, kind: str, options: Any) -> None:
        for token in "ab":
            script.enqueue(token, **options)
        script.complete(1, 2)
        assert script.findings() == []
        script.calls[-2].done = script.calls[-1].done
        assert script.findings() == [f"{kind} jobs 1 and 2 ran at the same time"]


def test_the_last_debounced_arguments_must_be_stored(script: Script) -> None:
    script.enqueue("a", **DEBOUNCED)
    script.enqueue("b", stored=False, **DEBOUNCED)
    script.log("changed", 1, payload=payload("b"))
    script.complete(1)
    assert script.findings() == []
    script.enqueue("c", stored=False, **DEBOUNCED)
    assert script.findings() == ["c was committed to open, but stored in []"]


def test_older_arguments_must_not_replace_newer_ones(script: Script) -> None:
    script.enqueue("a", stored=False, **DEBOUNCED)
    script.enqueue("b", **DEBOUNCED)
    script.log("changed", 1, payload=payload("a"))
    script.complete(1)
    assert script.findings() == ["debounced job 1 (b) wrongly got the arguments a"]


# -- Limits


@pytest.mark.parametrize(("waited_s", "exceeded"), [(9, True), (10, False)])
def test_a_claim_has_a_slot_until_it_lapses(script: Script, waited_s: int, exceeded: bool) -> None:
    for token in "ab":
        script.enqueue(token, queue="slots/tenant=x")
    script.claim(1)
    script.log("extended", 1, claim_expires_at=script.now + 9)
    script.now += waited_s
    script.complete(2)
    script.record(1, "lapsed")
    script.complete(1)
    found = "jobs [1, 2] of queue slots/tenant=x were claimed at once"
    assert script.findings() == [found] * exceeded


def test_a_claim_beyond_the_rate_is_reported(script: Script) -> None:
    for id, token in enumerate("abcd", 1):
        assert script.findings() == []
        script.enqueue(token, queue="paced/tenant=x")
        script.complete(id)
    assert script.findings() == ["4 jobs of queue paced/tenant=x were claimed within 1 s from 100"]


def test_tenants_count_together_toward_a_shared_limit(script: Script) -> None:
    for id, tenant in enumerate("abcdefghijklm", 1):
        script.enqueue(tenant, queue=f"{'slots' if id < 5 else 'paced'}/tenant={tenant}")
        script.claim(id)
    for id in range(1, 14):
        script.ack(id)
    assert script.findings() == [
        "jobs [1, 2, 3, 4] of queue slots and its tenants were claimed at once",
        "9 jobs of queue paced and its tenants were claimed within 1 s from 100",
    ]


def test_notices_do_not_count_toward_a_limit(script: Script) -> None:
    for id in (1, 2):
        script.log("added", id, queue="slots/tenant=notices", payload="{}", attempt=0)
        script.claim(id)
    for id in (1, 2):
        script.log("removed", id)
    assert script.findings() == []


# -- Status


@pytest.mark.parametrize(
    ("status", "finding"),
    [
        (["succeeded", None, 2], None),
        (["running", None, None], None),
        (["succeeded", None, 1], "was succeeded with the result 1 instead of 2"),
        (["succeeded", None, None], "was succeeded with the result None instead of 2"),
        (["running", None, 2], "was running with the result 2 instead of None"),
        (["running", 1, None], "was running with the progress 1"),
        (["unknown", None, None], "is done, but its status was unknown"),
        (["dead", None, None], "is done, but its status was dead"),
    ],
)
def test_a_status_must_match_the_job(script: Script, status: Any, finding: str | None) -> None:
    script.enqueue("a")
    script.call("set_result", id=1, attempt=1)
    script.retry(1)
    script.complete(1)
    script.call("get_status", [status], id=1)
    assert script.findings() == ([f"job 1 (a) {finding}"] if finding else [])


def test_an_acked_result_must_not_be_missing(script: Script) -> None:
    script.enqueue("a")
    script.complete(1)
    script.final |= {"statuses": [[1, "succeeded", None, None]]}
    assert script.findings() == ["job 1 (a) was succeeded with the result None instead of 1"]


def test_only_confirmed_progress_must_be_kept(script: Script) -> None:
    script.enqueue("a")
    stored = script.call("set_progress", id=1, attempt=1)
    script.retry(1)
    script.call("progress", None, id=1, attempt=2)
    script.complete(1)
    script.final["statuses"].append([1, "succeeded", None, 2])
    assert script.findings() == [
        "job 1 (a) was succeeded with the progress None",
        "attempt 2 of job 1 (a) read the progress None",
    ]
    lose_reply(stored)
    assert script.findings() == []


# -- Erasure


def test_an_erasure_may_leave_only_later_jobs(script: Script) -> None:
    script.enqueue("a", queue="open/tenant=z")
    script.call("erase_tenant", [1, 2])
    script.enqueue("b", queue="open/tenant=z")
    script.complete(1, 2)
    assert script.findings() == ["job 1 (a) outlived the erasure of its tenant"]


@pytest.mark.parametrize("tenant", "xz")
def test_an_erasure_must_not_reach_another_tenant(script: Script, tenant: str) -> None:
    script.enqueue("a", queue=f"open/tenant={tenant}")
    script.claim(1)
    script.log("removed", 1)
    script.log("purged", 1, payload="retried")
    found = ["job 1 (a) was lost", "job 1 (a) lost a history record"]
    assert script.findings() == (found if tenant == "x" else [])


# -- The hook, the schedule and the round


@pytest.mark.parametrize("hooks", [0, 1, 2])
def test_each_death_must_run_the_hook(script: Script, hooks: int) -> None:
    script.enqueue("a")
    script.fail(1)
    script.revive(1)
    script.fail(1, hooks=hooks)
    found = "job 1 (a) died at 100, but the hook did not run"
    assert script.findings() == ([] if hooks else [found])


def test_the_hook_must_not_run_without_a_death(script: Script) -> None:
    script.enqueue("a")
    script.complete(1)
    script.call("on_dead", id=1, queue="open", died_at=100)
    assert script.findings() == ["the hook ran for job 1 of open, which did not die at 100"]


def test_the_schedule_must_fire_once_for_each_time(script: Script) -> None:
    for now in (100, 101, 101):
        script.now = now
        script.store(plan(TICK))
    script.complete(1, 2, 3)
    assert script.findings() == ["the schedule fired 2 times for 101"]


def test_the_runs_of_a_schedule_must_not_overlap(script: Script) -> None:
    for id in (1, 2):
        script.now += 1
        script.store(plan(TICK))
        script.claim(id)
    assert "scheduled job 2 was claimed before jobs [1] had ended" in script.findings()


def test_unexpected_errors_and_exits_are_reported(script: Script) -> None:
    script.enqueue("a")
    script.retry(1, "KeyError: 1")
    script.complete(1)
    for error in ("40001 could not serialize", "23505 duplicate key"):
        script.call("cancel", False, id=1).error = error
    script.call("ended", 1, process="loop1", started=True)
    assert script.findings() == [
        "cancel of loop1.7 failed: 23505 duplicate key",
        "job 1 (a) raised KeyError: 1",
        "loop1 exited unexpectedly with status 1",
    ]


def test_a_feature_that_was_not_exercised_is_reported(script: Script) -> None:
    script.enqueue("a", plan("b"))
    script.complete(2, 1)
    script.count(1, succeeded=1)
    missing = unexercised(audit(script.calls, script.final).stats, "sqlite")
    assert set(REQUIRED) - set(missing) == {"runs in loop", "final counts"}
    script.final["unexercised"] = unexercised(Counter(REQUIRED), "postgres")
    assert script.findings() == ["the round had no children at REPEATABLE READ"]


@pytest.mark.parametrize(
    ("steps", "finding"),
    [
        ("schedule:a run:a pause_schedule schedule:b resume_schedule run:b unschedule", ""),
        ("schedule:a pause_schedule schedule:b run:b unschedule", "while it was paused"),
        ("schedule:a unschedule run:a", "paused or removed"),
        ("schedule:a schedule:b run:a unschedule", "outdated"),
        ("schedule:a pause_schedule pause_schedule unschedule", "twice in a row"),
        ("unschedule", "should not exist"),
        ("schedule:a", "the schedules and their pauses are"),
    ],
)
def test_runs_are_compared_with_the_changes_of_their_schedule(steps: str, finding: str) -> None:
    script = Script()
    for step in steps.split():
        script.now += 1
        call, _, version = step.partition(":")
        if call == "run":
            text = json.dumps({"task": TICK, "kwargs": {"name": "k", "version": version}})
            script.log("added", script.now, payload=text, run_at=script.now)
        else:
            script.log("schedule", 0, payload=f"{call} k {version or '-'}")
    history = AppHistory([], {**script.final, "schedules": {DECLARED_SCHEDULE: False}})
    findings = list(check_schedules(history, Counter()))
    assert [finding in each for each in findings] == ([True] if finding else [])


def test_faults_of_time_limits_cleanup_and_the_memory_limit_are_found() -> None:
    script = Script()
    script.enqueue("a", timeout_s=1)
    script.enqueue("b")
    script.claim(1, 2)
    for name in ("grew", "sync hang", "overran"):
        script.call(name, id=2, attempt=1)
    script.record(2, "retry", "TimeoutError: the handler took longer than 1 s")
    script.run(1)
    history = AppHistory(script.calls, script.final)
    assert [text for check in audit_app_stops.CHECKS for text in check(history, Counter())] == [
        "job 1 (a) has the time limit None instead of 1",
        "job 2 (b) timed out without a time limit",
        "job 2 (b) was not stopped at its time limit",
        "attempt 1 of job 2 (b) timed out without cleaning up",
        "loop1.7 started job 1 above the memory limit",
    ]


@pytest.mark.parametrize(
    ("task", "runs", "durations", "loses_replies", "findings"),
    [
        ("sync", 1, 1, False, 0),
        ("sync", 2, 2, False, 1),
        ("sync", 2, 2, True, 0),
        ("sync", 2, 1, True, 1),
        ("(unknown)", 1, 1, True, 1),
    ],
)
def test_task_statistics_must_match_the_claims(
    task: str, runs: int, durations: int, loses_replies: bool, findings: int
) -> None:
    script, histogram = Script(), json.dumps({"8": durations})
    script.enqueue("a")
    script.complete(1)
    script.final["task_activity"] = [("open", task, runs, histogram, histogram)]
    history = AppHistory(script.calls, {**script.final, "loses_replies": loses_replies})
    assert len([*check_task_counts(history, Counter())]) == findings


UNEXPLAINED = "job 1 ({}) waited for a minute beside an idle worker, and nothing said why"


@pytest.mark.parametrize(
    ("token", "queue", "error", "finding", "is_explained"),
    [
        ("a", "open", None, ("falls behind", "open", ""), True),
        ("a", "open", None, ("falls behind", "slots", ""), False),
        ("a", "open", "planned retry", ("dead letters", "open", ""), False),
        ("a", HELD_QUEUE, None, ("silent worker", SILENT_WORKER, ""), True),
        ("a", HELD_QUEUE, None, ("held by limit", "slots", ""), False),
        ("a", PAUSED_QUEUE, None, ("paused", "open", ""), True),
        ("a", PAUSED_QUEUE, None, ("falls behind", "open", ""), False),
        ("added-a", "open", "unknown task 'added'", ("dead letters", "open", ""), True),
        ("added-a", "open", None, ("unrunnable jobs", "open", "task 'added'"), True),
        ("added-a", "open", None, ("unrunnable jobs", "open", "task 'changed'"), False),
    ],
)
def test_a_wait_needs_the_right_explanation(
    script: Script, token: str, queue: str, error: str | None, finding: Any, is_explained: bool
) -> None:
    script.enqueue(token, queue=queue)
    script.complete(1)
    wait = Wait(1, token, "ready" if token == "a" else "delayed", 0, error)
    script.final["observations"] = [{"waits": [wait], "findings": [finding]}]
    assert script.findings() == ([] if is_explained else [UNEXPLAINED.format(token)])


def test_a_job_that_a_worker_postpones_without_a_reason_is_found(
    script: Script, engine: str, target: str, clock: Any
) -> None:
    with closing(open_driver(target, engine)) as driver:
        id = driver.enqueue("open", payload("added-a"), {"priority": 0})
        driver.claim("open", "w", 1)
        driver.run(call_sql(engine, "release", queue="open", job_id=id, attempt=1, delay_s=99))
        clock.advance(60)
        driver.run(call_sql(engine, "check_in", worker_id="w", queue="open", handlers=1))
        assert observe(driver, engine)["waits"] == []
        clock.advance(1)
        observation = observe(driver, engine)
    [wait] = observation["waits"]
    script.final["observations"] = [observation | {"waits": [wait._replace(id=1)]}]
    script.enqueue("added-a")
    script.claim(1)
    script.log("released", 1)
    script.complete(1)
    assert script.findings() == [UNEXPLAINED.format("added-a")]


@pytest.mark.parametrize(("age_s", "findings"), [(3599, 1), (3600, 0)])
def test_the_old_version_may_fail_a_new_task_only_after_an_hour(
    script: Script, age_s: int, findings: int
) -> None:
    script.enqueue("added-a")
    script.now += age_s
    script.retry(1, "unknown task")
    script.complete(1)
    assert script.findings() == ["job 1 (added-a) raised unknown task"] * findings


# -- Failed children and cancelled jobs


@pytest.mark.parametrize("always", [True, False])
def test_only_a_parent_with_always_may_run_after_a_failed_child(
    script: Script, always: bool
) -> None:
    script.enqueue("p", plan("c"), always=always)
    script.fail(2)
    script.claim(1)
    script.ack(1, children=[(2, "open", "dead")])
    script.count(1, dead=1)
    finding = "job 1 (p) was claimed although its child, job 2 (c), had failed"
    assert script.findings() == ([] if always else [finding])


@pytest.mark.parametrize(("always", "fails"), [(False, True), (True, True), (False, False)])
def test_only_a_parent_without_always_may_die_of_a_failed_child(
    script: Script, always: bool, fails: bool
) -> None:
    script.enqueue("p", plan("c"), always=always)
    (script.fail if fails else script.complete)(2)
    script.log("removed", 1)
    script.log("died", 1, died_at=script.now, last_error="job 2 is dead")
    script.final["dead"].append(1)
    script.call("on_dead", id=1, queue="open", died_at=script.now)
    script.count(1, "dead", dead=fails, succeeded=not fails)
    finding = "job 1 (p) died with attempts left: job 2 is dead"
    assert script.findings() == ([] if fails and not always else [finding])


@pytest.mark.parametrize("options", [SERIAL, {"queue": "slots/tenant=x"}], ids=["key", "limit"])
@pytest.mark.parametrize(
    ("stand_in", "words"), [("ended", []), ("kept", ["claimed"]), ("missing", ["gave up"])]
)
def test_a_cancelled_job_must_keep_its_turn_and_slot(
    script: Script, options: dict[str, Any], stand_in: str, words: list[str]
) -> None:
    for token in "ab":
        script.enqueue(token, **options)
    script.claim(1)
    script.cancel_running(1, keeps_turn=stand_in != "missing")
    if stand_in == "ended":
        script.log("removed", -1)
    script.complete(2)
    assert all(word in text for word, text in zip(words, script.findings(), strict=True))
