"""A consumer reduces the size of its claims after an error."""

from typing import Any

import pytest

from alkstore import RawJson, StopToken, Store


@pytest.mark.slow
def test_a_claim_that_is_too_large_is_retried_in_smaller_batches(
    store: Store, engine: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Simulates gigabytes of payloads, which SQLite returns as a single string."""
    look = store._calls.run_round
    asked: list[int] = []

    def limited(make: Any, work: Any) -> Any:
        asked.append(work.wanted["q"][0])
        if asked[-1] > 5:
            raise ValueError("too big")
        return look(make, work)

    monkeypatch.setattr(store._calls, "run_round", limited)
    queue = store.queue("q")
    queue.enqueue_batch([RawJson("1")] * 20)
    stop = StopToken()
    jobs = []
    for job in queue.consume("w", batch=10, stop=stop):
        jobs.append(job.id)
        if len(jobs) == 20:
            stop.set()
    assert jobs == sorted(set(jobs))
    assert asked == [10, 1, 2, 4, 8, 1, 2, 4, 8, 1, 2, 4]
