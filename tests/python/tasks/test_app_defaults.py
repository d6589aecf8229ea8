"""The retry options and the time limit of an App apply to every job of its tasks."""

import asyncio
from contextlib import closing
from datetime import timedelta

import pytest

from alkstore import InvalidOption
from alkstore.tasks import App, current_job
from alkstore.testing import drain
from tests.python.helpers.clock import Clock

DEFAULTS = {
    "max_attempts": 20,
    "backoff_base_s": 7,
    "visibility_timeout_s": 60,
    "dead_letter_retention_s": 86400,
}
OWN = [
    {},
    {"max_attempts": 3, "backoff_base_s": 5, "visibility_timeout_s": 300},  # the defaults of SQL
    {"backoff_base_s": 0, "dead_letter_retention_s": 0},
]


@pytest.mark.parametrize("own", OWN)
@pytest.mark.sampled
def test_every_kind_of_job_gets_the_defaults_unless_its_task_has_a_value(installed_target, own):
    clock = Clock(installed_target)
    with closing(App(installed_target, **DEFAULTS)) as app:
        seen = []

        @app.task(name="note", schedule="@every 1h", **own)
        def note():
            job = note.get_job(current_job().id)
            seen.append({name: getattr(job, name) for name in DEFAULTS})

        note.enqueue()
        note.using(tenant=7, unique_key="k", debounce_s=0).enqueue()
        note.enqueue_batch([note.prepare(), note.using(priority=1).prepare()])
        note.after([note.prepare()]).enqueue()
        app.task(lambda: app.continue_with([note.prepare()]), name="step").enqueue()
        drain(app)
        assert seen == [DEFAULTS | own] * 7
        note.schedule("key", "@every 1h")
        app.worker(burst=True).run()
        clock.advance(3600)
        app.worker(burst=True).run()
        assert seen == [DEFAULTS | own] * 9


def test_a_call_overrides_the_defaults_and_none_keeps_them():
    with closing(App(":memory:", max_attempts=20, backoff_base_s=timedelta(minutes=1))) as app:
        task = app.task(lambda: None, backoff_base_s=None)
        job = task.get_job(task.using(max_attempts=3).enqueue())
        assert (job.max_attempts, job.backoff_base_s) == (3, 60)


def test_the_time_limit_applies_to_tasks_without_their_own():
    async def sleep(seconds: float):
        await asyncio.sleep(seconds)

    with closing(App(":memory:", timeout_s=0.01, max_attempts=1)) as app:
        plain, own = app.task(sleep), app.task(sleep, name="own", timeout_s=600)
        job_ids = [plain.enqueue(30), own.enqueue(0.05), plain.using(timeout_s=600).enqueue(0.05)]
        app.worker(burst=True).run()
        assert [plain.get_status(each).state for each in job_ids] == ["dead", "unknown", "unknown"]


@pytest.mark.parametrize("name", [*DEFAULTS, "inherit_tenant", "timeout_s"])
@pytest.mark.parametrize("value", [-1, "5"])
def test_an_invalid_default_is_refused_at_once(name, value):
    with pytest.raises(InvalidOption, match=name):
        App(**{name: value})
