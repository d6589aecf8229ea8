"""Logs why jobs wait when all of a worker's handlers stay busy."""

import logging
from collections.abc import Sequence
from contextlib import suppress
from math import inf
from operator import attrgetter

from .._calls.arguments import split_tenant
from .._calls.views import held_by_limits
from .._calls.workers import held_by_keys
from .._consume.claimed_job import ClaimedJob
from .._engines.interface import Session
from ..errors import AlkstoreError
from .in_flight import InFlight
from .state import Shutdown

log = logging.getLogger("alkstore")

_PATIENCE_S = 20.0  # it can pass twice before a warning, which is still within a minute
_LOG_INTERVAL_S = 300.0
_MAX_TENANTS = 100


class BusyWarning:
    """Warns if the worker stays behind while jobs are claimable, and no limit or key holds them.

    A full worker makes no claims, so it has to ask the database whether jobs are waiting.
    `bases` are the queues whose tenants the worker serves too.
    """

    def __init__(
        self, in_flight: InFlight, shutdown: Shutdown, queues: Sequence[str], bases: Sequence[str]
    ) -> None:
        self._in_flight = in_flight
        self._shutdown = shutdown
        self._queues = queues
        self._bases = bases
        self._waiting_since = inf
        self._quiet_until = -inf

    def check(self, session: Session, now: float) -> None:
        """Log the warning if it is due. `now` is the monotonic time."""
        running = sorted(self._in_flight.running(), key=attrgetter("started_at"))
        if now < self._quiet_until or self._shutdown.is_requested():
            running = []
        if not (self._is_behind(running, now) and (queues := self._due_queues(session))):
            self._waiting_since = inf
            return
        self._waiting_since = min(self._waiting_since, now)
        if now < self._waiting_since + _PATIENCE_S:
            return
        self._quiet_until = now + _LOG_INTERVAL_S  # even without a warning: the next read is costly
        if queues := _without_held_keys(session, queues):
            log.warning(
                "queue %r: jobs are waiting because all handlers are busy; %s has run the longest, "
                "for %d s; to run more jobs at once, raise --concurrency",
                min(queues),
                running[0],
                now - running[0].started_at,
            )

    def _is_behind(self, running: list[ClaimedJob], now: float) -> bool:
        """True if no handler is free, and even the latest job to start was due a while ago."""
        if self._in_flight.free_handlers() or not running:
            return False
        job = running[-1].job
        queued_s = (job.claimed_at - max(job.run_at, job.created_at)).total_seconds()
        return queued_s + now - running[-1].started_at >= _PATIENCE_S

    def _due_queues(self, session: Session) -> set[str]:
        """Return the queues that have a due job, and are not held by a limit."""
        calls = session.calls
        with suppress(AlkstoreError):  # check-ins and claims report the database's errors
            held = session.execute(held_by_limits(calls))
            names = [*self._queues, *session.execute(calls.active_tenants(self._bases))]
            free = [name for name in names if held.isdisjoint((name, split_tenant(name)[0]))]
            due_in_s = session.execute(calls.due_in_s(free[: len(self._queues) + _MAX_TENANTS]))
            return {name for name, seconds in due_in_s.items() if seconds <= 0}
        return set()


def _without_held_keys(session: Session, queues: set[str]) -> set[str]:
    """On PostgreSQL, a job behind its serial key is due until a claim has examined it."""
    if session.calls.IS_SQLITE:
        return queues
    with suppress(AlkstoreError):
        return queues - session.execute(held_by_keys(sorted(queues)))
    return set()
