"""Tests the torture audit's checks of keys, paused queues and revived jobs."""

from pathlib import Path

import pytest

from tests.python.tools.torture_journals import Scenario

pytestmark = pytest.mark.slow


@pytest.fixture
def scenario(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Scenario:
    return Scenario(tmp_path, monkeypatch)


def finish(scenario: Scenario, id: int, attempt: int = 1) -> None:
    scenario.claim(scenario.claimed(id, attempt))
    scenario.settle("ack", id, attempt)


# -- unique_key -----------------------------------------------------------------------------------


def test_an_enqueue_may_be_deduplicated_against_a_waiting_job(scenario: Scenario) -> None:
    id = scenario.enqueue(unique_key="k")
    scenario.enqueue([None], unique_key="k", business=True)
    scenario.business.append("t2")
    finish(scenario, id)
    finish(scenario, scenario.enqueue(unique_key="k"))
    report = scenario.report()
    assert report.findings == []
    assert report.stats["enqueues deduplicated"] == 1


def test_two_waiting_jobs_with_one_unique_key_are_reported(scenario: Scenario) -> None:
    ids = [scenario.enqueue(unique_key="k"), scenario.enqueue(unique_key="k")]
    scenario.enqueue(unique_key="l")
    scenario.call("janitor", "cancel", True, queue="q", id=3)
    for id in ids:
        finish(scenario, id)
    assert scenario.findings() == [
        "job 1 (t1) and job 2 (t2) were both pending in queue q with unique_key k"
    ]


def test_a_unique_key_may_be_reused_if_its_job_may_have_started(scenario: Scenario) -> None:
    scenario.enqueue(unique_key="k")
    scenario.call("other", "claim", ..., queue="q", worker="w", n=1)
    finish(scenario, scenario.enqueue(unique_key="k"))
    scenario.now += 20
    finish(scenario, 1, 2)
    assert scenario.findings() == []


def test_a_unique_key_may_be_reused_if_a_claim_overlapped_an_enqueue(
    scenario: Scenario,
) -> None:
    first = scenario.enqueue(unique_key="k")
    scenario.enqueue([None], unique_key="k")
    for id in (first, scenario.enqueue(unique_key="k")):
        finish(scenario, id)
    assert scenario.findings() == []


@pytest.mark.parametrize("begun", [True, False])
def test_deduplicating_against_a_job_started_before_the_commit_is_reported(
    scenario: Scenario, begun: bool
) -> None:
    id = scenario.enqueue(unique_key="k")
    scenario.journal("producer").begin()
    scenario.enqueue([None], unique_key="k")
    if begun:
        finish(scenario, id)
    with scenario.journal("producer").end(keep=True):
        pass
    if not begun:
        finish(scenario, id)
    found = ["enqueue t2 was deduplicated, but no job ran after it"]
    assert scenario.findings() == (found if begun else [])


def test_deduplicating_without_a_later_run_is_reported(scenario: Scenario) -> None:
    scenario.enqueue([None], unique_key="k")
    assert scenario.findings() == ["enqueue t1 was deduplicated, but no job ran after it"]


# -- serial_key -----------------------------------------------------------------------------------


def test_consecutive_jobs_of_a_serial_key_have_no_findings(scenario: Scenario) -> None:
    for id in [scenario.enqueue(serial_key="k", max_attempts=9) for _ in range(3)]:
        scenario.claim(scenario.claimed(id))
        scenario.settle("retry", id, 1, True, None, 0)
        finish(scenario, id, 2)
    assert scenario.findings() == []


def test_overlapping_claims_of_a_serial_key_are_reported(scenario: Scenario) -> None:
    ids = [scenario.enqueue(serial_key="k", max_attempts=9) for _ in range(2)]
    for id in ids:
        scenario.claim(scenario.claimed(id))
    for id in ids:
        scenario.settle("ack", id, 1)
    assert scenario.findings() == [
        "job 1 (t1) and job 2 (t2) overlapped in queue q with serial_key k"
    ]


def test_overtaking_a_job_that_waits_for_a_retry_is_reported(scenario: Scenario) -> None:
    ids = [scenario.enqueue(serial_key="k", max_attempts=9) for _ in range(2)]
    scenario.claim(scenario.claimed(ids[0]))
    scenario.settle("retry", ids[0], 1, True, None, 0)
    finish(scenario, ids[1])
    finish(scenario, ids[0], 2)
    assert scenario.findings() == [
        "job 1 (t1) and job 2 (t2) overlapped in queue q with serial_key k"
    ]


def test_overlapping_runs_of_a_serial_key_are_reported(scenario: Scenario) -> None:
    """A worker cannot ack before its handler returns, so overlapping runs are a violation."""
    ids = [scenario.enqueue(serial_key="k", max_attempts=9, queue="served") for _ in range(2)]
    with scenario.journal("serve1").call("run", worker="w", row=scenario.row(ids[0])) as outcome:
        scenario.run(ids[1], 1, "ack", actor="serve2")
        outcome["result"] = ["ack"]
    assert scenario.findings() == [
        "job 1 (t1) and job 2 (t2) overlapped in queue served with serial_key k"
    ]


def test_jobs_of_a_serial_key_out_of_order_are_reported(scenario: Scenario) -> None:
    ids = [scenario.enqueue(serial_key="k", max_attempts=9) for _ in range(2)]
    for id in reversed(ids):
        finish(scenario, id)
    assert scenario.findings() == [
        "job 2 (t2) was claimed before job 1 (t1) with the same serial_key"
    ]


# -- pause ----------------------------------------------------------------------------------------


def test_a_pause_explains_an_empty_claim(scenario: Scenario) -> None:
    id = scenario.enqueue()
    since = scenario.now
    scenario.journal("janitor").write(
        call=1, name="pause", arguments={"queue": "q"}, transaction=None
    )
    scenario.now += 1
    scenario.claim()
    scenario.journal("janitor").write(done=1, result=[since, scenario.now])
    scenario.now += 1
    finish(scenario, id)
    assert scenario.findings() == []


def test_claiming_from_a_paused_queue_is_reported(scenario: Scenario) -> None:
    id = scenario.enqueue()
    since = scenario.now
    with scenario.journal("janitor").call("pause", queue="q") as outcome:
        scenario.now += 1
        finish(scenario, id)
        outcome["result"] = [since, scenario.now]
    assert scenario.findings() == ["a claim by worker got jobs of queue q, which was paused"]


# -- revive, discard ------------------------------------------------------------------------------


def test_a_revived_job_may_run_again(scenario: Scenario) -> None:
    id = scenario.enqueue(max_attempts=1)
    scenario.claim(scenario.claimed(id))
    scenario.settle("fail", id, 1, True, "boom")
    scenario.call("janitor", "revive", True, queue="q", id=id)
    scenario.claim(scenario.claimed(id, 2, run_at=int(scenario.now)))
    scenario.settle("fail", id, 2, True, "again")
    scenario.dead(id, "again", attempts=2, released=1, retry_error="boom")
    report = scenario.report()
    assert report.findings == []
    assert report.stats["jobs revived"] == 1


def test_a_revived_job_is_not_reported_as_skipped_while_it_was_dead(scenario: Scenario) -> None:
    id = scenario.enqueue(max_attempts=1)
    scenario.claim(scenario.claimed(id))
    scenario.settle("retry", id, 1, True, "boom", 0)  # its last attempt
    scenario.now += 5
    scenario.claim()
    scenario.call("janitor", "revive", True, queue="q", id=id)
    scenario.claim(scenario.claimed(id, 2, run_at=int(scenario.now)))
    scenario.settle("ack", id, 2)
    assert scenario.findings() == []


def test_claiming_a_dead_job_without_a_revive_is_reported(scenario: Scenario) -> None:
    id = scenario.enqueue(max_attempts=9)
    scenario.claim(scenario.claimed(id))
    scenario.settle("fail", id, 1, True, "boom")
    scenario.call("janitor", "revive", False, queue="q", id=id)
    scenario.now += 20
    finish(scenario, id, 2)
    assert "job 1 (t1) was claimed by worker after fail of attempt 1 of job 1 (t1) by worker" in (
        scenario.findings()
    )


@pytest.mark.parametrize("discarded", [True, False])
def test_a_missing_dead_job_is_lost_unless_it_was_discarded(
    scenario: Scenario, discarded: bool
) -> None:
    id = scenario.enqueue()
    scenario.claim(scenario.claimed(id))
    scenario.settle("fail", id, 1, True, "boom")
    scenario.call("janitor", "discard", discarded, queue="q", id=id)
    assert scenario.findings() == ([] if discarded else ["job 1 (t1) is lost"])


def test_a_discarded_job_that_still_exists_is_reported(scenario: Scenario) -> None:
    id = scenario.enqueue()
    scenario.claim(scenario.claimed(id))
    scenario.settle("fail", id, 1, True, "boom")
    scenario.call("janitor", "discard", True, queue="q", id=id)
    scenario.dead(id, "boom")
    assert scenario.findings() == [
        "job 1 (t1) still exists after discard of attempt None of job 1 (t1) by janitor"
    ]
