"""Tests the torture audit's checks of limits and of releases with a delay.

The queue "slots" has a concurrency of 3, and "paced" has a rate of 7 jobs in 3 seconds. Each tenant
of "slots" has a concurrency of 2, and each tenant of "served" has a rate of 4 jobs per second.
"""

from pathlib import Path
from typing import Any

import pytest

from tests.python.tools.torture_journals import NOW, Scenario

pytestmark = pytest.mark.slow


@pytest.fixture
def scenario(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Scenario:
    return Scenario(tmp_path, monkeypatch)


def claim_new_jobs(scenario: Scenario, count: int, queue: str = "slots", **options: Any) -> None:
    ids = [scenario.enqueue(queue=queue, **options) for _ in range(count)]
    scenario.claim(*map(scenario.claimed, ids), n=count, queue=queue)


def cancel_all(scenario: Scenario) -> list[str]:
    """End the round without a call that says anything about the claims, and return the findings."""
    for id, job in scenario.jobs.items():
        scenario.call("janitor", "cancel", ..., queue=job["queue"], id=id)
    return scenario.findings()


# -- concurrency ----------------------------------------------------------------------------------


def test_a_claim_above_the_concurrency_is_found(scenario: Scenario) -> None:
    claim_new_jobs(scenario, 3)
    claim_new_jobs(scenario, 1)
    assert cancel_all(scenario) == [
        f"jobs [1, 2, 3, 4] of queue slots were claimed at once, at {NOW + 5.25}"
    ]


@pytest.mark.parametrize(("result", "findings"), [(True, 0), (..., 0), (False, 1)])
@pytest.mark.parametrize("call", ["ack", "cancel"])
def test_a_call_that_may_have_ended_a_claim_frees_its_slot(
    scenario: Scenario, call: str, result: Any, findings: int
) -> None:
    claim_new_jobs(scenario, 3)
    scenario.call("worker", call, result, queue="slots", id=1, claim=[1, 1], more=[])
    claim_new_jobs(scenario, 1)
    assert sum("claimed at once" in text for text in cancel_all(scenario)) == findings


def test_a_claim_that_was_rolled_back_has_no_slot(scenario: Scenario) -> None:
    ids = [scenario.enqueue(queue="slots") for _ in range(3)]
    scenario.journal("killed").begin()
    scenario.claim(*map(scenario.claimed, ids), actor="killed", n=3, queue="slots")
    claim_new_jobs(scenario, 1, priority=1)
    assert cancel_all(scenario) == []


@pytest.mark.parametrize(("extended", "findings"), [(False, 0), (True, 1)])
def test_a_slot_is_free_after_the_deadline_unless_the_lease_was_extended(
    scenario: Scenario, extended: bool, findings: int
) -> None:
    claim_new_jobs(scenario, 1)
    scenario.settle("heartbeat", 1, 1, ..., 60)
    scenario.now += 20
    claim_new_jobs(scenario, 3)
    scenario.settle("ack", 1, 1, extended)
    assert len(cancel_all(scenario)) == findings


def test_a_heartbeat_can_free_a_slot_early(scenario: Scenario) -> None:
    claim_new_jobs(scenario, 1)
    scenario.settle("heartbeat", 1, 1, True, 1)
    claim_new_jobs(scenario, 3)
    assert cancel_all(scenario) == []


def test_a_sweep_may_have_freed_the_slot_of_an_expired_job(scenario: Scenario) -> None:
    id = scenario.enqueue(queue="slots", expires_s=3)
    scenario.claim(scenario.claimed(id, expires_at=NOW + 3), queue="slots")
    claim_new_jobs(scenario, 3)
    assert cancel_all(scenario) == []


# -- rate -----------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("counts", "findings"),
    [
        ([3, 2, 2, 3], []),
        ([4], [f"4 jobs of queue paced were claimed within 1 s from {NOW + 10}"]),
        ([3, 2, 3], [f"8 jobs of queue paced were claimed within 3 s from {NOW + 10}"]),
    ],
)
def test_claims_in_consecutive_seconds(
    scenario: Scenario, counts: list[int], findings: list[str]
) -> None:
    ids = iter([scenario.enqueue(queue="paced") for _ in range(10)])
    for count in counts:
        rows = [scenario.claimed(next(ids)) for _ in range(count)]
        scenario.claim(*rows, n=count, queue="paced")
    assert cancel_all(scenario) == findings


