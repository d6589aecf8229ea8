"""Registers an application's periodic tasks and runs the scheduler beside its worker."""

from __future__ import annotations

import logging
import threading
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext
from functools import partial

from ..engines.retries import retry
from ..errors import AlkstoreError, LeadershipLost, is_missing_privilege
from ..stop import StopToken
from ..store import Store
from .application import Application
from .periodic import maintain, register

log = logging.getLogger("alkstore")

_RESIGN_TIMEOUT_S = 5.0  # an unresponsive database must not hold up the shutdown
_MAINTENANCE_TIMEOUT_S = 1.0
_MAINTENANCE_S = 30.0  # a calendar with a run every second has more than 64 left after this time


@contextmanager
def scheduling(application: Application, stop: StopToken, *, once: bool) -> Iterator[None]:
    """Run the scheduler during the block, or with `once`, fire the due schedules before it.

    If the scheduler fails permanently, it sets `stop`, and the block ends with its error.
    """
    store = application.store
    work = partial(
        register,
        store,
        application.name,
        application.periodic,
        application.handlers,
        may_have_moved=application.has_default_name,
    )
    with _explain_missing_privilege(application):
        log_throttled = store._engine.log_throttled
        retry(work, "cannot register the periodic tasks", log_throttled, stop)
        if once:
            retry(store.fire_schedules, "cannot fire the due schedules", log_throttled, stop)
    if once:
        yield
        return
    scheduler = _SchedulerThread(application, stop)
    scheduler.start()
    try:
        with maintaining(store, application.name) if application.periodic else nullcontext():
            yield
    finally:
        stop.set()
        scheduler.join(_RESIGN_TIMEOUT_S)
    if scheduler.error is not None:
        raise scheduler.error


@contextmanager
def maintaining(store: Store, owner: str | None) -> Iterator[None]:
    """Keep the calendars of periodic tasks filled during the block."""
    stop = StopToken()

    def run() -> None:
        while not stop.is_set():
            try:
                maintain(store, owner)
            except Exception as error:  # the stored runs last until a later try
                if not stop.is_set():
                    log.warning("cannot plan further runs of periodic tasks: %s", error)
            stop.wait(_MAINTENANCE_S)

    thread = threading.Thread(target=run, name="calendars", daemon=True)
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join(_MAINTENANCE_TIMEOUT_S)


class _SchedulerThread(threading.Thread):
    def __init__(self, application: Application, stop: StopToken) -> None:
        super().__init__(name="scheduler", daemon=True)
        self.error: Exception | None = None
        self._application = application
        self._token = stop

    def run(self) -> None:
        try:
            with _explain_missing_privilege(self._application):
                while not self._token.is_set():
                    try:
                        self._application.store.run_schedules(self._token)
                    except LeadershipLost as error:
                        log.warning("%s", error)
        except Exception as error:
            log.error("the scheduler failed, so the worker is shutting down: %s", error)
            self.error = error
            self._token.set()


@contextmanager
def _explain_missing_privilege(application: Application) -> Iterator[None]:
    """Add the remedy to a permission error. It is only a warning if no task is periodic."""
    try:
        yield
    except Exception as error:
        if not is_missing_privilege(error.__cause__ or error):
            raise
        message = (
            f"cannot run schedules: {str(error).splitlines()[0]}; grant the role access with "
            "alkstore.grant_scheduler, or turn the scheduler off (--no-scheduler)"
        )
        if application.periodic:
            raise AlkstoreError(message) from None
        log.warning("%s", message)
