"""A worker logs that jobs wait because all of its handlers are busy."""

import re
from contextlib import contextmanager

import pytest

from alkstore._consume import maintenance
from alkstore.worker.busy_warning import BusyWarning
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import count, running

STEP_S = 10  # between check-ins


@pytest.fixture
def busy_worker(store, engine, gate, monkeypatch, caplog):
    """Runs a worker whose first job hangs. Yields a function that lets time pass for the check."""
    check, steps, offset_s = BusyWarning.check, [], 0

    def check_later(self, session, now):
        nonlocal offset_s
        if steps:
            offset_s += STEP_S
            check(self, session, now + offset_s)
            steps.pop()

    def warnings_after(seconds):
        steps.extend(range(seconds // STEP_S))
        until(lambda: not steps)
        return [message for message in caplog.messages if "all handlers are busy" in message]

    monkeypatch.setattr(BusyWarning, "check", check_later)
    monkeypatch.setattr(maintenance, "_INITIAL_DELAY_S", 0.01)
    monkeypatch.setattr(maintenance, "_CHECK_IN_INTERVAL_S", 0.01)

    @contextmanager
    def run():
        store.queue("hung", visibility_timeout_s=2**31 - 1).enqueue(1)  # outlasts a test clock
        with running(store, {"hung": gate, "q": gate}, tenants=True):
            try:
                until(lambda: count(store, engine, "state = 'processing'"))
                yield warnings_after
            finally:
                gate.open()

    return run


@pytest.mark.parametrize("name", ["q", "q/tenant=a"])
def test_a_worker_names_the_longest_job_and_the_option_within_a_minute(store, busy_worker, name):
    with busy_worker() as warnings_after:
        queue = store.queue("q")
        (queue if name == "q" else queue.tenant("a")).enqueue(2)
        assert warnings_after(30) == []
        [warning] = warnings_after(20)
        assert re.fullmatch(
            rf"queue '{name}': jobs are waiting because all handlers are busy; job \d+ in queue "
            r"'hung' has run the longest, for \d\d s; "
            "to run more jobs at once, raise --concurrency",
            warning,
        )
        assert len(warnings_after(200)) == 1


def test_jobs_that_another_handler_could_not_start_cause_no_warning(store, busy_worker):
    with busy_worker() as warnings_after:
        assert warnings_after(60) == []
        hung, paused = store.queue("hung"), store.queue("q").tenant("paused")
        hung.set_limit(concurrency=1)
        hung.tenant("a").enqueue(2)
        paused.pause()
        paused.enqueue(3)
        store.queue("q").enqueue(4, delay_s=3600)
        assert warnings_after(60) == []


def test_jobs_that_wait_only_for_a_serial_key_cause_no_warning(store, busy_worker):
    with busy_worker() as warnings_after:
        queue = store.queue("q")
        for each in queue, queue.tenant("a"):
            each.enqueue(2, serial_key="k")
            each.claim_one("another")
            each.enqueue(3, serial_key="k")
        assert warnings_after(60) == []
        queue.tenant("a").enqueue(4, serial_key="free")
        [warning] = warnings_after(330)
        assert warning.startswith("queue 'q/tenant=a': jobs are waiting")


def test_a_backlog_that_drains_quickly_causes_no_warning(store, busy_worker):
    with busy_worker() as warnings_after:
        warnings_after(60)
        for _ in range(3):
            job_id = store.queue("q").enqueue(2)
            warnings_after(10)
            store.queue("q").cancel(job_id)
            assert warnings_after(10) == []


def test_a_rate_that_was_used_up_a_second_ago_causes_no_warning(store, clock, busy_worker):
    with busy_worker() as warnings_after:
        queue = store.queue("q")
        queue.set_limit(rate=1)
        queue.enqueue_batch([2, 3])
        queue.claim_one("another")
        clock.advance(1)
        assert warnings_after(60) == []
