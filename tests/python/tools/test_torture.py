"""Tests that the torture audit reports each kind of violation in a synthetic journal."""

import json
from pathlib import Path
from typing import Any

import pytest

from tests.python.tools.torture_journals import NOW, Scenario
from tests.torture.journal import Aborted, read

pytestmark = pytest.mark.slow


@pytest.fixture
def scenario(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Scenario:
    return Scenario(tmp_path, monkeypatch)


def test_a_correct_history_has_no_findings(scenario: Scenario) -> None:
    id = scenario.enqueue()
    scenario.claim(scenario.claimed(id))
    scenario.settle("heartbeat", id, 1, True, None)
    scenario.settle("retry", id, 1, True, "boom", 0)
    scenario.claim(scenario.claimed(id, 2, run_at=int(scenario.now) - 1))
    scenario.settle("ack", id, 2)
    report = scenario.report()
    assert report.findings == []
    assert report.stats["jobs"] == 1
    assert report.stats["claims"] == 2
    assert report.stats["operations that had to be accepted"] == 3


def test_a_lost_job_is_reported(scenario: Scenario) -> None:
    scenario.enqueue()
    assert scenario.findings() == ["job 1 (t1) is lost"]


def test_retention_excuses_a_missing_job_only_if_it_could_have_died(
    scenario: Scenario,
) -> None:
    """Both jobs allow two attempts. The first is claimed once and the second twice."""
    for attempts in (1, 2):
        id = scenario.enqueue(dead_letter_retention_s=0, max_attempts=2)
        for attempt in range(1, attempts + 1):
            scenario.claim(scenario.claimed(id, attempt))
            scenario.settle("retry", id, attempt, True, None, 0)
    scenario.call("janitor", "sweep_expired", [0, 2], queue="q")
    assert scenario.findings() == ["job 1 (t1) is lost"]


def test_a_job_whose_ack_was_never_answered_is_not_lost(scenario: Scenario) -> None:
    id = scenario.enqueue()
    scenario.claim(scenario.claimed(id))
    scenario.settle("ack", id, 1, ...)
    assert scenario.findings() == []


def test_a_job_whose_ack_was_rolled_back_is_lost(scenario: Scenario) -> None:
    id = scenario.enqueue()
    scenario.claim(scenario.claimed(id))
    scenario.journal("worker").begin()
    scenario.settle("ack", id, 1)
    with scenario.journal("worker").end(keep=False):
        pass
    assert scenario.findings() == ["job 1 (t1) is lost"]


def test_a_job_that_ends_in_two_places_is_reported(scenario: Scenario) -> None:
    id = scenario.enqueue()
    scenario.claim(scenario.claimed(id))
    scenario.settle("fail", id, 1, True, "boom")
    scenario.dead(id, "boom")
    scenario.dead(id, "boom")
    assert scenario.findings() == ["job 1 (t1) is in two places at the end"]


def test_a_job_seen_in_two_places_is_reported(scenario: Scenario) -> None:
    scenario.call("janitor", "find_duplicates", [[7]])
    assert scenario.findings() == ["janitor saw jobs [[7]] in two places"]


def test_two_jobs_with_the_same_id_are_reported(scenario: Scenario) -> None:
    scenario.enqueue([5])
    scenario.enqueue([5])
    assert "job 5 (t2) has the id of job 5 (t1)" in scenario.findings()


def test_claiming_a_job_that_was_never_enqueued_is_reported(scenario: Scenario) -> None:
    id = scenario.enqueue(Aborted("55P03 lock timeout"))
    scenario.jobs[9] = scenario.jobs[id] | {"token": "t9"}
    scenario.claim(scenario.claimed(9))
    assert scenario.findings() == ["job 9, not enqueued in this round, was claimed"]


def test_a_job_left_after_draining_is_reported(scenario: Scenario) -> None:
    scenario.dead(scenario.enqueue(), "", state="pending", attempts=0)
    assert scenario.findings() == ["job 1 (t1) is pending after the queues were drained"]


def test_an_attempt_claimed_twice_is_reported(scenario: Scenario) -> None:
    id = scenario.enqueue()
    scenario.claim(scenario.claimed(id))
    scenario.claim(scenario.claimed(id))
    scenario.settle("ack", id, 1)
    assert "attempt 1 of job 1 (t1) was claimed 2 times" in scenario.findings()


def test_an_attempt_may_be_claimed_again_after_a_rollback(scenario: Scenario) -> None:
    id = scenario.enqueue()
    scenario.journal("worker").begin()
    scenario.claim(scenario.claimed(id))
    with scenario.journal("worker").end(keep=False):
        pass
    scenario.claim(scenario.claimed(id))
    scenario.settle("ack", id, 1)
    assert scenario.findings() == []


def test_an_attempt_without_a_recorded_claim_is_reported(scenario: Scenario) -> None:
    id = scenario.enqueue()
    scenario.claim(scenario.claimed(id, 2))
    scenario.settle("ack", id, 2)
    assert scenario.findings() == ["attempts [1] of job 1 (t1) have no recorded claim"]


def test_a_killed_worker_explains_an_unrecorded_attempt(scenario: Scenario) -> None:
    id = scenario.enqueue()
    scenario.call("other", "claim", ..., queue="q", worker="w", n=1)
    scenario.now += 20
    scenario.claim(scenario.claimed(id, 2))
    scenario.settle("ack", id, 2)
    assert scenario.findings() == []


def test_exceeding_max_attempts_is_reported(scenario: Scenario) -> None:
    id = scenario.enqueue(max_attempts=1)
    scenario.claim(scenario.claimed(id))
    scenario.now += 20
    scenario.claim(scenario.claimed(id, 2))
    scenario.settle("ack", id, 2)
    assert scenario.findings() == ["job 1 (t1) ran 2 times, with max_attempts 1"]


def test_a_release_does_not_count_toward_max_attempts(scenario: Scenario) -> None:
    id = scenario.enqueue(max_attempts=1)
    scenario.claim(scenario.claimed(id))
    scenario.settle("release", id, 1)
    scenario.claim(scenario.claimed(id, 2))
    scenario.settle("ack", id, 2)
    assert scenario.findings() == []


def test_overlapping_claims_of_a_job_are_reported(scenario: Scenario) -> None:
    id = scenario.enqueue()
    scenario.claim(scenario.claimed(id))
    scenario.claim(scenario.claimed(id, 2))
    scenario.settle("ack", id, 2)
    assert scenario.findings() == ["attempt 2 of job 1 (t1) began while 1 was held"]


def test_an_ack_after_the_deadline_is_reported(scenario: Scenario) -> None:
    id = scenario.enqueue()
    scenario.claim(scenario.claimed(id))
    scenario.now += 20
    scenario.settle("ack", id, 1)
    assert scenario.findings() == [
        "ack of attempt 1 of job 1 (t1) by worker was accepted after its deadline"
    ]


def test_a_late_ack_is_reported_when_the_clock_was_moved(scenario: Scenario) -> None:
    id = scenario.enqueue()
    scenario.claim(scenario.claimed(id))
    scenario.call("injector", "move_clock", True, seconds=20)
    scenario.settle("ack", id, 1)
    assert scenario.findings() == [
        "ack of attempt 1 of job 1 (t1) by worker was accepted after its deadline"
    ]


def test_a_possible_heartbeat_explains_a_late_ack(scenario: Scenario) -> None:
    id = scenario.enqueue()
    scenario.claim(scenario.claimed(id))
    scenario.settle("heartbeat", id, 1, ..., 60)
    scenario.now += 20
    scenario.settle("ack", id, 1)
    assert scenario.findings() == []


def test_an_ack_of_a_superseded_claim_is_reported(scenario: Scenario) -> None:
    id = scenario.enqueue()
    scenario.claim(scenario.claimed(id))
    scenario.now += 9
    scenario.settle("heartbeat", id, 1, ..., 60)
    scenario.now += 9
    scenario.claim(scenario.claimed(id, 2))
    scenario.settle("ack", id, 1)
    assert "ack of attempt 1 of job 1 (t1) by worker was accepted after attempt 2 had begun" in (
        scenario.findings()
    )


def test_a_job_that_ends_twice_is_reported(scenario: Scenario) -> None:
    id = scenario.enqueue()
    scenario.claim(scenario.claimed(id))
    scenario.settle("ack", id, 1)
    scenario.settle("release", id, 1)
    assert scenario.findings() == [
        "release of attempt 1 of job 1 (t1) by worker was accepted after ack by worker"
    ]


def test_a_claim_of_a_finished_job_is_reported(scenario: Scenario) -> None:
    id = scenario.enqueue()
    scenario.claim(scenario.claimed(id))
    scenario.settle("ack", id, 1)
    scenario.now += 20
    scenario.claim(scenario.claimed(id, 2))
    assert scenario.findings() == [
        "job 1 (t1) was claimed by worker after ack of attempt 1 of job 1 (t1) by worker"
    ]


def test_a_finished_job_that_still_exists_is_reported(scenario: Scenario) -> None:
    id = scenario.enqueue()
    scenario.claim(scenario.claimed(id))
    scenario.settle("ack", id, 1)
    scenario.dead(id, "expired", expires_at=1, died_at=2)
    assert scenario.findings() == [
        "job 1 (t1) still exists after ack of attempt 1 of job 1 (t1) by worker"
    ]


def test_a_refused_valid_ack_is_reported(scenario: Scenario) -> None:
    id = scenario.enqueue()
    scenario.claim(scenario.claimed(id))
    scenario.settle("ack", id, 1, False)
    scenario.dead(id, "expired", expires_at=1, died_at=2)
    assert scenario.findings() == ["ack of attempt 1 of job 1 (t1) by worker was refused"]


@pytest.mark.parametrize(
    "change",
    [
        {"claimed_at": NOW - 5},
        {"claimed_at": NOW + 5},
        {"claim_expires_at": NOW + 99},
        {"run_at": NOW + 2},
        {"expires_at": NOW - 1},
        {"queue": "other"},
        {"worker_id": "other"},
        {"max_attempts": 7},
    ],
)
def test_a_claim_with_wrong_values_is_reported(scenario: Scenario, change: dict[str, Any]) -> None:
    id = scenario.enqueue()
    scenario.claim(scenario.claimed(id, **change))
    scenario.settle("ack", id, 1)
    assert any("was claimed by worker as {" in finding for finding in scenario.findings())


def test_a_changed_payload_is_reported(scenario: Scenario) -> None:
    id = scenario.enqueue()
    scenario.claim(scenario.claimed(id, payload='{"token": "t1"}'))
    scenario.settle("ack", id, 1)
    assert scenario.findings() == ['job 1 (t1) has the payload {"token": "t1"}']


@pytest.mark.parametrize("business", [True, False])
def test_a_job_that_survives_a_rollback_is_reported(scenario: Scenario, business: bool) -> None:
    scenario.journal("producer").begin()
    id = scenario.enqueue(business=True)
    with scenario.journal("producer").end(keep=False):
        pass
    if business:
        scenario.business.append("t1")
    else:
        scenario.claim(scenario.claimed(id))
    assert scenario.findings() == [
        f"job {None if business else 1} (t1) was rolled back but left a trace"
    ]


def test_a_job_that_survives_a_savepoint_rollback_is_reported(scenario: Scenario) -> None:
    journal = scenario.journal("producer")
    journal.begin()
    kept = scenario.enqueue(business=True)
    undone = scenario.enqueue(business=True)
    journal.roll_back_to(1)
    with journal.end(keep=True):
        scenario.business.append("t1")
    for id in (kept, undone):
        scenario.claim(scenario.claimed(id))
        scenario.settle("ack", id, 1)
    assert scenario.findings() == ["job 2 (t2) was rolled back but left a trace"]


def test_a_job_without_its_business_row_is_reported(scenario: Scenario) -> None:
    id = scenario.enqueue(business=True)
    scenario.claim(scenario.claimed(id))
    scenario.settle("ack", id, 1)
    assert scenario.findings() == ["job 1 (t1) was committed without its business row"]


@pytest.mark.parametrize("committed", [True, False])
def test_the_business_row_shows_whether_an_unanswered_commit_succeeded(
    scenario: Scenario, committed: bool
) -> None:
    journal = scenario.journal("producer")
    journal.begin()
    scenario.enqueue(business=True)
    with pytest.raises(KeyboardInterrupt), journal.end(keep=True):
        raise KeyboardInterrupt
    scenario.business = ["t1"] if committed else []
    assert scenario.findings() == (["job 1 (t1) is lost"] if committed else [])


def test_a_cancelled_job_of_an_unanswered_commit_is_not_lost(
    scenario: Scenario,
) -> None:
    journal = scenario.journal("producer")
    journal.begin()
    id = scenario.enqueue(business=True)
    with pytest.raises(KeyboardInterrupt), journal.end(keep=True):
        raise KeyboardInterrupt
    scenario.business = ["t1"]
    scenario.call("janitor", "cancel", True, queue="q", id=id)
    assert scenario.findings() == []


def test_more_missing_jobs_than_were_pruned_are_reported(scenario: Scenario) -> None:
    for _ in range(2):
        id = scenario.enqueue(dead_letter_retention_s=0)
        scenario.claim(scenario.claimed(id))
        scenario.settle("fail", id, 1, True, None)
    scenario.call("janitor", "sweep_expired", [0, 1], queue="q")
    assert scenario.findings() == ["2 jobs of queue q are gone, and 1 were pruned"]


@pytest.mark.parametrize(
    ("row", "finding"),
    [
        ({"last_error": "expired", "expires_at": 5, "died_at": 5}, "died with error 'expired'"),
        ({"last_error": "max attempts exceeded"}, "died with error 'max attempts exceeded'"),
        ({"last_error": "failed"}, "died with error 'failed'"),
        ({"last_error": "what nobody said"}, "died with error 'what nobody said'"),
        ({"retry_error": "what nobody said"}, "has the retry_error 'what nobody said'"),
        ({"priority": 3}, "has priority 3, but was given None"),
        ({"attempts": 4, "released": 1}, "has used 3 attempts of 2"),
    ],
)
def test_a_dead_job_with_wrong_values_is_reported(
    scenario: Scenario, row: dict[str, Any], finding: str
) -> None:
    id = scenario.enqueue()
    scenario.claim(scenario.claimed(id))
    scenario.settle("fail", id, 1, True, "boom")
    scenario.dead(id, **{"last_error": "boom"} | row)
    assert any(finding in text for text in scenario.findings())


def test_a_claim_that_returns_jobs_out_of_order_is_reported(scenario: Scenario) -> None:
    first, second = scenario.enqueue(), scenario.enqueue()
    scenario.claim(scenario.claimed(second), scenario.claimed(first), n=2)
    scenario.settle("ack", first, 1)
    scenario.settle("ack", second, 1)
    [finding] = scenario.findings()
    assert finding.startswith("a claim by worker has its jobs out of order")


@pytest.mark.parametrize("empty", [True, False])
def test_a_claim_that_skips_the_first_job_is_reported(scenario: Scenario, empty: bool) -> None:
    first, second = scenario.enqueue(), scenario.enqueue()
    if empty:
        scenario.claim()
    else:
        scenario.claim(scenario.claimed(second))
        scenario.settle("ack", second, 1)
    scenario.claim(scenario.claimed(first))
    scenario.settle("ack", first, 1)
    if empty:
        scenario.claim(scenario.claimed(second))
        scenario.settle("ack", second, 1)
    findings = scenario.findings()
    assert findings
    assert all("skipped job" in finding for finding in findings)


@pytest.mark.parametrize(("starts_at", "findings"), [(10.9, 0), (11, 1)])
def test_a_claim_is_judged_by_the_second_in_which_it_started(scenario, starts_at, findings):
    """PostgreSQL reads the clock again after it has picked, so claimed_at may be a second later."""
    first, second = scenario.enqueue(), scenario.enqueue()
    began = scenario.now
    scenario.claim(scenario.claimed(first))  # ready again 11 seconds later
    scenario.now = began + 11
    row = scenario.claimed(second)
    scenario.now = began + starts_at
    scenario.claim(row)
    scenario.settle("ack", second, 1)
    scenario.claim(scenario.claimed(first, 2))
    scenario.settle("ack", first, 2)
    assert ["skipped job 1" in finding for finding in scenario.findings()] == [True] * findings


@pytest.mark.parametrize("alone", [True, False])
def test_a_claim_may_resume_after_a_concurrent_claim_of_the_same_second(
    scenario: Scenario, alone: bool
) -> None:
    first, second, third = (scenario.enqueue() for _ in range(3))
    began = scenario.now
    if not alone:
        scenario.journal("other").write(
            call=1, name="claim", arguments={"queue": "q", "worker": "w", "n": 1}, transaction=None
        )
    scenario.claim(scenario.claimed(second))
    scenario.now = began + 0.3
    if not alone:
        scenario.journal("other").write(done=1, result=[])
    scenario.now = began + 0.4
    scenario.claim(scenario.claimed(third))
    scenario.settle("ack", second, 1)
    scenario.settle("ack", third, 1)
    scenario.claim(scenario.claimed(first))
    scenario.settle("ack", first, 1)
    findings = scenario.findings()
    assert len(findings) == (2 if alone else 0)
    assert all("skipped job" in finding for finding in findings)


def test_a_claim_may_skip_a_job_that_another_claim_may_have_locked(scenario: Scenario) -> None:
    first, second = scenario.enqueue(), scenario.enqueue()
    scenario.call("other", "claim", ..., queue="q", worker="w", n=1)
    scenario.claim(scenario.claimed(second))
    scenario.claim(scenario.claimed(first))
    scenario.settle("ack", first, 1)
    scenario.settle("ack", second, 1)
    assert scenario.findings() == []


def test_an_unexpected_error_is_reported(scenario: Scenario) -> None:
    scenario.call("worker", "claim", Aborted("XX000 tuple concurrently updated"), queue="q", n=1)
    scenario.journal("worker").write(crash="Traceback")
    assert scenario.findings() == [
        "claim of worker failed: XX000 tuple concurrently updated",
        "crash of worker failed: Traceback",
    ]


@pytest.mark.parametrize("transaction", [True, False])
def test_a_deadlock_is_allowed_only_in_a_transaction_of_several_calls(
    scenario: Scenario, transaction: bool
) -> None:
    if transaction:
        scenario.journal("other").begin()
    scenario.call("other", "ack", False, queue="q", claim=[7, 1], more=[])
    error = Aborted("40P01 deadlock detected")
    scenario.call("worker", "ack_batch", error, queue="q", claims=[[7, 1]])
    found = "ack_batch of worker failed: 40P01 deadlock detected"
    assert scenario.findings() == ([] if transaction else [found])


def test_an_incomplete_journal_line_is_ignored(tmp_path: Path) -> None:
    call = {"call": 1, "name": "ack", "arguments": {}, "transaction": None, "t": 1.0}
    done = {"done": 1, "result": True, "t": 2.0}
    file = tmp_path / "worker.jsonl"
    file.write_text(json.dumps(call) + "\n" + json.dumps(done)[:9])
    [read_call] = read(tmp_path)
    assert (read_call.result, read_call.happened) == (None, None)
    file.write_text(json.dumps(call)[:9])
    assert read(tmp_path) == []
