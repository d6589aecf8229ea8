"""The audit finds what is wrong with keys, pauses and revivals, in journals written by hand."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.python.helpers.torture_journals import Story


@pytest.fixture
def story(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Story:
    return Story(tmp_path, monkeypatch)


def finish(story: Story, id: int, attempt: int = 1) -> None:
    story.claim(story.claimed(id, attempt))
    story.settle("ack", id, attempt)


# -- unique_key -----------------------------------------------------------------------------------


def test_a_request_that_a_waiting_job_takes_in(story: Story) -> None:
    id = story.enqueue(unique_key="k")
    story.enqueue([None], unique_key="k", business=True)
    story.business.append("t2")
    finish(story, id)
    finish(story, story.enqueue(unique_key="k"))
    report = story.report()
    assert report.findings == []
    assert report.figures["requests taken in"] == 1


def test_two_jobs_of_a_key_that_wait_at_once(story: Story) -> None:
    ids = [story.enqueue(unique_key="k"), story.enqueue(unique_key="k")]
    story.enqueue(unique_key="l")
    story.call("janitor", "cancel", True, queue="q", id=3)
    for id in ids:
        finish(story, id)
    assert story.findings() == [
        "job 1 (t1) and job 2 (t2) waited at once, of queue q and unique_key k"
    ]


def test_a_second_job_of_a_key_when_the_first_may_have_begun(story: Story) -> None:
    story.enqueue(unique_key="k")
    story.call("other", "claim", ..., queue="q", worker="w", n=1)
    finish(story, story.enqueue(unique_key="k"))
    story.now += 20
    finish(story, 1, 2)
    assert story.findings() == []


def test_a_second_job_of_a_key_when_a_claim_may_have_met_an_open_request(story: Story) -> None:
    first = story.enqueue(unique_key="k")
    story.enqueue([None], unique_key="k")
    for id in (first, story.enqueue(unique_key="k")):
        finish(story, id)
    assert story.findings() == []


@pytest.mark.parametrize("begun", [True, False])
def test_a_request_swallowed_by_a_job_that_began_before_its_commit(
    story: Story, begun: bool
) -> None:
    id = story.enqueue(unique_key="k")
    story.journal("producer").begin()
    story.enqueue([None], unique_key="k")
    if begun:
        finish(story, id)
    with story.journal("producer").end(keep=True):
        pass
    if not begun:
        finish(story, id)
    found = ["the request t2 was taken in by no job that ran after it"]
    assert story.findings() == (found if begun else [])


def test_a_request_swallowed_by_nothing(story: Story) -> None:
    story.enqueue([None], unique_key="k")
    assert story.findings() == ["the request t1 was taken in by no job that ran after it"]


# -- serial_key -----------------------------------------------------------------------------------


def test_jobs_of_a_key_one_after_the_other(story: Story) -> None:
    for id in [story.enqueue(serial_key="k", max_attempts=9) for _ in range(3)]:
        story.claim(story.claimed(id))
        story.settle("retry", id, 1, True, None, 0)
        finish(story, id, 2)
    assert story.findings() == []


def test_two_jobs_of_a_key_at_work_at_once(story: Story) -> None:
    ids = [story.enqueue(serial_key="k", max_attempts=9) for _ in range(2)]
    for id in ids:
        story.claim(story.claimed(id))
    for id in ids:
        story.settle("ack", id, 1)
    assert story.findings() == [
        "job 1 (t1) and job 2 (t2) were at work at once, of queue q and serial_key k"
    ]


def test_a_job_at_work_while_the_one_before_it_waits_to_be_tried_again(story: Story) -> None:
    ids = [story.enqueue(serial_key="k", max_attempts=9) for _ in range(2)]
    story.claim(story.claimed(ids[0]))
    story.settle("retry", ids[0], 1, True, None, 0)
    finish(story, ids[1])
    finish(story, ids[0], 2)
    assert story.findings() == [
        "job 1 (t1) and job 2 (t2) were at work at once, of queue q and serial_key k"
    ]


def test_runs_of_a_key_at_once(story: Story) -> None:
    """By handlers, whose ack cannot have come before their end."""
    ids = [story.enqueue(serial_key="k", max_attempts=9, queue="served") for _ in range(2)]
    with story.journal("serve1").call("run", worker="w", row=story.row(ids[0])) as outcome:
        story.run(ids[1], 1, "ack", actor="serve2")
        outcome["result"] = ["ack"]
    assert story.findings() == [
        "job 1 (t1) and job 2 (t2) were at work at once, of queue served and serial_key k"
    ]


def test_jobs_of_a_key_out_of_order(story: Story) -> None:
    ids = [story.enqueue(serial_key="k", max_attempts=9) for _ in range(2)]
    for id in reversed(ids):
        finish(story, id)
    assert story.findings() == ["job 2 (t2) was claimed before job 1 (t1), of the same serial_key"]


# -- pause ----------------------------------------------------------------------------------------


def test_a_claim_that_finds_nothing_in_a_paused_queue(story: Story) -> None:
    id = story.enqueue()
    since = story.now
    story.journal("janitor").write(call=1, name="pause", arguments={"queue": "q"}, transaction=None)
    story.now += 1
    story.claim()
    story.journal("janitor").write(done=1, result=[since, story.now])
    story.now += 1
    finish(story, id)
    assert story.findings() == []


def test_a_claim_of_a_paused_queue(story: Story) -> None:
    id = story.enqueue()
    since = story.now
    with story.journal("janitor").call("pause", queue="q") as outcome:
        story.now += 1
        finish(story, id)
        outcome["result"] = [since, story.now]
    assert story.findings() == ["a claim by worker got jobs of queue q, which was paused"]


# -- revive, discard ------------------------------------------------------------------------------


def test_a_second_life(story: Story) -> None:
    id = story.enqueue(max_attempts=1)
    story.claim(story.claimed(id))
    story.settle("fail", id, 1, True, "boom")
    story.call("janitor", "revive", True, queue="q", id=id)
    story.claim(story.claimed(id, 2, run_at=int(story.now)))
    story.settle("fail", id, 2, True, "again")
    story.dead(id, "again", attempts=2, released=1, retry_error="boom")
    report = story.report()
    assert report.findings == []
    assert report.figures["jobs revived"] == 1


def test_nobody_passed_over_a_job_between_its_lives(story: Story) -> None:
    id = story.enqueue(max_attempts=1)
    story.claim(story.claimed(id))
    story.settle("retry", id, 1, True, "boom", 0)  # its last attempt
    story.now += 5
    story.claim()
    story.call("janitor", "revive", True, queue="q", id=id)
    story.claim(story.claimed(id, 2, run_at=int(story.now)))
    story.settle("ack", id, 2)
    assert story.findings() == []


def test_a_second_life_that_nobody_gave(story: Story) -> None:
    id = story.enqueue(max_attempts=9)
    story.claim(story.claimed(id))
    story.settle("fail", id, 1, True, "boom")
    story.call("janitor", "revive", False, queue="q", id=id)
    story.now += 20
    finish(story, id, 2)
    assert "job 1 (t1) was claimed by worker after fail of attempt 1 of job 1 (t1) by worker" in (
        story.findings()
    )


@pytest.mark.parametrize("discarded", [True, False])
def test_a_dead_job_is_gone_when_it_was_discarded(story: Story, discarded: bool) -> None:
    id = story.enqueue()
    story.claim(story.claimed(id))
    story.settle("fail", id, 1, True, "boom")
    story.call("janitor", "discard", discarded, queue="q", id=id)
    assert story.findings() == ([] if discarded else ["job 1 (t1) is lost"])


def test_a_discarded_job_that_is_there(story: Story) -> None:
    id = story.enqueue()
    story.claim(story.claimed(id))
    story.settle("fail", id, 1, True, "boom")
    story.call("janitor", "discard", True, queue="q", id=id)
    story.dead(id, "boom")
    assert story.findings() == [
        "job 1 (t1) is there after discard of attempt None of job 1 (t1) by janitor"
    ]
