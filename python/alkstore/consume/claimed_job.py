"""A claimed job, with the state that a worker or a consume() loop keeps about its lease."""

from __future__ import annotations

import time
from collections import defaultdict
from collections.abc import Collection
from typing import Any

from ..calls.rounds import Round, Settlement, Settlements
from ..engines.interface import Engine, Session
from ..errors import StoreClosed
from ..job import JobHandle
from .activity import QueueActivity
from .large_payloads import without_payload

# A payload of this size uses about as much memory as the job object, so dropping it gains little.
_SMALL_PAYLOAD_BYTES = 2000


class ClaimedJob:
    """A job that this process has claimed. All times are `time.monotonic()` values.

    `requested_at` is when the claim call was sent. Counting from then, and not from the reply,
    keeps `deadline` from being optimistic however long the reply takes.
    """

    def __init__(
        self, job: JobHandle[Any], requested_at: float, activity: QueueActivity | None = None
    ) -> None:
        self.job = job
        self.activity = activity or QueueActivity()
        self.key = (job.id, job.attempts)
        self.size = len(job.payload_text)  # 0 until the payload has been fetched
        self.visibility_s = (job.claim_expires_at - job.claimed_at).total_seconds()
        self._heartbeat_s = self.visibility_s / 3
        self.lost = False  # True once the claim is known to be invalid, or has been given up
        self.started_at = requested_at  # updated by start()
        self.renewed(requested_at)

    def __str__(self) -> str:
        return f"job {self.job.id} in queue {self.job.queue!r}"

    def renewed(self, requested_at: float) -> None:
        """Record that a claim or heartbeat that was sent at `requested_at` succeeded."""
        self.deadline = requested_at + self.visibility_s
        self.heartbeat_at = requested_at + self._heartbeat_s

    def limit_heartbeat_interval(self, longest_s: float) -> None:
        """Send heartbeats at least this often, however long the visibility timeout is."""
        self._heartbeat_s = min(self._heartbeat_s, longest_s)
        self.heartbeat_at = self.deadline - self.visibility_s + self._heartbeat_s

    def start(self) -> bool:
        """Record that the job starts. Return False instead if another worker may have it by now.

        If the deadline has passed, the claim may still be valid, and `send_heartbeats` finds out.
        """
        now = time.monotonic()
        if self.lost or now >= self.deadline:
            return False
        self.started_at = now
        self.activity.busy += 1
        return True

    def drop_payload(self) -> None:
        """Free the payload, because the job may wait a long time for its ack during an outage."""
        if self.size > _SMALL_PAYLOAD_BYTES:
            self.job = without_payload(self.job)

    def record_outcome(self, call: str) -> None:
        """Count the attempt for the next check-in, even if the claim has expired.

        `call` is "ack", "retry", "fail" or "release". If the handler settled the job itself and
        raised nothing, its own call is counted instead. Releases are not counted.
        """
        job = self.job
        if call in ("ack", "release"):
            call = job._settled_by or call
        if call != "release":
            run_ms = int(1000 * (time.monotonic() - self.started_at))
            self.activity.finished.append((call, job.claimed_at, job.run_at, run_ms))


def same_outcome(outcome: str, claims: Collection[ClaimedJob]) -> Settlements:
    """Describe one outcome without arguments for each of these jobs."""
    by_queue: dict[str, list[Settlement]] = defaultdict(list)
    for claimed in claims:
        by_queue[claimed.job.queue].append((*claimed.key, outcome, None, None))
    return by_queue


def send_heartbeats(engine: Engine, session: Session, claims: Collection[ClaimedJob]) -> None:
    """Extend these claims in one round. Set `lost` on those that the database rejects."""
    sent_at, outcomes = time.monotonic(), same_outcome("heartbeat", claims)
    try:
        unsettled = session.run_round(Round(outcomes)).unsettled
    except StoreClosed:
        raise
    except Exception as error:
        if len(outcomes) > 1 and not engine.is_outage(error):  # some queues may not be affected
            for queue in outcomes:
                send_heartbeats(engine, session, [c for c in claims if c.job.queue == queue])
            return
        engine.log_throttled("queue %r: heartbeat failed: %s; trying again", min(outcomes), error)
        unsettled = {claimed.key: "failed" for claimed in claims}
    for claimed in claims:
        if (result := unsettled.get(claimed.key)) is None:
            claimed.renewed(sent_at)
        elif result == "rejected":
            claimed.lost = True
        else:
            claimed.heartbeat_at = time.monotonic() + min(1.0, claimed.visibility_s / 10)
