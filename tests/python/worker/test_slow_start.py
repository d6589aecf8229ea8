"""The figures of the slow start. tests/simulation tests its effect on workers."""

import pytest

from alkstore.worker.prefetch import PrefetchPolicy


@pytest.fixture
def patient_workers():
    """Use the real patience, unlike the fixture in conftest.py."""


def after_jobs(count, run_s=0.001):
    policy = PrefetchPolicy(max_jobs=100)
    for _ in range(count):
        policy.record_finished(run_s)
    return policy


def test_each_job_after_the_first_earns_four_prefetched_jobs():
    targets = [after_jobs(count).target(handlers=1) for count in (0, 1, 2, 3, 26, 500)]
    assert targets == [0, 0, 4, 8, 100, 100]


def test_the_prefetch_is_at_most_a_quarter_of_a_second_of_work():
    assert [after_jobs(500, run_s).target(handlers=2) for run_s in (0.125, 1)] == [4, 0]


def test_catching_up_restarts_the_slow_start():
    policy = after_jobs(500)
    policy.record_caught_up()
    assert policy.target(handlers=1) == 0
    assert policy.stale_at(10, 10, holds_slots=False) == pytest.approx(10.051)


@pytest.mark.parametrize(
    ("count", "claimed_at", "holds_slots", "stale_at"),
    [
        (2, 10, False, 10.055),
        (100, 10, False, 10.251),
        (1000, 10.5, False, 11),
        (1000, 9.5, False, 10.5),
        (1000, 10, True, 10.1),
    ],
)
def test_patience_grows_with_the_backlog(count, claimed_at, holds_slots, stale_at):
    assert after_jobs(count).stale_at(10, claimed_at, holds_slots) == pytest.approx(stale_at)
