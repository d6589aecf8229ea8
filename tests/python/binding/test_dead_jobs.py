"""Listing, reviving and discarding dead jobs, and pausing, for queues and outboxes."""

from contextlib import suppress
from typing import Any

import pytest

from alkstore import InvalidOption, Outbox, Queue, Store
from tests.python.helpers.clock import Clock, after


@pytest.fixture(params=["queue", "outbox"])
def jobs(request: pytest.FixtureRequest, store: Store, clock: Clock) -> Queue | Outbox:
    """A queue or an outbox. Job 1 is a dead job of the other kind, which has the same name."""
    names = {"queue": store.queue("mail"), "outbox": store.outbox("mail")}
    jobs = names.pop(request.param)
    [other] = names.values()
    bury(other, other.enqueue(1, expires_s=1), clock)
    return jobs


def bury(jobs: Queue | Outbox, job_id: int, clock: Clock) -> None:
    clock.advance(2)
    assert jobs.sweep_expired() == (1, 0)
    job = jobs.get_job(job_id)
    assert job is not None
    assert job.state == "dead"


@pytest.mark.sampled
def test_dead_jobs_are_listed_newest_first(jobs: Queue | Outbox, clock: Clock) -> None:
    assert jobs.dead_jobs() == []
    ids = []
    for long in ({"to": 1}, {"to": "x" * 3000}, {"to": 3}):
        ids.append(jobs.enqueue(long, expires_s=1))
        bury(jobs, ids[-1], clock)
    live = jobs.enqueue(4)
    dead = jobs.dead_jobs()
    assert dead == [jobs.get_job(job_id) for job_id in reversed(ids)]
    assert [job.payload for job in dead] == [{"to": 3}, {"to": "x" * 3000}, {"to": 1}]
    assert [job.died_at for job in dead] == [after(8), after(6), after(4)]
    assert jobs.dead_jobs(2) == dead[:2]
    assert live not in [job.id for job in dead]
    with pytest.raises(InvalidOption, match="n must be at least 1"):
        jobs.dead_jobs(0)


def test_jobs_that_died_in_the_same_second_are_listed_by_descending_id(
    store: Store, clock: Clock
) -> None:
    queue = store.queue("q")
    ids = queue.enqueue_batch(range(150), expires_s=1)
    clock.advance(2)
    queue.sweep_expired()
    assert [job.id for job in queue.dead_jobs()] == ids[:49:-1]


@pytest.mark.sampled
def test_revive_makes_only_dead_jobs_ready(jobs: Queue | Outbox, clock: Clock) -> None:
    job_id = jobs.enqueue({"to": 7}, expires_s=1)
    bury(jobs, job_id, clock)
    live = jobs.enqueue(2)
    assert jobs.revive([live, 987654321, job_id, 1, job_id]) == [job_id]  # 1 is in the other queue
    job = jobs.get_job(job_id)
    assert job is not None
    assert (job.condition, job.run_at, job.expires_at) == ("ready", after(4), None)
    assert (job.payload, job.retry_error, job.last_error) == ({"to": 7}, "expired", None)
    assert jobs.revive([job_id]) == []
    assert jobs.revive([]) == []


@pytest.mark.slow
def test_discard_deletes_only_dead_jobs(jobs: Queue | Outbox, clock: Clock) -> None:
    ids = [jobs.enqueue(n, expires_s=1) for n in range(2)]
    clock.advance(2)
    jobs.sweep_expired()
    live = jobs.enqueue(2)
    assert jobs.discard(job_id for job_id in (live, 1, ids[1], ids[0], ids[1])) == ids
    assert jobs.dead_jobs() == []
    assert jobs.get_job(live) is not None
    assert jobs.discard(ids) == []


@pytest.mark.parametrize("job_id", ["1", True, 2**63, None])
def test_revive_and_discard_reject_invalid_job_ids(store: Store, job_id: Any) -> None:
    for call in (store.queue("q").revive, store.queue("q").discard):
        with pytest.raises(InvalidOption, match="job_id"):
            call([1, job_id])


def test_jobs_of_a_paused_queue_cannot_be_claimed(store: Store, clock: Clock) -> None:
    queue, other = store.queue("q"), store.queue("other")
    assert queue.resume() is False
    assert queue.pause() is True
    assert queue.pause() is False
    job_id = queue.enqueue(1)
    other.enqueue(1)
    assert queue.claim_batch("w", 9) == []
    assert queue.next_due() is None
    assert other.claim_one("w") is not None
    assert queue.resume() is True
    assert [job.id for job in queue.claim_batch("w", 9)] == [job_id]


def test_a_queue_and_an_outbox_of_the_same_name_are_paused_separately(
    jobs: Queue | Outbox, store: Store
) -> None:
    assert jobs.pause() is True
    others = [store.queue("mail"), store.outbox("mail")]
    assert [other.resume() for other in others if type(other) is not type(jobs)] == [False]
    assert jobs.resume() is True


def test_revive_discard_and_pause_roll_back_with_the_transaction(
    store: Store, clock: Clock
) -> None:
    queue = store.queue("q")
    ids = queue.enqueue_batch(range(3), expires_s=1)
    clock.advance(2)
    queue.sweep_expired()
    with suppress(ZeroDivisionError), store.transaction() as tx:
        assert queue.revive(ids[:1], tx=tx) == ids[:1]
        assert queue.discard(ids[1:], tx=tx) == ids[1:]
        assert queue.dead_jobs(tx=tx) == []
        assert queue.pause(tx=tx)
        assert queue.resume(tx=tx)
        assert queue.pause(tx=tx)
        raise ZeroDivisionError
    assert [job.id for job in queue.dead_jobs()] == ids[::-1]
    assert queue.resume() is False
