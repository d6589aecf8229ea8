"""Tests the torture audit's checks of handler runs and process exits."""

from pathlib import Path

import pytest

from tests.python.tools.torture_journals import Scenario
from tests.torture.audit_handlers import KILLED
from tests.torture.database import OUTBOX_QUEUE, PROCESS_QUEUE

pytestmark = pytest.mark.slow


@pytest.fixture
def scenario(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Scenario:
    return Scenario(tmp_path, monkeypatch)


@pytest.mark.parametrize("queue", ["served", OUTBOX_QUEUE])
def test_a_correct_history_has_no_findings(scenario: Scenario, queue: str) -> None:
    id = scenario.enqueue(queue=queue)
    scenario.run(id, 1, "retry", "boom", 0)
    scenario.run(id, 2, "ack")
    report = scenario.report()
    assert report.findings == []
    assert report.stats["jobs"] == 1
    assert report.stats["handler runs"] == 2


def test_a_job_dies_of_sigkill_only_if_a_child_was_killed(scenario: Scenario) -> None:
    id = scenario.enqueue(queue=PROCESS_QUEUE)
    scenario.run(id, 1, actor="spawn1.7")
    scenario.dead(id, KILLED)
    assert scenario.findings() == [f"job 1 (t1) died with error {KILLED!r} for no reason"]
    scenario.call("injector", "kill_child", True, process="spawn1.7")
    assert scenario.findings() == []


def test_an_undelivered_message_is_reported_as_lost(scenario: Scenario) -> None:
    scenario.enqueue(queue=OUTBOX_QUEUE)
    assert scenario.findings() == ["job 1 (t1) is lost"]


def test_a_job_acked_before_its_handler_returned_is_lost(scenario: Scenario) -> None:
    scenario.run(scenario.enqueue(queue="served"), 1)
    assert scenario.findings() == ["job 1 (t1) is lost"]


def test_a_job_acked_after_its_handler_failed_is_lost(scenario: Scenario) -> None:
    scenario.run(scenario.enqueue(queue="served"), 1, "retry", "boom", 0)
    assert scenario.findings() == ["job 1 (t1) is lost"]


def test_delivering_a_rolled_back_message_is_reported(scenario: Scenario) -> None:
    scenario.journal("producer").begin()
    id = scenario.enqueue(queue=OUTBOX_QUEUE)
    with scenario.journal("producer").end(keep=False):
        pass
    scenario.run(id, 1, "ack")
    assert scenario.findings() == ["job 1 (t1) was rolled back but left a trace"]


def test_running_a_job_that_was_never_enqueued_is_reported(scenario: Scenario) -> None:
    id = scenario.enqueue(queue="served")
    scenario.run(id, 1, "ack")
    scenario.jobs[9] = scenario.jobs[id] | {"token": "t9"}
    scenario.run(9, 1, "ack")
    assert scenario.findings() == ["job 9, not enqueued in this round, was run"]


def test_an_attempt_that_runs_twice_is_reported(scenario: Scenario) -> None:
    id = scenario.enqueue(queue="served")
    scenario.run(id, 1, "ack")
    scenario.run(id, 1, "ack", actor="serve2")
    assert scenario.findings() == ["attempt 1 of job 1 (t1) was claimed 2 times"]


def test_overlapping_runs_of_a_job_are_reported(scenario: Scenario) -> None:
    id = scenario.enqueue(queue="served")
    scenario.run(id, 1)
    scenario.run(id, 2, "ack", actor="serve2")
    assert scenario.findings() == ["attempt 2 of job 1 (t1) began while 1 was held"]


def test_running_a_job_from_the_wrong_queue_is_reported(scenario: Scenario) -> None:
    id = scenario.enqueue(queue="served")
    scenario.jobs[id]["queue"] = "busy"
    scenario.run(id, 1, "ack")
    [finding] = scenario.findings()
    assert finding.startswith("job 1 (t1) was claimed by serve1 as {")


def test_exceeding_max_attempts_is_reported(scenario: Scenario) -> None:
    id = scenario.enqueue(queue="served", max_attempts=1)
    scenario.run(id, 1)
    scenario.now += 20
    scenario.run(id, 2, "ack")
    assert scenario.findings() == ["job 1 (t1) ran 2 times, with max_attempts 1"]


@pytest.mark.parametrize("status", [0, 77])
def test_a_run_released_at_shutdown_does_not_count(scenario: Scenario, status: int) -> None:
    id = scenario.enqueue(queue="served", max_attempts=1)
    scenario.run(id, 1)
    scenario.call("injector", "terminate", status, process="serve1")
    scenario.run(id, 2, "ack", actor="serve2")
    assert scenario.findings() == []


def test_a_run_that_ended_before_shutdown_counts(scenario: Scenario) -> None:
    id = scenario.enqueue(queue="served", max_attempts=1)
    scenario.run(id, 1, "retry", "boom", 0)
    scenario.call("injector", "terminate", 0, process="serve1")
    scenario.run(id, 2, "ack", actor="serve2")
    assert scenario.findings() == ["job 1 (t1) ran 2 times, with max_attempts 1"]


def test_a_job_that_dies_because_of_a_shutdown_is_reported(scenario: Scenario) -> None:
    id = scenario.enqueue(queue="served")
    scenario.run(id, 1)
    scenario.call("injector", "terminate", 0, process="serve1")
    scenario.dead(id, "interrupted")
    assert scenario.findings() == ["job 1 (t1) died with error 'interrupted' for no reason"]


def test_a_shutdown_recorded_as_a_job_error_is_reported(scenario: Scenario) -> None:
    id = scenario.enqueue(queue="served")
    scenario.run(id, 1)
    scenario.call("injector", "terminate", 0, process="serve1")
    scenario.run(id, 2, "fail", "boom", actor="serve2")
    scenario.dead(id, "boom", attempts=2, released=1, retry_error="interrupted")
    assert scenario.findings() == [
        "job 1 (t1) has the retry_error 'interrupted', which no call set"
    ]


def test_an_unclean_exit_after_sigterm_is_reported(scenario: Scenario) -> None:
    scenario.call("injector", "terminate", 1, process="serve1")
    scenario.call("injector", "terminate", -15, process="send2")
    scenario.call("injector", "terminate", None, process="command3")
    assert scenario.findings() == [
        "serve1 exited with status 1 after SIGTERM",
        "send2 exited with status -15 after SIGTERM",
        "command3 did not exit within 60 s of SIGTERM",
    ]


def test_an_unexpected_process_exit_is_reported(scenario: Scenario) -> None:
    scenario.call("injector", "ended", 77, process="serve1", started=True)  # a deliberate crash
    scenario.call("injector", "ended", 1, process="command2", started=False)  # database down
    scenario.call("injector", "ended", 1, process="serve3", started=True)
    scenario.call("injector", "ended", 2, process="command4", started=False)
    assert scenario.findings() == [
        "serve3 exited unexpectedly with status 1",
        "command4 exited unexpectedly with status 2",
    ]


def test_workers_that_stop_claiming_are_reported(scenario: Scenario) -> None:
    scenario.call("injector", "wait_for_workers", {"served": 3})
    assert scenario.findings() == ["3 ready jobs of queue served were never claimed"]


def test_a_result_committed_twice_is_reported(scenario: Scenario) -> None:
    id = scenario.enqueue(queue="served")
    scenario.run(id, 1, "ack")
    scenario.booked = [["t1", 1], ["t1", 1]]
    assert scenario.findings() == ["job (t1) committed its result 2 times"]


@pytest.mark.parametrize("booked", [True, False])
def test_a_job_that_remains_after_its_result_was_committed_is_reported(
    scenario: Scenario, booked: bool
) -> None:
    id = scenario.enqueue(queue="served")
    scenario.run(id, 1, "retry", "boom", 0)
    scenario.call("serve1", "book", True, queue="served", claim=[id, 1], more=[])
    if booked:
        scenario.booked = [["t1", 1]]
    scenario.dead(id, "boom")
    found = "job 1 (t1) still exists after ack of attempt 1 of job 1 (t1) by serve1"
    assert scenario.findings() == ([found] if booked else [])


def test_an_uncaught_exception_in_a_thread_is_reported(scenario: Scenario) -> None:
    scenario.thread_errors = ["serve1: Exception in thread heartbeats:"]
    assert scenario.findings() == ["serve1: Exception in thread heartbeats:"]
