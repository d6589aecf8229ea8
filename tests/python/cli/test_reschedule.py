"""The reschedule command."""

from datetime import timedelta

import pytest

from tests.python.helpers.batches import set_batch_size
from tests.python.helpers.clock import START
from tests.python.helpers.commands import feed, objects


def timings(queue, job_ids):
    """Return each job's seconds from the start of the clock until it is due, and its priority."""
    jobs = map(queue.get_job, job_ids)
    return [((job.run_at - START) // timedelta(seconds=1), job.priority) for job in jobs]


def test_jobs_given_by_id_get_a_new_time_or_priority(command, store, clock):
    queue = store.queue("q")
    job_ids = queue.enqueue_batch([1, 2], delay_s=60)
    for options, expected in (
        (("--priority", "-3"), (60, -3)),
        (("--delay", "1h"), (3600, -3)),
        (("--run-at", "2001-09-09T01:47:00Z", "--priority", "0"), (20, 0)),
        (("--now",), (0, 0)),
    ):
        assert command("reschedule", "q", *options, "1", "2") == (0, "jobs rescheduled: 2\n", "")
        assert timings(queue, job_ids) == [expected] * 2
    assert len(queue.claim_batch("w", 2)) == 2


@pytest.mark.slow
def test_one_job_that_is_not_pending_leaves_all_jobs_unchanged(command, store, clock):
    queue = store.queue("q")
    queue.enqueue_batch([1, 2])
    queue.claim_one("w")
    says = "alkstore: no waiting job 1 in queue q; no jobs were rescheduled\n"
    assert command("reschedule", "q", "1", "2", "--priority", "5") == (3, "", says)
    assert timings(queue, [2]) == [(0, 0)]


@pytest.mark.slow
def test_now_ends_the_backoff_of_matching_jobs_after_a_question(command, store, clock, monkeypatch):
    queue = store.queue("q")
    job_ids = queue.enqueue_batch(range(3))
    for job, error in zip(queue.claim_batch("w", 3), ("down", "down", "other"), strict=True):
        job.retry(error, delay_s=3600)
    arguments = ("reschedule", "--all-queues", "--error", "down", "--now", "--json")
    feed(monkeypatch, b"n\ny\n")
    assert command(*arguments)[0] == 1
    _, output, error = command(*arguments)
    assert objects(output) == [{"queue": None, "rescheduled": 2}]
    assert error == "Reschedule 2 jobs in all queues? [y/N] "
    assert timings(queue, job_ids) == [(0, 0), (0, 0), (3600, 0)]


@pytest.mark.slow
def test_a_delay_changes_each_job_once_and_skips_serial_keys(command, store, clock, monkeypatch):
    set_batch_size(monkeypatch, 2)
    queue = store.queue("q")
    queue.enqueue(1)
    queue.claim_one("w")
    job_ids = [queue.enqueue(1, serial_key="k"), *queue.enqueue_batch(range(5), delay_s=5)]
    assert command("reschedule", "q", "--all", "--delay-s", "60", "--yes") == (
        0,
        "jobs rescheduled: 5\n",
        "alkstore: jobs skipped: 1; they no longer match, or cannot be delayed because of a "
        "serial key or children\n",
    )
    assert timings(queue, job_ids) == [(0, 0), *[(60, 0)] * 5]
    assert command("reschedule", "q", "--all", "--priority", "1", "--yes")[1].endswith(": 6\n")


def test_invalid_options_are_reported_even_if_no_job_matches(command, store):
    for status, says, options in (
        (2, "nothing to change", ("1",)),
        (2, "exactly one way", ("--now",)),
        (2, "exactly one way", ("1", "--all", "--now")),
        (2, "not allowed with", ("1", "--now", "--delay-s", "5")),
        (1, "delay_s", ("--all", "--delay-s", "99999999999")),
    ):
        result = command("reschedule", "q", *options)
        assert result[:2] == (status, "")
        assert says in result[2]


def test_a_delay_postpones_jobs_with_a_debounce_key(command, store, clock):
    queue = store.queue("q")
    job_ids = queue.enqueue_batch([1, 2], serial_key="debounce=k")
    assert command("reschedule", "q", "--all", "--delay-s", "60", "--yes")[0] == 0
    assert timings(queue, job_ids) == [(60, 0)] * 2
