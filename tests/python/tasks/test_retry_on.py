"""`retry_on` retries only the exceptions that it names."""

import asyncio

import pytest

import alkstore


@pytest.mark.parametrize(
    ("error", "attempts"),
    [
        (ConnectionResetError(), 3),
        (KeyError("id"), 1),
        (TimeoutError("of a socket"), 1),
        (alkstore.Retry("later"), 3),
        (SystemExit(1), 3),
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