# -- tenants --------------------------------------------------------------------------------------


def test_a_tenant_above_its_inherited_concurrency_is_found(scenario: Scenario) -> None:
    claim_new_jobs(scenario, 3, "slots/tenant=x")
    assert cancel_all(scenario) == [
        f"jobs [1, 2, 3] of queue slots/tenant=x were claimed at once, at {NOW + 3.25}"
    ]


def test_a_tenant_counts_toward_its_base_queues_concurrency(scenario: Scenario) -> None:
    claim_new_jobs(scenario, 2)
    claim_new_jobs(scenario, 2, "slots/tenant=x")
    assert cancel_all(scenario) == [
        f"jobs [1, 2, 3, 4] of queue slots were claimed at once, at {NOW + 5.25}"
    ]


def test_each_tenant_has_its_own_rate(scenario: Scenario) -> None:
    for queue, count in (("served/tenant=x", 4), ("served/tenant=y", 5)):
        ids = [scenario.enqueue(queue=queue) for _ in range(count)]
        scenario.claim(*map(scenario.claimed, ids), n=count, queue=queue)
    assert [text for text in cancel_all(scenario) if "within" in text] == [
        f"5 jobs of queue served/tenant=y were claimed within 1 s from {NOW + 10}"
    ]


def test_a_tenants_claim_while_its_base_queue_is_paused_is_found(scenario: Scenario) -> None:
    scenario.call("janitor", "pause", [NOW, NOW + 10], queue="slots")
    claim_new_jobs(scenario, 1, "slots/tenant=x")
    assert cancel_all(scenario) == ["a claim by worker got jobs of queue slots, which was paused"]


@pytest.mark.parametrize(("swept", "findings"), [("slots", 0), ("paced", 1)])
def test_a_sweep_of_the_base_queue_explains_a_tenants_pruned_job(
    scenario: Scenario, swept: str, findings: int
) -> None:
    scenario.enqueue(queue="slots/tenant=x", expires_s=1, dead_letter_retention_s=0)
    scenario.call("janitor", "sweep_expired", [0, 1], queue=swept)
    assert scenario.findings() == ["1 jobs of queue slots are gone, and 0 were pruned"] * findings


# -- stalls ---------------------------------------------------------------------------------------


def test_a_limit_explains_an_empty_claim(scenario: Scenario) -> None:
    claim_new_jobs(scenario, 3)
    id = scenario.enqueue(queue="slots")
    scenario.now += 2
    scenario.claim(queue="slots")
    scenario.settle("ack", 1, 1)
    scenario.claim(scenario.claimed(id), queue="slots")
    assert cancel_all(scenario) == []


def test_a_lost_slot_is_found(scenario: Scenario) -> None:
    scenario.allowances = {"slots": 2, "paced": 3}
    assert scenario.findings() == ["a claim got 2 jobs of the idle queue slots, instead of 3"]


# -- release with a delay -------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("wait_s", "findings"),
    [(3, ["release of attempt 1 of job 1 (t1) by worker did not delay the job by 5 s"]), (4, [])],
)
def test_a_released_job_waits_for_its_delay(
    scenario: Scenario, wait_s: int, findings: list[str]
) -> None:
    id = scenario.enqueue()
    scenario.claim(scenario.claimed(id))
    scenario.settle("release", id, 1, True, 5)
    scenario.now += 2
    scenario.claim()  # The job is not ready, so the claim has not skipped it.
    scenario.now += wait_s - 3
    scenario.claim(scenario.claimed(id, 2))
    scenario.settle("ack", id, 2)
    assert scenario.findings() == findings
