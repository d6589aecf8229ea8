"""The cases in which a worker claims from a tenant by name, instead of calling claim_next."""

from collections import OrderedDict, deque
from collections.abc import Container, Iterable
from math import ceil, inf

from .._engines.retries import Backoff

_FORGET_S = 60.0  # a tenant that has not been seen for up to twice this long is new again
_MAX_NAMES = 64  # of early turns, and of tenants to poll
_ISOLATE_S = 5.0  # after the last failure
_HELD_CLAIMS_PER_S = 200  # in isolation, for tenants that are at their limits
_FAILURE_FACTOR, _MAX_FAILURE_WAIT_S = 20, 60.0  # so that timeouts leave time for the others


class Tenants:
    """What a worker knows about the tenants of one base queue. The database keeps their turns.

    A tenant that arrives at a busy queue gets one *early* turn, and so does one that claim_next
    has missed among very many. An error in one tenant's claim would roll back every claim_next that
    reaches it, so after an error the queue is *isolated*: each claim names one tenant.
    """

    def __init__(self, base: str) -> None:
        self.base = base
        self.listed: list[str] = []
        self.failures: dict[str, Backoff] = {}  # by queue
        self.is_isolated = False
        self.single: str | None = None  # the queue for the next claim in isolation
        self._unpolled: deque[str] = deque(maxlen=_MAX_NAMES)  # they may have delayed jobs
        self._seen: set[str] = set()
        self._seen_before: set[str] = set()
        self._forget_at = 0.0
        self._early: dict[str, None] = {}  # an ordered set, with the newest last
        self._was_early = False  # the last claim had only early turns
        self._due_times: set[float] = set()
        self._isolated_until = 0.0
        self._waiting: OrderedDict[str, None] = OrderedDict()  # for a claim in isolation
        self._retry_at: dict[str, float] = {}

    def __bool__(self) -> bool:
        """False without recent tenants, so that such a queue keeps the cheaper plain claim."""
        return bool(self._seen or self._seen_before)

    def record_listing(self, queues: list[str], is_busy: bool, now: float) -> None:
        if now >= self._forget_at:
            self._seen, self._seen_before, self._forget_at = set(), self._seen, now + _FORGET_S
            self._early = {queue: None for queue in self._early if queue in self._seen_before}
        self.listed = queues
        if self._retry_at or self._waiting:
            kept = {self.base, *queues}
            self.failures = {q: each for q, each in self.failures.items() if q in kept}
            self._retry_at = {q: at for q, at in self._retry_at.items() if at > now or q in kept}
            self._waiting = OrderedDict.fromkeys(q for q in self._waiting if q in kept)
        self.add(queues, is_busy)

    def add(self, queues: list[str], is_busy: bool) -> None:
        """Record that these tenants may have jobs. `is_busy` says that a turn can take long."""
        if is_busy and self:
            self.hurry([q for q in queues if q not in self._seen and q not in self._seen_before])
        self._seen.update(queues)
        self._unpolled.extend(queues[:1])
        if self.is_isolated:
            self._waiting.update(dict.fromkeys(queues))

    def hurry(self, queues: list[str]) -> None:
        """Give these tenants an early turn."""
        if queues and not self.is_isolated:
            self._early = dict.fromkeys([*self._early, *queues][-_MAX_NAMES:])

    def has_early_turns(self) -> bool:
        return bool(self._early)

    def take_unpolled(self) -> list[str]:
        return [self._unpolled.popleft() for _ in range(len(self._unpolled))]

    def next_due(self, times: Iterable[float], now: float) -> float:
        """Remember when some tenants are due, and return the first time that is still ahead."""
        self._due_times.update(ceil(at * 50) / 50 for at in times if at < now + _FORGET_S)
        self._due_times = {at for at in self._due_times if at > now}
        return min(self._due_times, default=inf)

    def share(
        self, n: int, capacity: int, unanswered: Container[str]
    ) -> dict[str, tuple[int, int]]:
        """Give half of a claim to the early turns, and the rest to the base queue's name."""
        turns = (n + (not self._was_early)) // 2
        names = [queue for queue in reversed(self._early) if queue not in unanswered][:turns]
        shares = {queue: (1, int(position < capacity)) for position, queue in enumerate(names)}
        self._was_early = len(names) == n
        if len(names) < n:
            shares[self.base] = (n - len(names), max(0, capacity - len(names)))
        return shares

    def record_served(self, queues: Iterable[str]) -> None:
        for queue in queues:
            self._early.pop(queue, None)
            if queue != self.base:
                self._seen.add(queue)

    def isolate(self, now: float) -> None:
        self._isolated_until = now + _ISOLATE_S
        if not self.is_isolated:
            self.is_isolated = True
            self._waiting.update(dict.fromkeys([*self.listed, *self._early]))
            self._early.clear()

    def choose_single(self, now: float, *excluded: Container[str]) -> None:
        """Choose the queue for the next claim in isolation, or end the isolation if it is time."""
        self.is_isolated = now < self._isolated_until or bool(self.failures)
        self._waiting.setdefault(self.base)
        self.single = None
        for queue in self._waiting if self.is_isolated else ():
            if self.retry_at(queue) <= now and not any(queue in each for each in excluded):
                self.single = queue
                return

    def single_share(self, n: int, capacity: int) -> tuple[int, int]:
        n = ceil(n / len(self._waiting))
        return n, min(n, capacity)

    def record_single(self, queue: str, jobs: int, stopped_by: str | None, now: float) -> bool:
        """Record a claim in isolation. Return True if a tenant is still waiting for one."""
        self.failures.pop(queue, None)
        if jobs:
            self._waiting.move_to_end(queue)
        elif stopped_by not in ("capacity", "alone", "shared_limit"):  # these keep their turn
            del self._waiting[queue]
            if stopped_by == "limit":
                self._retry_at[queue] = now + len(self.listed) / _HELD_CLAIMS_PER_S
            elif queue == self.base and self._waiting:  # choose_single adds it again
                self._retry_at[queue] = now + 0.1
        return bool(self._waiting) or queue != self.base

    def record_failure(self, queue: str, took_s: float, now: float) -> float:
        """Start a backoff for one queue, and return its length."""
        backoff = self.failures.setdefault(queue, Backoff())
        wait_s = max(backoff.next_s(), min(_FAILURE_FACTOR * took_s, _MAX_FAILURE_WAIT_S))
        self._retry_at[queue] = now + wait_s
        if queue in self._waiting:
            self._waiting.move_to_end(queue)
        return wait_s

    def retry_at(self, queue: str) -> float:
        return self._retry_at.get(queue, 0.0)
