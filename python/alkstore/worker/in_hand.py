"""The jobs that a worker has in hand, and how many more are worth claiming."""

from __future__ import annotations

import logging
import threading
import time
from collections import deque
from collections.abc import Iterable
from math import inf

from ..calls import FETCH_BYTES, Beside
from .claimer import Claimed
from .outcomes import Outcome, Outcomes

log = logging.getLogger("alkstore")

_AHEAD_S = 0.25  # claim ahead what the handlers take no longer for
_HOARD_S = 1.0  # and give it back when they do
_CLEAR_S = 10.0  # how long a job that is to be alone waits for the end of all others


class InHand:
    """First jobs wait for a handler, then one has them, then `outcomes` does."""

    def __init__(self, concurrency: int, prefetch: int, outcomes: Outcomes) -> None:
        self._concurrency = concurrency
        self._prefetch = prefetch
        self._outcomes = outcomes
        self._lock = threading.Lock()  # of what follows
        self._waiting: deque[Claimed] = deque()
        self.unfetched: deque[Claimed] = deque()  # of those, the ones without their payload
        self._bytes = 0  # of the payloads of waiting and running jobs
        self._running: dict[Claimed, float] = {}  # since when, the longest first
        self._given_up: set[Claimed] = set()  # of those, whose handlers run for nothing
        self._claimed_at = -inf
        self._average_s: float | None = None
        self._few = 0  # when no more than so many wait, others are claimed
        self._not_ahead_until = -inf
        self._clear_by: float | None = None  # until when a job waits to be alone
        self._long: set[Claimed] = set()  # what it has waited for in vain

    def add(self, claims: list[Claimed]) -> None:
        with self._lock:
            self._waiting.extend(claims)
            sizes = [claimed.size for claimed in claims]
            self._bytes += sum(sizes)
            if 0 in sizes:
                self.unfetched.extend(claimed for claimed in claims if not claimed.size)
            if claims:
                self._claimed_at = time.monotonic()
                self._clear_by = None
            jobs = [claimed.job for claimed in claims]
            if any(job.max_attempts == 1 or job.serial_key is not None for job in jobs):
                # More are to be expected.
                self._not_ahead_until = time.monotonic() + _HOARD_S

    def is_full(self) -> bool:
        """True if so many payload bytes are in memory that nothing is to be prefetched."""
        return self._bytes >= FETCH_BYTES

    def next_to_fetch(self) -> Claimed | None:
        """The first job without its payload, if there is memory for it or a handler is waiting."""
        with self._lock:
            if not self.unfetched:
                return None
            first = self.unfetched[0]
            is_needed = first is self._waiting[0] and len(self._running) < self._concurrency
            return first if is_needed or not self.is_full() else None

    def fetched(self, claimed: Claimed) -> None:
        """The fetch has ended. A job that still has no payload is dropped."""
        with self._lock:
            self.unfetched.remove(claimed)
            claimed.size = len(claimed.job.payload_text)
            self._bytes += claimed.size
            if not claimed.size:
                self._waiting.remove(claimed)

    def beside(self, acked: Iterable[Claimed] = ()) -> Beside:
        """What there is, for the next claim; without what is acked by it."""
        claims = self.claims().difference(acked)
        with self._lock:
            if self._clear_by is not None and time.monotonic() >= self._clear_by:
                self._clear_by, self._long = None, claims
            self._long &= claims
            return Beside(self._free(), claims != self._long)

    def refused(self, n: int) -> None:
        """A claim of up to n jobs met one that must not be beside these."""
        with self._lock:
            now = time.monotonic()
            if n > self._free():  # perhaps only because it would have waited for a handler
                self._not_ahead_until = now + _HOARD_S
            elif self._clear_by is None:
                self._clear_by = now + _CLEAR_S

    def _free(self) -> int:
        return max(0, self._concurrency - len(self._running) - len(self._waiting))

    def begin(self) -> list[Claimed]:
        """What handlers are to start on now."""
        begun: list[Claimed] = []
        with self._lock:
            while self._waiting and len(self._running) < self._concurrency:
                if not self._waiting[0].size:  # the jobs behind it wait too, to keep the order
                    break
                claimed = self._waiting.popleft()
                if claimed.lapsed:
                    self._bytes -= claimed.size
                    log.warning(
                        "%s was skipped: its claim expired before a handler was free", claimed
                    )
                else:
                    begun.append(claimed)
                    claimed.begin()
                    self._running[claimed] = claimed.begun_at
        return begun

    def end(self, claimed: Claimed, outcome: Outcome) -> bool:
        """A handler is done. True when its outcome is the first of a group."""
        with self._lock:
            took_s = time.monotonic() - self._running.pop(claimed)
            claimed.tally.busy -= 1
            self._bytes -= claimed.size
            claimed.drop_payload()
            average_s = took_s if self._average_s is None else self._average_s
            self._average_s = average_s + (took_s - average_s) / 10
            if claimed in self._given_up:
                self._given_up.remove(claimed)
                return False
            # Under the lock: who asks for claims() must see the one or the other.
            return self._outcomes.add(outcome)

    def take_back(self) -> list[Claimed]:
        """What no handler has started on."""
        with self._lock:
            waiting = list(self._waiting)
            self._waiting.clear()
            self.unfetched.clear()
            for claimed in waiting:
                self._bytes -= claimed.size
                claimed.drop_payload()
            return waiting

    def give_up(self, after_s: float = 0.0) -> list[Claimed]:
        """What handlers have had for so long. What becomes of it counts no more."""
        given_up: list[Claimed] = []
        with self._lock:
            latest = time.monotonic() - after_s
            for claimed, began_at in self._running.items():
                if began_at > latest:
                    break
                if claimed not in self._given_up:
                    given_up.append(claimed)
            self._given_up.update(given_up)
        return given_up

    def running(self) -> int:
        """How many jobs handlers have."""
        with self._lock:
            return len(self._running) - len(self._given_up)

    def claims(self) -> set[Claimed]:
        """To be kept from lapsing."""
        with self._lock:
            running = self._running.keys() - self._given_up
            claims = {*self._waiting, *running, *self._outcomes.claims()}
        return {claimed for claimed in claims if not claimed.lost}

    def few(self) -> bool:
        """Whether it is time to claim more, by what room() last found."""
        # Without the lock: handlers ask after each job, and room() while it has it.
        return len(self._waiting) <= self._few

    def room(self) -> int:
        """How many jobs to claim now: none while handlers are busy and enough are ahead of them,
        nor while one is alone, or waits to be."""
        claims = self.claims()
        with self._lock:
            begun = self._running.keys() - self._given_up
            if any(claimed.job.alone for claimed in (*self._waiting, *begun)):
                return 0
            if claims - self._long and time.monotonic() < (self._clear_by or 0.0):
                return 0
            ahead = 0 if self.is_full() else self._ahead()
            self._few = ahead // 2
            taken = len(self._waiting) + len(self._running)
            if not self.few() and taken >= self._concurrency:
                return 0
            return max(0, self._concurrency + ahead - taken)

    def _ahead(self) -> int:
        """How many jobs to hold for handlers that are busy."""
        now = time.monotonic()
        if self._average_s is None or now >= self._stuck_at() or now < self._not_ahead_until:
            return 0
        soon = self._concurrency * _AHEAD_S / max(self._average_s, 1e-6)
        return min(self._prefetch, int(soon))

    def _stuck_at(self) -> float:
        """When all handlers will have been at their jobs, or what waits behind them will have
        waited, for longer than others should wait."""
        if len(self._running) < self._concurrency:
            return inf
        return min(next(reversed(self._running.values())), self._claimed_at) + _HOARD_S

    def hoard_s(self) -> float:
        """How many seconds from now jobs may have waited behind long ones for too long."""
        with self._lock:
            return max(0.0, self._stuck_at() - time.monotonic()) if self._waiting else inf

    def hoard(self) -> list[Claimed]:
        """What has: others may have handlers for it."""
        return [] if self.hoard_s() > 0 else self.take_back()
