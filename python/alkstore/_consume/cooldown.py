"""Pauses a queue's claims on PostgreSQL while they cost the server much and gain little."""

import logging
from math import inf

from .._calls import Rows, SlowClaim
from .._calls.rows import CLAIMED_AT, LIMITED, RUN_AT, SERIAL_KEY

log = logging.getLogger("alkstore")

_PAUSE_FACTOR = 20  # slow claims may keep the server busy for a twentieth of the time
_MAX_PAUSE_S = 3.0
# Up to this much unused time is saved up, so that a few slow claims cause no pause. A healthy
# server has them too, such as the first claim after many jobs were cancelled.
_MAX_CREDIT_S = 20.0
_SLOW_FOR_S = 10.0  # after a slow claim; those in between can be fast, because they start at a mark
# One empty claim proves little, because a retry or a delayed job also wakes the winner.
_MAX_LOST_RACES = 2
_TICK_S = 0.1  # the longest added wait for a job if the winner is busy or dead
_STANDBY_S = 0.25  # after the last lost race, so that a job in a quiet queue starts at once
_NEW_INCIDENT_S = 600.0  # a pause after this long without one is logged again


class Cooldown:
    """Decides until when a consumer makes no claim from one queue.

    A pause follows only a claim that shows no backlog. It has one of two causes:

    - The claims are *slow*. An old snapshot keeps the rows of finished jobs, and a claim has to
      read them all to show that no further job is ready.
    - The consumer keeps losing the race for new jobs, because each one wakes every worker. It
      then *stands by* until it gets a job: it answers wake-ups only at its next tick, with a poll.
    """

    def __init__(self, queue: str, phase: float = 0.0) -> None:
        self.until = 0.0
        self._phase = phase  # of the ticks, from 0 to 1
        self._queue = queue
        self._paid_until = -inf  # when enough time will have passed for the slow claims so far
        self._slowed_until = -inf  # the end of the last pause for slow claims
        self._slow_claim_at = -inf
        self._is_racing = False  # a wake-up has not been answered yet
        self._lost_races = 0  # in a row
        self._lost_at = -inf
        self._jobs_were_held = False  # of the last claim that found any

    def allows_polls(self, now: float) -> bool:
        """False while claims are slow. A poll would be as slow, and is not measured."""
        return now > self._slow_claim_at + _SLOW_FOR_S

    def record_jobs(self, jobs: Rows, stopped_by: str | None, away_s: float, now: float) -> None:
        """Record the jobs of a claim that came `away_s` after the previous one.

        Serial keys, limits and the bounds of claim_next keep claims short despite a backlog. It
        shows in *held* jobs, which were already waiting at the previous claim.
        """
        self._is_racing, self._lost_races = False, 0
        self._jobs_were_held = any(
            job[CLAIMED_AT] - job[RUN_AT] > away_s
            for job in jobs
            if stopped_by or job[LIMITED] or job[SERIAL_KEY] is not None
        )

    def record_slow_claim(
        self, slow: SlowClaim, n: int, found: int, stopped_by: str | None, now: float
    ) -> None:
        """Record a slow claim that has `found` some of the `n` jobs that it asked for."""
        self._slow_claim_at = now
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

    def stands_by(self, now: float) -> bool:
        """True if the consumer has lost its last races, and the latest one just now."""
        return self._lost_races >= _MAX_LOST_RACES and now < self._lost_at + _STANDBY_S

    def record_race(self, now: float) -> None:
        """Record a wake-up that other workers have received too."""
        if not self._is_racing:
            self._is_racing = True
            self._pause_on_standby(now)

    def record_no_jobs(self, now: float) -> None:
        """Record a claim or a poll that has found no ready job."""
        if self._is_racing:
            self._is_racing, self._lost_at = False, now
            self._lost_races += 1
            self._pause_on_standby(now)

    def _pause_on_standby(self, now: float) -> None:
        if self.stands_by(now):
            next_tick_at = now + (self._phase * _TICK_S - now) % _TICK_S
            self.until = max(self.until, next_tick_at)

    def record_freed(self) -> None:
        """Record that one of the consumer's jobs has freed a serial key or a slot of a limit."""
        self._lost_races = 0
        self.until = 0.0 if self._jobs_were_held else min(self.until, self._slowed_until)

    def end_pause(self) -> None:
        self.until = 0.0

    def _explain(self, slow: SlowClaim) -> None:
        log.warning(
            "queue %r: claiming less often, because a claim reads %d dead rows; jobs may start up "
            "to %g s later. A dump or a long transaction keeps those rows; run alkstore doctor",
            self._queue,
            slow.dead_rows,
            _MAX_PAUSE_S,
        )
