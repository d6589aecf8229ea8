"""What a consumer does after a failed claim or poll: it backs off, and recovers unseen jobs."""

import secrets
import time
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from functools import partial

from .._calls.postgres import settle_unseen
from .._engines.interface import Engine, Session
from .._engines.retries import is_permanent
from ..errors import Busy, Unavailable
from .queue_state import QueueState
from .rotation import ISOLATED_WAIT_S, DueQueues

_LATE_REPLY_S = 0.5  # after this long, the jobs of an unanswered claim get heartbeats


class UnseenJobs:
    """The jobs that a consumer's unanswered rounds have claimed, or may still claim.

    Each round carries `instance` and a request number, by which the database finds its jobs.
    Their queues get no further claim until the jobs have been released.
    """

    def __init__(self) -> None:
        self.instance = secrets.token_hex(12)
        self.unanswered: dict[str, int] = {}  # the request that may have unseen jobs, by queue
        self.requested_at = 0.0  # of the latest round
        self._request = 0

    def begin_request(self, queues: Iterable[str]) -> int:
        """Record that a round is about to claim from these queues, and return its number."""
        self._request += 1
        self.requested_at = time.monotonic()
        self.unanswered.update(dict.fromkeys(queues, self._request))
        return self._request

    def record_answer(self, queues: Iterable[str]) -> None:
        for queue in queues:
            del self.unanswered[queue]

    def extend(self, session: Session) -> None:
        """Send heartbeats for the jobs if the claiming thread is stuck. Call in any thread.

        A reply that is dropped silently is noticed only after 30 seconds, which may exceed a lease.
        """
        requests = self.unanswered.copy()
        if requests and time.monotonic() >= self.requested_at + _LATE_REPLY_S:
            with suppress(Exception):  # the claiming thread reports errors
                self._settle(session, requests, "heartbeat")

    def release(self, session: Session, queues: list[str]) -> list[str]:
        """Release the jobs of these queues. Return the locked queues, which stay unanswered."""
        requests = {queue: self.unanswered[queue] for queue in queues}
        locked = self._settle(session, requests, "release")
        self.record_answer(requests.keys() - locked)
        return [queue for queue in queues if queue in locked]

    def _settle(self, session: Session, requests: dict[str, int], outcome: str) -> set[str]:
        if session.calls.IS_SQLITE:  # it runs in this process, so no reply can be lost
            return set()
        return session.execute(settle_unseen(self.instance, requests, outcome))


class Failures:
    """Attributes errors to queues or tenants, and starts their backoffs."""

    def __init__(self, engine: Engine, queues: DueQueues, unseen: UnseenJobs) -> None:
        self._engine = engine
        self._queues = queues
        self._unseen = unseen
        self._unproven = set(queues.named)  # no claim has been tried yet, or the last one failed

    def claims_succeed(self) -> bool:
        """True if the last claim of every queue has succeeded."""
        return not (self._unproven or [c for c in self._queues.isolated if c.tenants.failures])

    def record_success(self, queue_state: QueueState) -> None:
        self._unproven.discard(queue_state)

    def record_failed_round(
        self, claims: Mapping[QueueState, Iterable[str]], error: Exception, is_cause: bool
    ) -> None:
        """Make the queues suspects. Start a backoff if the round's only claim `is_cause`."""
        for queue_state, queues in claims.items():
            queue_state.backoff.record_failed_round()
            if isinstance(error, Unavailable) or self._engine.is_router:  # it may have committed
                self._queues.rotation.postpone(queue_state, 0.0)
            else:
                self._unseen.record_answer(queues)
            if not is_cause:  # the worker may be full before it gets to this queue again
                queue_state.subscription.hand_off()
            elif not is_permanent(error):
                single = queue_state.tenants.single
                took_s = time.monotonic() - self._unseen.requested_at if single else 0.0
                self.back_off([single or queue_state.queue], error, took_s)

    def release_unseen(self, session: Session, is_last: bool = False) -> bool:
        """Release the unseen jobs, so that they lose no attempt. Return True if none are left.

        Queues that are backing off are left out, unless this `is_last` chance.
        """
        if unanswered := self._unseen.unanswered:
            now = time.monotonic()
            if queues := [q for q in unanswered if is_last or self._retry_at(q) <= now]:
                self.call_for(partial(self._release_unseen, session), queues)
        return not unanswered

    def _retry_at(self, queue: str) -> float:
        queue_state = self._queues.state_of(queue)
        return max(queue_state.backoff.until, queue_state.tenants.retry_at(queue))

    def _release_unseen(self, session: Session, queues: list[str]) -> None:
        for locked in self._unseen.release(session, queues):
            self._start_backoff(locked)

    def call_for(self, call: Callable[[list[str]], None], queues: list[str]) -> None:
        """Make a call for these queues, and start a backoff for those for which it fails."""
        started_at = time.monotonic()
        try:
            call(queues)
        except Exception as error:
            if is_permanent(error):
                raise
            if self._engine.is_outage(error) or len(queues) == 1:
                self.back_off(queues, error, time.monotonic() - started_at)
            else:
                self.call_for(call, queues[: len(queues) // 2])
                self.call_for(call, queues[len(queues) // 2 :])

    def back_off(self, queues: Iterable[str], error: Exception, took_s: float = 0.0) -> None:
        # One tenant's claim can time out on a server that is otherwise healthy.
        is_timeout = isinstance(error, Busy) and not self._engine.calls.SINGLE_WRITER
        is_outage = self._engine.is_outage(error) and not is_timeout
        for queue in queues:
            wait_s = self._start_backoff(queue, took_s, is_outage)
            self._unproven.add(self._queues.state_of(queue))
            self._engine.log_throttled(
                "queue %r: claim failed: %s; trying again in %.1f s", queue, error, wait_s
            )

    def _start_backoff(self, queue: str, took_s: float = 0.0, is_outage: bool = False) -> float:
        """Start a backoff, which spares the queue's other tenants if it can. Return its length."""
        queue_state, now = self._queues.state_of(queue), time.monotonic()
        queue_state.size.record_failure()
        if is_outage or not queue_state.tenants:
            queue_state.on_failure(now)
            self._queues.rotation.postpone(queue_state, queue_state.backoff.until)
            return queue_state.backoff.until - now
        self._queues.isolate(queue_state, now)
        # The pause keeps thousands of failing tenants from causing as many errors at once.
        self._queues.rotation.postpone(queue_state, now + ISOLATED_WAIT_S)
        return queue_state.tenants.record_failure(queue, took_s, now)
