"""A worker leaves the jobs of another version of its application to that version, for an hour."""

from contextlib import closing
from enum import Enum

import pytest

from alkstore.tasks import App
from alkstore.testing import drain
from tests.python.helpers.clock import Clock, after
from tests.python.helpers.tiers import on_sqlite


class Channel(Enum):
    MAIL = "mail"


def send(account: int, channel: Channel = Channel.MAIL): ...


async def send_async(account: int, channel: Channel = Channel.MAIL): ...


NEWER = [
    {"task": "added"},
    {"task": "send", "args": [1], "kwargs": {"language": "de"}},
    {"task": "send", "args": [1, "mail", "de"]},
    {"task": "send", "args": [1, "sms"]},
    {"task": "send", "args": [None]},
    {"task": "send"},
]


def enqueue(app, payloads, function=send):
    """Returns a function that reads the jobs."""
    app.task(function, name="send")
    queue = app.store.queue("default").tenant("acme")
    job_ids = queue.enqueue_batch(payloads, max_attempts=1)
    return lambda: [queue.get_job(job_id) for job_id in job_ids]


@pytest.mark.parametrize("function", [send, send_async])
@pytest.mark.sampled
def test_a_newer_worker_runs_what_an_older_one_released(
    engine_app, installed_target, caplog, function
):
    clock, jobs = Clock(installed_target), enqueue(engine_app, NEWER, function)
    engine_app.worker(burst=True).run()
    assert {(job.attempts, job.released, job.run_at) for job in jobs()} == {(1, 1, after(5))}
    assert caplog.text.count("it waits for another version") == len(NEWER)
    clock.advance(5)
    with closing(App(installed_target)) as new:
        for name in ("added", "send"):
            new.task(lambda account=0, channel="", language="": None, name=name)
        new.worker(burst=True).run()
    assert jobs() == [None] * len(NEWER)


@pytest.mark.slow
@pytest.mark.parametrize(("age_s", "releases"), [(2880, 12), (86_400, 10)])
@pytest.mark.sampled
def test_jobs_wait_for_an_hour_and_at_least_ten_times(
    engine_app, installed_target, age_s, releases
):
    clock, jobs = Clock(installed_target), enqueue(engine_app, NEWER)
    clock.advance(age_s)
    for _ in range(releases + 1):
        engine_app.worker(burst=True, scheduler=False).run()
        clock.advance(60)
    assert {job.released for job in jobs()} == {releases}
    assert [job.last_error[:12] for job in jobs()] == ["unknown task"] + ["invalid_payl"] * 5


@on_sqlite
def test_a_malformed_payload_or_a_wrong_type_dies_at_once(engine_app):
    payloads = [7, {"task": 7}, *({"task": "send", "args": args} for args in ({}, ["x"], [[1]]))]
    jobs = enqueue(engine_app, payloads)
    engine_app.worker(burst=True).run()
    assert {job.state for job in jobs()} == {"dead"}


def test_drain_does_not_wait_for_another_version(app):
    jobs = enqueue(app, NEWER)
    assert (drain(app), {job.state for job in jobs()}) == (len(NEWER), {"dead"})
