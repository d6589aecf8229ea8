"""History and notices of dead jobs. The rules are tested in tests/sql."""

from contextlib import suppress
from datetime import datetime, timedelta

import pytest

from alkstore import Attempt, InvalidName, InvalidOption, InvalidPayload, RawJson, Store
from tests.python.helpers.clock import Clock, after


def test_get_history_returns_each_attempt(store: Store, clock: Clock) -> None:
    queue = store.queue("q")
    assert [queue.set_history(timedelta(minutes=1)), queue.set_history(60)] == [True, False]
    job_id = queue.enqueue({"to": "é"})
    assert queue.get_history(job_id) == []
    assert queue.claim_one("first").retry("timeout", delay_s=2)
    clock.advance(3)
    job = queue.claim_one("second")
    clock.advance(1)
    assert job.ack()
    text = job.payload_text
    history = queue.get_history(job_id)
    assert history == [
        Attempt(job_id, "q", 1, "retried", "timeout", "first", after(0), after(0), after(0), None),
        Attempt(job_id, "q", 2, "done", None, "second", after(2), after(3), after(4), text),
    ]
    assert [attempt.payload for attempt in history] == [None, {"to": "é"}]
    assert store.queue("other").get_history(job_id) == []
    assert queue.set_history(None)
    clock.advance(61)
    assert queue.sweep_expired() == (0, 2)


def test_a_notice_describes_the_dead_job(store: Store, clock: Clock) -> None:
    queue = store.queue("q")
    assert [queue.set_dead_notice("q"), queue.set_dead_notice("q")] == [True, False]
    job_id = queue.enqueue(1)
    assert queue.claim_one("w").fail('a "quote"')
    assert queue.claim_one("w").payload == {
        "queue": "q",
        "job_id": job_id,
        "last_error": 'a "quote"',
        "died_at": after(0).timestamp(),
    }
    assert queue.set_dead_notice(None)


def test_invalid_arguments_raise_the_matching_errors(store: Store) -> None:
    queue = store.queue("q")
    with pytest.raises(InvalidOption, match="keep_s"):
        queue.set_history(0)
    with pytest.raises(InvalidName, match="notice_queue"):
        queue.set_dead_notice("")
    with pytest.raises(InvalidOption, match="run_at"):
        queue.reschedule(1, run_at=datetime(2030, 1, 1))
    with pytest.raises(InvalidOption, match="max_delay_s requires delay_s"):
        queue.replace_job("key", 1, max_delay_s=1)
    with pytest.raises(InvalidName, match="unique_key"):
        queue.replace_job(None, 1)
    with pytest.raises(InvalidPayload):
        queue.replace_job("key", RawJson("{"))


def test_the_calls_roll_back_with_the_transaction(store: Store, clock: Clock) -> None:
    queue = store.queue("q")
    job_id = queue.enqueue(1, unique_key="key", delay_s=60)
    before = queue.get_job(job_id)
    with suppress(KeyError), store.transaction() as tx:
        assert queue.set_history(60, tx=tx)
        assert queue.set_dead_notice("q", tx=tx)
        assert queue.replace_job("key", 2, tx=tx)
        assert queue.reschedule(job_id, delay_s=0, tx=tx)
        assert queue.claim_one("w", tx=tx).ack(tx=tx)
        assert [attempt.payload for attempt in queue.get_history(job_id, tx=tx)] == [2]
        raise KeyError
    assert (queue.get_job(job_id), queue.get_history(job_id)) == (before, [])
    assert (queue.set_history(None), queue.set_dead_notice(None)) == (False, False)
