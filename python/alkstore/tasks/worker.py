"""The worker that `App.worker()` returns."""

from __future__ import annotations

from asyncio import AbstractEventLoop
from typing import Any

from ..runner.application import Application
from ..runner.limits import apply_limits
from ..runner.periodic import with_timer_jobs
from ..runner.scheduling import scheduling
from ..stop import StopToken, UntilStopped
from ..worker import Worker


class AppWorker(Worker[Any]):
    """A `Worker` that also sets limits and runs the scheduler, as `alkstore worker` does."""

    def __init__(self, application: Application, scheduler: bool, **options: Any) -> None:
        handlers = with_timer_jobs(application.handlers)
        options.setdefault("lifespan", application.lifespan)
        super().__init__(application.store, handlers, **options)
        self._application = application
        self._scheduler = scheduler

    def _until_stopped(self, loop: AbstractEventLoop | None = None) -> UntilStopped[None]:
        work = super()._until_stopped(loop)

        def run(stop: StopToken) -> None:
            if not apply_limits(self._application, self.handlers, stop):
                return
            if not self._scheduler:
                work.run(stop)
                return
            # The scheduler sets its token when it ends. The caller's token may have other users.
            with stop._follower() as own, scheduling(self._application, own, once=self.burst):
                work.run(own)

        return UntilStopped(run, work.stop)
