"""Decides when a worker with `burst=True` has finished."""

from __future__ import annotations

import time
from datetime import datetime
from math import inf

from ..consume.claimed_job import ClaimedJob
from ..consume.claimers import Claimers
from ..engines.interface import Engine, Session
from ..errors import Busy, StoreClosed, Unavailable
from .in_flight import InFlight

# On PostgreSQL, a claim postpones a parent by this much if its last children are just ending.
_POSTPONEMENT_S = 1.0


class Burst:
    """Ends a worker with `burst=True` once every queue was found empty after its last job."""

    def __init__(self, in_flight: InFlight, claimers: Claimers, engine: Engine) -> None:
        self._in_flight = in_flight
        self._claimers = claimers
        self._postpones_parents = not (engine.calls.SINGLE_WRITER or engine.is_router)
        self._has_run_jobs = False  # since the queues were last checked
        self._last_claimed_at: datetime | None = None
        self._may_wait = False  # for a postponed parent
        self._waits_until = -inf
        self._last_claimed_before_wait: datetime | None = None

    def on_claimed(self, claims: list[ClaimedJob]) -> None:
        self._has_run_jobs = True
        self._last_claimed_at = claims[-1].job.claimed_at
        # After a wait, only a job that was due before it, like a postponed parent, allows another.
        # Otherwise a job that keeps delaying itself by a second would keep the worker running.
        cutoff = self._last_claimed_before_wait
        self._may_wait |= cutoff is None or any(each.job.run_at <= cutoff for each in claims)

    def is_done(self, session: Session) -> bool:
        if self._in_flight.claims() or self._in_flight.running():
            return False
        if self._has_run_jobs:  # they may have enqueued or unblocked others
            self._has_run_jobs = False
            for queue in self._claimers.by_queue:
                self._claimers.recheck(queue)
            return False
        is_empty = all(claimer.found_empty for claimer in self._claimers.by_queue.values())
        return is_empty and not self._has_held_jobs(session) and not self._may_have_parent()

    def _may_have_parent(self) -> bool:
        """True if a job is due so soon that it may be a postponed parent. `next_due` cannot say."""
        if self._may_wait and self._postpones_parents:
            self._may_wait = False
            self._waits_until = time.monotonic() + _POSTPONEMENT_S
            self._last_claimed_before_wait = self._last_claimed_at
        claimers = self._claimers.by_queue.values()
        return any(claimer.next_due_at <= self._waits_until for claimer in claimers)

    def _has_held_jobs(self, session: Session) -> bool:
        """True if a queue only looks empty because of its limit."""
        claimers = self._claimers.by_queue.values()
        queues = {claimer.queue for claimer in claimers if claimer.next_due_at < inf}
        try:
            return bool(queues and queues & session.execute(session.calls.limited_backlogs()))
        except StoreClosed:
            raise
        except Exception as error:
            # Other errors would recur, as for a role that was not granted the view.
            return isinstance(error, Busy | Unavailable)
