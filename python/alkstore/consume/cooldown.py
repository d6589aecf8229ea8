"""Pauses a queue's claims on PostgreSQL while they cost the server much and gain little."""

from __future__ import annotations

import logging
from math import inf

from ..calls import Rows, SlowClaim
from ..calls.rows import CLAIMED_AT, LIMITED, RUN_AT, SERIAL_KEY

log = logging.getLogger("alkstore")

_PAUSE_FACTOR = 20  # slow claims may keep the server busy for a twentieth of the time
_MAX_PAUSE_S = 3.0
# Up to this much unused time is saved up, so that a few slow claims cause no pause. A healthy
# server has them too, such as the first claim after many jobs were cancelled.
_MAX_CREDIT_S = 20.0
_LOST_RACE_PAUSE_S = 0.1
_NEW_INCIDENT_S = 600.0  # a pause after this long without one is logged again


class Cooldown:
    """Decides until when a consumer makes no claim from one queue.

    A pause follows only a claim that shows no backlog. It has one of two causes:

    - The claims are *slow*. An old snapshot keeps the rows of finished jobs, and a claim has to
      read them all to show that no further job is ready.
    - The consumer keeps losing the race for new jobs, because each one wakes every worker.
    """

    def __init__(self, queue: str) -> None:
        self.until = 0.0
        self._queue = queue
        self._paid_until = -inf  # when enough time will have passed for the slow claims so far
        self._slowed_until = -inf  # the end of the last pause for slow claims
        self._found_jobs_at = -inf
        self._jobs_were_held = False  # of the last claim that found any

    def record_jobs(self, jobs: Rows, stopped_by: str | None, away_s: float, now: float) -> None:
        """Record the jobs of a claim that came `away_s` after the previous one.

        Serial keys, limits and the bounds of claim_next keep claims short despite a backlog. It
        shows in *held* jobs, which were already waiting at the previous claim.
        """
        self._found_jobs_at = now
        self._jobs_were_held = any(
            job[CLAIMED_AT] - job[RUN_AT] > away_s
            for job in jobs
            if stopped_by or job[LIMITED] or job[SERIAL_KEY] is not None
        )

    def record_slow_claim(
        self, slow: SlowClaim, n: int, found: int, stopped_by: str | None, now: float
    ) -> None:
        """Record a slow claim that has `found` some of the `n` jobs that it asked for."""
        cost_s = min(_PAUSE_FACTOR * slow.server_s, _MAX_CREDIT_S / 2)
        paid_until = max(self._paid_until, now - _MAX_CREDIT_S) + cost_s
        self._paid_until = min(paid_until, now + _MAX_PAUSE_S)
        if self._paid_until > now and not self._must_continue(n, found, stopped_by):
            if now > self._slowed_until + _NEW_INCIDENT_S:
                self._explain(slow)
            self.until = self._slowed_until = self._paid_until

    def _must_continue(self, n: int, found: int, stopped_by: str | None) -> bool:
        if found == n or stopped_by in ("capacity", "alone", "locked"):
            return True
        if stopped_by == "more" and not found:  # claim_next is still searching
            return True
        # Dead rows alone make claim_next report "more" or "limit", so these prove no backlog.
        return self._jobs_were_held and (found > 0 or stopped_by is not None)

    def record_lost_race(self, requested_at: float) -> None:
        """Record an empty claim from a queue whose jobs other workers are taking."""
        # Recent winners stay awake, so that most jobs still start at once.
        if requested_at > self._found_jobs_at + _LOST_RACE_PAUSE_S:
            self.until = max(self.until, requested_at + _LOST_RACE_PAUSE_S)

    def record_freed(self) -> None:
        """Record that one of the consumer's jobs has freed a serial key or a slot of a limit."""
        self.until = 0.0 if self._jobs_were_held else min(self.until, self._slowed_until)

    def _explain(self, slow: SlowClaim) -> None:
        log.warning(
            "queue %r: claiming less often, because a claim reads %d dead rows; jobs may start up "
            "to %g s later. A dump or a long transaction keeps those rows; run alkstore doctor",
            self._queue,
            slow.dead_rows,
            _MAX_PAUSE_S,
        )
