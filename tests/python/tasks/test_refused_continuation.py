"""A task whose continuation can never be enqueued does not repeat its work."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from typing import Any

import alkstore
from alkstore.tasks import App


def test_only_a_permanent_refusal_fails_the_job_at_once(target: str) -> None:
    app = App(target)
    step = app.task(lambda value=None: None, name="step")

    def raising(error: Exception) -> Iterator[Any]:
        yield step.prepare()
        raise error

    cases: dict[str, Any] = {
        "option": lambda: [step.using(unique_key="k").prepare()],
        "payload": lambda: map(step.prepare, [object()]),
        "not a call": lambda: [step],
        "not a list": step.prepare,
        "outage": lambda: raising(alkstore.Unavailable("down")),
        "own error": lambda: raising(TypeError("in the task's generator")),
    }

    @app.task(name="sync", backoff_base_s=3600, retry_on=Exception)
    def sync(case: str) -> None:
        app.continue_with(cases[case]())

    @app.task(name="async", backoff_base_s=3600)
    async def awaited(case: str) -> None:
        await app.acontinue_with(cases[case]())

    @app.task(name="catches", backoff_base_s=3600)
    def catches() -> None:
        with suppress(alkstore.InvalidOption):
            app.continue_with(cases["option"]())
        raise ValueError("another error")

    with app.store as store:
        ids = {task.enqueue(case): case for task in (sync, awaited) for case in cases}
        ids[catches.enqueue()] = "own error"
        app.worker(burst=True).run()
        for job_id, case in ids.items():
            status = store.queue("default").get_status(job_id)
            expected = "waiting" if case in ("outage", "own error") else "dead"
            assert (status.state, status.attempts) == (expected, 1), case
