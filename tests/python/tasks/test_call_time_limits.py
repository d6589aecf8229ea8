"""The worker applies the time limit of a single call."""

import asyncio
from contextlib import closing
from pathlib import Path

from alkstore.tasks import App


def test_a_call_has_its_own_validated_time_limit(tmp_path: Path) -> None:
    with closing(App(tmp_path / "app.db")) as app:

        @app.task(name="hang", timeout_s=0.02, max_attempts=1)
        async def hang() -> None:
            await asyncio.Event().wait()

        queue = app.store.queue("default")
        for timeout_s in (0.01, 0.03, None):
            hang.using(timeout_s=timeout_s).enqueue()
        for invalid in (0, -1, "1", True, [], 10**400):
            queue.enqueue({"task": "hang", "timeout_s": invalid})
        app.worker(burst=True).run()
        dead = sorted(queue.dead_jobs(), key=lambda job: job.id)
    errors = [str(job.last_error).splitlines()[0] for job in dead]
    assert errors[:3] == [
        f"TimeoutError: the handler took longer than {limit} s" for limit in (0.01, 0.03, 0.02)
    ]
    assert [error.split(" must ")[0] for error in errors[3:]] == ["invalid_payload: timeout_s"] * 6
