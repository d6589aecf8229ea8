"""A task in a thread that outlasts its time limit runs once, and its own outcome counts."""

import asyncio
import threading
from contextlib import asynccontextmanager
from functools import wraps

import pytest

from alkstore.worker import dispatcher, time_limits


@pytest.fixture
def overdue(monkeypatch):
    """An event that is set once the worker has found a task to be overdue."""
    event = threading.Event()
    monkeypatch.setattr(time_limits, "_GRACE_S", 0.05)
    monkeypatch.setattr(time_limits, "_log_overdue", lambda *_: event.set())
    monkeypatch.setattr(dispatcher, "_MAX_SLEEP_S", 0.02)
    return event


@asynccontextmanager
async def awaiting(context):
    yield


def decorated(function, before):
    @wraps(function)
    def wrapper():
        return before(function())

    return wrapper


@pytest.mark.parametrize("kind", ["plain", "async middleware", "blocking decorator"])
def test_a_slow_task_sends_one_mail(app, overdue, kind):
    mails = []

    def send():
        mails.append(overdue.wait(60))

    async def asend():
        send()

    if kind == "async middleware":
        app.use(awaiting)
    function = decorated(asend, asyncio.run) if kind == "blocking decorator" else send
    job_id = app.task(function, name="welcome", timeout_s=0.2, backoff_base_s=0).enqueue()
    app.worker(burst=True).run()
    assert mails == [True]
    assert app.store.queue("default").get_job(job_id) is None


def test_a_coroutine_does_not_start_after_its_decorator_has_used_up_the_time(app, overdue):
    mails = []

    async def send():
        mails.append(True)

    function = decorated(send, lambda coroutine: overdue.wait(60) and coroutine)
    job_id = app.task(function, name="welcome", timeout_s=0.2, max_attempts=1).enqueue()
    app.worker(burst=True).run()
    assert mails == []
    assert app.store.queue("default").get_job(job_id).last_error.startswith("TimeoutError")
