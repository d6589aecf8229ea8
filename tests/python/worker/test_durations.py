"""Worker and Retry accept floats and timedeltas wherever they take seconds."""

from datetime import UTC, datetime, timedelta

import pytest

import alkstore
from alkstore import Retry, Worker
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import record, running, warnings


class RateLimited(Retry):
    def __init__(self, delay_s):
        super().__init__("429")
        self.delay_s = delay_s


def retried(make_error):
    """Run a job whose handler raises. Return its stored error and its delay in seconds."""

    def handle(job):
        raise make_error()

    with alkstore.open(":memory:") as store:
        queue = store.queue("q", backoff_base_s=3600)
        job_id = queue.enqueue(1)
        with running(store, {"q": handle}):
            until(lambda: record(queue, job_id).retry_error)
        job = record(queue, job_id)
    return job.retry_error, (job.run_at - datetime.now(UTC)).total_seconds()


@pytest.mark.parametrize("delay", [120, 120.0, 119.2, timedelta(minutes=2)])
def test_retry_takes_any_duration(delay):
    assert Retry("429", delay_s=delay).delay_s == 120
    for make_error in (lambda: Retry("429", delay_s=delay), lambda: RateLimited(delay)):
        error, delay_s = retried(make_error)
        assert error == "429"
        assert 60 < delay_s <= 121


@pytest.mark.slow
@pytest.mark.parametrize("delay", [-1, -0.5, "120", float("nan"), 2**31])
def test_an_invalid_delay_keeps_the_error_of_the_handler(delay, caplog):
    error, delay_s = retried(lambda: Retry("429", delay_s=delay))
    assert "delay_s must" in error
    assert error.endswith("(the handler's error was: 429)")
    assert delay_s > 600

    error, delay_s = retried(lambda: RateLimited(delay))
    assert error == "429"
    assert delay_s > 600
    assert warnings(caplog)[-1].endswith("using the job's backoff instead")


@pytest.mark.slow
@pytest.mark.parametrize("setting", ["poll_s", "drain_s", "timeout_s", "sweep_s"])
def test_worker_settings_take_any_duration(setting):
    with alkstore.open(":memory:") as store:
        for value in (1.5, timedelta(milliseconds=1500)):
            assert getattr(Worker(store, {"q": print}, **{setting: value}), setting) == 1.5
