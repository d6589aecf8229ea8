"""`retry_on` retries only the exceptions that it names."""

import asyncio
import pickle

import pytest

import alkstore
from alkstore.tasks import current_job


@pytest.mark.parametrize(
    ("error", "attempts"),
    [
        (ConnectionResetError(), 3),
        (KeyError("id"), 1),
        (TimeoutError("of a socket"), 1),
        (alkstore.Retry("later"), 3),
        (SystemExit(1), 3),
        (alkstore.Busy("locked"), 3),
        (alkstore.Unavailable("restarting"), 3),
        (alkstore.InvalidOption("priority"), 1),
        (ExceptionGroup("", [KeyError(), alkstore.Retry()]), 3),
        (ExceptionGroup("", [KeyError(), ExceptionGroup("", [alkstore.Snooze(1)])]), 3),
        (ExceptionGroup("", [KeyError(), ConnectionError()]), 3),
        (ExceptionGroup("", [KeyError()]), 1),
    ],
    ids=repr,
)
def test_other_exceptions_fail_the_job_at_once(app, error, attempts):
    @app.task(name="call", retry_on=(ConnectionError,), backoff_base_s=0)
    def call():
        raise error

    job_id = call.enqueue()
    app.worker(burst=True).run()
    job = app.store.queue("default").get_job(job_id)
    assert (job.state, job.attempts) == ("dead", attempts)
    assert isinstance(error, alkstore.Retry) or "in call\n" in job.last_error


@pytest.mark.parametrize("in_group", [False, True])
def test_an_invalid_delay_is_retried(app, in_group):
    requests = [
        lambda: alkstore.Snooze("2"),
        lambda: alkstore.Retry("HTTP 429", delay_s=-1),
        lambda: current_job().retry(delay_s="2"),
        lambda: current_job().release(-1),
    ]

    @app.task(name="call", retry_on=OSError, backoff_base_s=0)
    def call(number):
        try:
            requests[number]()
        except alkstore.InvalidOption as error:
            raise ExceptionGroup("", [error]) if in_group else error from None

    job_ids = [call.enqueue(number) for number in range(len(requests))]
    app.worker(burst=True).run()
    for job in map(app.store.queue("default").get_job, job_ids):
        assert job.attempts == 3
        assert "alkstore.errors.InvalidOption: invalid_option: delay_s" in job.last_error


def test_an_invalid_delay_can_be_pickled():
    with pytest.raises(alkstore.InvalidOption) as raised:
        alkstore.Snooze("2")
    assert repr(pickle.loads(pickle.dumps(raised.value))) == repr(raised.value)


def test_a_time_limit_is_still_retried(app):
    @app.task(name="slow", retry_on=(), backoff_base_s=0, timeout_s=0.01)
    async def slow():
        await asyncio.Event().wait()

    job_id = slow.enqueue()
    app.worker(burst=True).run()
    assert app.store.queue("default").get_job(job_id).attempts == 3


@pytest.mark.parametrize("retry_on", ["OSError", (OSError(),), int])
def test_retry_on_takes_only_exception_classes(app, retry_on):
    with pytest.raises(alkstore.InvalidOption, match="retry_on takes exception classes"):
        app.task(retry_on=retry_on)(print)
