"""A queue's concurrency and rate limits in the reference model."""

import math
from dataclasses import dataclass, field
from fractions import Fraction

Settings = tuple[int | None, int | None, int | None]  # concurrency, rate and per_s


def stricter(*settings: Settings) -> Limit:
    """Return the lowest concurrency with the slowest rate, or the first of equal rates."""
    concurrency = min((each[0] for each in settings if each[0]), default=None)
    rates = [(rate, per_s) for _, rate, per_s in settings if rate and per_s]
    return Limit(concurrency, *min(rates, key=lambda each: Fraction(*each), default=(None, None)))


@dataclass
class Limit:
    """A rate spaces jobs `per_s / rate` seconds apart. A job may be claimed at any time during the
    second that contains its start, and starts that pass unused are lost.
    """

    concurrency: int | None
    rate: int | None
    per_s: int | None
    inherited: bool = False  # A tenant's copy of the limits of its prefix.
    next_start: Fraction | None = None  # None until the rate has held anything back.
    used_up_until: int | None = None  # The latest second whose allowance was used up.
    # The second in which each job was claimed under the current rate.
    claimed_at: list[int] = field(default_factory=list)

    @property
    def settings(self) -> Settings:
        return self.concurrency, self.rate, self.per_s

    def replace(self, old: Limit, now: int) -> None:
        """Continue an unchanged rate, or start a changed one in the next second."""
        if (self.rate, self.per_s) == (old.rate, old.per_s):
            self.next_start, self.claimed_at = old.next_start, old.claimed_at
            self.used_up_until = old.used_up_until
        elif self.rate and old.rate:
            self.next_start, self.used_up_until = Fraction(now + 1), now

    def allowance(self, n: int, capacity: int, now: int, valid_claims: int) -> int:
        """Return how many of `n` jobs a claim may take."""
        spare = 0  # the slots that a prefetch may take
        if self.concurrency and not self.rate:
            spare = self.concurrency - self.concurrency // 2 - valid_claims
        n = min(n, max(capacity, spare))
        if self.concurrency:
            n = min(n, self.concurrency - valid_claims)
        if self.rate and self.per_s:
            rest_of_second = now + 1 - self._start(now)
            n = min(n, math.ceil(rest_of_second * self.rate / self.per_s))
        return n

    def spend(self, now: int) -> None:
        """Record one claimed job, and check the contract's bounds on the rate."""
        if self.rate and self.per_s:
            self.next_start = self._start(now) + Fraction(self.per_s, self.rate)
            self.claimed_at.append(now)
            if self.rate_opens_at > now:
                self.used_up_until = self.rate_opens_at - 1
            assert sum(second > now - self.per_s for second in self.claimed_at) <= self.rate
            assert self.claimed_at.count(now) <= math.ceil(self.rate / self.per_s)

    def refund(self, claimed_at: int) -> None:
        """Undo the latest start, if it was in the second in which a declined job was claimed."""
        if self.rate and self.per_s and self.next_start:
            start = self.next_start - Fraction(self.per_s, self.rate)
            if math.floor(start) == claimed_at:
                self.next_start = start
                del self.claimed_at[-1:]
                if self.used_up_until is not None:
                    self.used_up_until = min(self.used_up_until, claimed_at - 1)

    def _start(self, now: int) -> Fraction:
        return max(Fraction(now), self.next_start or Fraction(0))

    @property
    def rate_opens_at(self) -> int:
        """The first second in which the rate allows a claim."""
        return math.floor(self.next_start or 0)

    def is_idle(self, now: int, valid_claims: int) -> bool:
        """Return True if no claim holds a slot and the rate delays no job."""
        return not (self.concurrency and valid_claims) and self._start(now) == now

    def opens_at(self, lease_ends: list[int]) -> int:
        """Return the first second in which time alone allows a claim, given the valid leases."""
        if self.concurrency and len(lease_ends) >= self.concurrency:
            return max(self.rate_opens_at, sorted(lease_ends)[-self.concurrency] + 1)
        return self.rate_opens_at

    def held_by(self, now: int, valid_claims: int) -> str | None:
        """Name the limit that holds back a backlog."""
        if self.concurrency and valid_claims >= self.concurrency:
            return "concurrency"
        was_used_up = self.used_up_until is not None and self.used_up_until >= now - 1
        return "rate" if was_used_up or self.rate_opens_at > now else None
