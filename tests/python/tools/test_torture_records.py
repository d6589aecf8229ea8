"""Tests the torture audit's checks of history, notices, debouncing and reschedule."""

import json
from pathlib import Path
from typing import Any

import pytest

from tests.model.history import Record
from tests.python.tools.torture_journals import NOW, Scenario
from tests.torture.journal import Aborted
from tests.torture.sql_workload import payload

pytestmark = pytest.mark.slow

# A queue of the SQL workload with history, one with notices, and one of a Worker with both
RECORDED, NOTIFYING, SERVED = "b", "c", "served"


@pytest.fixture
def scenario(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Scenario:
    scenario = Scenario(tmp_path, monkeypatch)
    scenario.history_queues, scenario.notifying_queues = [RECORDED, SERVED], [NOTIFYING, SERVED]
    return scenario


def start(scenario: Scenario, queue: str, **options: Any) -> int:
    id = scenario.enqueue(queue=queue, **options)
    scenario.claim(scenario.claimed(id), queue=queue)
    return id


def record(scenario: Scenario, id: int, **changes: Any) -> None:
    queue, text = scenario.jobs[id]["queue"], payload(f"t{id}")
    done = Record(id, queue, 1, "done", None, "w", NOW, NOW, NOW, text)
    scenario.records.append(done._replace(**changes))


def notice(scenario: Scenario, id: int, **changes: Any) -> None:
    values = {"queue": NOTIFYING, "job_id": id, "last_error": "boom", "died_at": NOW}
    scenario.notices.append(json.dumps(values | changes))


def fail(scenario: Scenario, id: int, attempt: int = 1) -> None:
    scenario.settle("fail", id, attempt, True, "boom")


# -- History


@pytest.mark.parametrize(
    ("records", "findings"),
    [
        ([{}], []),
        ([], ["attempt 1 of job 1 (t1) was acked, but has no done record"]),
        ([{"outcome": "lapsed"}], ["attempt 1 of job 1 (t1) was acked, but has no done record"]),
        ([{}, {}], ["attempt 1 of job 1 (t1) has 2 records"]),
        ([{"payload": "1"}], ["the done record of job 1 (t1) has the payload 1"]),
        (
            [{}, {"attempt": 2, "outcome": "lapsed"}],
            ["job 1 (t1) has a done record, but did not end with it"],
        ),
    ],
)
def test_an_accepted_ack_needs_exactly_one_done_record(
    scenario: Scenario, records: list[dict[str, Any]], findings: list[str]
) -> None:
    id = start(scenario, RECORDED)
    scenario.settle("ack", id, 1)
    for changes in records:
        record(scenario, id, **changes)
    assert scenario.findings() == findings


def test_a_done_record_of_a_rolled_back_ack_is_reported(scenario: Scenario) -> None:
    id = start(scenario, RECORDED)
    scenario.journal("worker").begin()
    scenario.settle("ack", id, 1)
    with scenario.journal("worker").end(keep=False):
        record(scenario, id)
    scenario.call("janitor", "cancel", True, queue=RECORDED, id=id)
    assert scenario.findings() == ["attempt 1 of job 1 (t1) has a done record, but was not acked"]


def test_a_job_that_a_worker_completed_needs_a_done_record(scenario: Scenario) -> None:
    id = scenario.enqueue(queue=SERVED)
    scenario.run(id, 1, "ack")
    assert scenario.findings() == ["job 1 (t1) is gone, but has no done record"]
    record(scenario, id)
    assert scenario.findings() == []


def test_a_partly_accepted_batch_needs_a_record_for_each_ack(scenario: Scenario) -> None:
    ids = [start(scenario, RECORDED) for _ in range(2)]
    scenario.call("worker", "ack_batch", 1, queue=RECORDED, claims=[[id, 1] for id in ids])
    for id in ids:
        scenario.call("janitor", "cancel", ..., queue=RECORDED, id=id)
    assert scenario.findings() == ["ack_batch by worker acked 1 jobs, but recorded 0"]
    record(scenario, ids[1])
    assert scenario.findings() == []


def test_a_record_of_a_queue_without_history_is_reported(scenario: Scenario) -> None:
    id = start(scenario, "q")
    scenario.settle("ack", id, 1)
    record(scenario, id)
    assert scenario.findings() == ["job 1 has a record, but queue q has no history"]


# -- Notices


@pytest.mark.parametrize("notices", [0, 1, 2])
@pytest.mark.parametrize("ending", ["dead", "discarded", "pruned", "revived and acked"])
def test_a_death_needs_exactly_one_notice(scenario: Scenario, ending: str, notices: int) -> None:
    id = start(scenario, NOTIFYING, dead_letter_retention_s=0 if ending == "pruned" else None)
    fail(scenario, id)
    if ending == "dead":
        scenario.dead(id, "boom", died_at=NOW)
    elif ending == "discarded":
        scenario.call("janitor", "discard", True, queue=NOTIFYING, id=id)
    elif ending == "pruned":
        scenario.call("janitor", "sweep_expired", [0, 1], queue=NOTIFYING)
    else:
        scenario.call("janitor", "revive", True, queue=NOTIFYING, id=id)
        scenario.claim(scenario.claimed(id, 2), queue=NOTIFYING)
        scenario.settle("ack", id, 2)
    for _ in range(notices):
        notice(scenario, id)
    found = f"job 1 (t1) died 1 times, but has {notices} notices"
    assert scenario.findings() == ([] if notices == 1 else [found])


def test_an_unanswered_revive_may_explain_a_second_notice(scenario: Scenario) -> None:
    id = start(scenario, NOTIFYING)
    fail(scenario, id)
    scenario.call("janitor", "revive", ..., queue=NOTIFYING, id=id)
    scenario.dead(id, "boom", died_at=NOW)
    for _ in range(2):
        notice(scenario, id)
        assert scenario.findings() == []
    notice(scenario, id)
    assert scenario.findings() == ["job 1 (t1) died 1 to 2 times, but has 3 notices"]


def test_a_notice_of_a_completed_job_is_reported(scenario: Scenario) -> None:
    id = start(scenario, NOTIFYING)
    scenario.settle("ack", id, 1)
    notice(scenario, id)
    assert scenario.findings() == ["job 1 (t1) died 0 times, but has 1 notices"]


@pytest.mark.parametrize("change", [{"last_error": "other"}, {"died_at": NOW + 1}])
def test_a_notice_with_wrong_values_is_reported(scenario: Scenario, change: dict[str, Any]) -> None:
    id = start(scenario, NOTIFYING)
    fail(scenario, id)
    scenario.dead(id, "boom", died_at=NOW)
    notice(scenario, id, **change)
    assert scenario.findings() == ["no notice describes the last death of job 1 (t1)"]


def test_a_notice_of_an_unknown_job_is_reported(scenario: Scenario) -> None:
    notice(scenario, 7)
    assert scenario.findings() == ["job 7 of queue c has an unexpected notice"]
    scenario.enqueue(..., queue=NOTIFYING)
    assert scenario.findings() == []


# -- Debouncing


def debounce(scenario: Scenario, token: str, result: Any = "replaced", key: str = "k") -> None:
    scenario.call("producer", "debounce", result, key=key, token=token)


def test_the_last_payload_of_each_key_must_run(scenario: Scenario) -> None:
    debounce(scenario, "first", "enqueued")
    debounce(scenario, "last")
    debounce(scenario, "other", "enqueued", key="l")
    scenario.call("worker", "run_debounced", ["first", "other"])
    assert scenario.findings() == ["the last payload of key k, last, never ran"]
    scenario.call("worker", "run_debounced", ["last"])
    assert scenario.findings() == []


def test_the_last_payload_of_a_transaction_must_run(scenario: Scenario) -> None:
    scenario.journal("producer").begin()
    debounce(scenario, "first", "enqueued")
    debounce(scenario, "last")
    with scenario.journal("producer").end(keep=True):
        pass
    scenario.call("worker", "run_debounced", ["first"])
    assert scenario.findings() == ["the last payload of key k, last, never ran"]


@pytest.mark.parametrize("ran", ["answered", "unanswered"])
def test_an_unanswered_debounce_may_have_been_the_last(scenario: Scenario, ran: str) -> None:
    debounce(scenario, "answered", "enqueued")
    debounce(scenario, "unanswered", ...)
    assert scenario.findings() == ["the last payload of key k, answered, never ran"]
    scenario.call("worker", "run_debounced", [ran])
    assert scenario.findings() == []


def test_running_a_payload_that_was_not_committed_is_reported(scenario: Scenario) -> None:
    debounce(scenario, "aborted", Aborted("55P03 lock timeout"))
    scenario.call("worker", "run_debounced", ["aborted"])
    assert scenario.findings() == ["the debounced payload aborted ran, but was never committed"]


# -- Rescheduling


def reschedule(scenario: Scenario, id: int, **values: int) -> None:
    arguments = {"delay_s": None, "priority": None} | values
    scenario.call("producer", "reschedule", True, queue="q", id=id, **arguments)


@pytest.mark.parametrize(("waited_s", "priority", "ignored"), [(5, 3, 0), (0, 3, 1), (5, 0, 1)])
def test_a_claim_must_respect_a_reschedule(
    scenario: Scenario, waited_s: int, priority: int, ignored: int
) -> None:
    id = scenario.enqueue()
    reschedule(scenario, id, delay_s=5, priority=3)
    scenario.now += waited_s
    scenario.claim(scenario.claimed(id, priority=priority))
    fail(scenario, id)
    scenario.dead(id, "boom", priority=3)
    found = "attempt 1 of job 1 (t1) ignored reschedule by producer"
    assert scenario.findings() == [found] * ignored


def test_a_reschedule_may_shorten_the_delay_of_a_release(scenario: Scenario) -> None:
    id = start(scenario, "q")
    scenario.settle("release", id, 1, True, 60)
    reschedule(scenario, id, delay_s=0)
    scenario.claim(scenario.claimed(id, 2))
    scenario.settle("ack", id, 2)
    assert scenario.findings() == []


def test_a_reschedule_is_accepted_only_while_the_job_exists(scenario: Scenario) -> None:
    id = scenario.enqueue()
    reschedule(scenario, id, delay_s=0)
    scenario.call("janitor", "cancel", True, queue="q", id=id)
    assert scenario.findings() == []
    reschedule(scenario, id, delay_s=0)
    assert scenario.findings() == [
        "reschedule of attempt None of job 1 (t1) by producer was accepted after cancel by janitor"
    ]
