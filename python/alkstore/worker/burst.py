"""Decides when a worker with `burst=True` has run out of work."""

from __future__ import annotations

from ..consume.claimers import Claimers
from ..engines.interface import Session
from ..errors import Busy, StoreClosed, Unavailable
from .in_flight import InFlight


class Burst:
    """A burst ends when every queue was found empty after the last job had been settled."""

    def __init__(self, in_flight: InFlight, claimers: Claimers) -> None:
        self._in_flight = in_flight
        self._claimers = claimers
        self.has_run_jobs = False  # since the queues were last checked

    def is_done(self, session: Session) -> bool:
        if self._in_flight.claims() or self._in_flight.running():
            return False
        if self.has_run_jobs:  # they may have enqueued or unblocked others
            self.has_run_jobs = False
            for queue in self._claimers.by_queue:
                self._claimers.recheck(queue)
            return False
        is_empty = all(claimer.found_empty for claimer in self._claimers.by_queue.values())
        return is_empty and not self._has_held_jobs(session)

    def _has_held_jobs(self, session: Session) -> bool:
        """True if a queue only looks empty because of its limit."""
        queues = {queue for queue, each in self._claimers.by_queue.items() if each.has_later_jobs}
        try:
            return bool(queues and queues & session.execute(session.calls.limited_backlogs()))
        except StoreClosed:
            raise
        except Exception as error:
            # Other errors would recur, as for a role that was not granted the view.
            return isinstance(error, Busy | Unavailable)
