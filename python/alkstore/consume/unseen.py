"""Recovers the jobs of claims whose replies were lost."""

from __future__ import annotations

import secrets
import time
from collections.abc import Iterable
from contextlib import suppress

from ..engines.interface import Session

_LATE_REPLY_S = 0.5  # after this long, the jobs of an unanswered claim get heartbeats


class UnseenJobs:
    """The jobs that a consumer's unanswered rounds have claimed, or may still claim.

    Each round carries `instance` and a request number, by which the database finds its jobs.
    The consumer removes a queue from `unanswered` once it knows the result of the claim.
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
        for queue in requests.keys() - locked:
            del self.unanswered[queue]
        return [queue for queue in queues if queue in locked]

    def _settle(self, session: Session, requests: dict[str, int], outcome: str) -> set[str]:
        call = session.calls.settle_unseen(self.instance, requests, outcome)
        return session.execute(call) if call else set()
