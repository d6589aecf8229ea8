"""A `run_at` with a fraction of a second. The SQL tests cover delays."""

from datetime import UTC, datetime

import pytest

from alkstore.cli.main import main


@pytest.mark.parametrize(
    ("given", "stored"),
    [
        ("2999-01-01T00:00:00.001Z", "2999-01-01T00:00:01Z"),
        ("2999-01-01T02:00:00+02:00", "2999-01-01T00:00:00Z"),
        ("2001-01-01T00:00:00.999Z", "2001-01-01T00:00:00Z"),
        ("9999-12-31T23:59:59.500Z", "9999-12-31T23:59:59Z"),
    ],
)
@pytest.mark.sampled
def test_a_future_time_is_rounded_up(store, target, given, stored):
    queue, run_at = store.queue("q"), datetime.fromisoformat(given)
    job_ids = [queue.enqueue(1, run_at=run_at), *queue.enqueue_batch([2], run_at=run_at)]
    job_ids += queue.enqueue_batch([3, 4])
    assert queue.reschedule(job_ids[2], run_at=run_at)
    assert main(["reschedule", "q", str(job_ids[3]), "--run-at", given, "--url", target]) == 0
    assert [queue.get_job(each).run_at for each in job_ids] == [datetime.fromisoformat(stored)] * 4


def test_a_job_for_the_present_is_ready_at_once(store):
    queue = store.queue("q")
    job_id = queue.enqueue(1, run_at=datetime.now(UTC))
    assert queue.claim_one("w").id == job_id
