"""The records that calls return. Timestamps from the database are in UTC."""

from collections.abc import Sequence
from dataclasses import dataclass, field, fields
from datetime import datetime
from typing import Any, Literal, NamedTuple

from ._calls.arguments import split_tenant
from ._calls.rows import decode_payload, lazy_attribute

# Tracks whether the body of a Stream.consume loop saves the offset of an event itself.
#
# StreamConsumer saves offsets lazily, so after a skipped event the consumer's stored offset is
# behind the previous event. A conditional save_offset only succeeds with the stored offset, so that
# is what `event.after` returns inside the loop. Reading the attribute also shows StreamConsumer
# that the loop may have moved the consumer, on any connection. Other loops need no database call
# per event.


@dataclass(slots=True)
class Delivery:
    """One event, from when consume() yields it until the loop asks for the next one."""

    offset: int
    stored_offset: int  # the consumer's last known offset in the database
    after_was_read: bool = False
    saved: bool | None = None  # the result of Stream.save_offset for the event, if it was called


class _After:
    """The `after` attribute of an event."""

    def __get__(self, event: Deliverable | None, owner: type) -> Any:
        if event is None:
            raise AttributeError("after")  # so that the dataclass field has no default
        delivery: Delivery | None = getattr(event, "_delivery", None)
        if delivery is None:
            return vars(event)["after"]
        delivery.after_was_read = True
        return delivery.stored_offset

    def __set__(self, event: Deliverable, after: int) -> None:
        vars(event)["after"] = after


class Deliverable:
    """Base class of Event. The delivery is kept in a slot, out of vars(), copies and pickles."""

    __slots__ = ("_delivery",)

    after: Any = _After()

    def _track(self, delivery: Delivery | None) -> None:
        object.__setattr__(self, "_delivery", delivery)

    def __getstate__(self) -> dict[str, Any]:
        return {**vars(self), "after": self.after}


@dataclass(frozen=True)
class Event(Deliverable):
    """An event that was read from a stream."""

    stream: str
    """The name of the stream."""
    offset: int
    """The event's position in the stream. Offsets increase, but they can have gaps."""
    payload_text: str
    """The payload as JSON text, exactly as it was published."""
    published_at: datetime
    """When the event was published."""
    after: int = field(compare=False)
    """The value to pass as `after` to `Stream.save_offset()`.

    It is the offset of the previous event, or the offset at which the read started. Inside a
    `Stream.consume()` loop it is the consumer's saved offset, which can be earlier if the loop
    skipped the previous events.
    """

    def __repr__(self) -> str:
        # Reading self.after would make consume() query the database for each logged event.
        parts = (f"{each.name}={vars(self)[each.name]!r}" for each in fields(Event))
        return f"{type(self).__qualname__}({', '.join(parts)})"

    @lazy_attribute
    def payload(self) -> Any:
        """The decoded payload. Raises `InvalidPayload` if Python's `json` cannot decode it."""
        return decode_payload(self.payload_text, "event", self.offset)


class Swept(NamedTuple):
    """The result of `Queue.sweep_expired()`, as a named tuple."""

    expired: int
    """The number of expired jobs that were moved to the dead-letter queue."""
    pruned: int
    """The number of dead jobs and history records that were deleted after their retention."""


class Limit(NamedTuple):
    """The limits of a queue, as returned by `Queue.get_limit()`, as a named tuple."""

    concurrency: int | None
    """The maximum number of jobs that are claimed at one time, or None."""
    rate: int | None
    """The maximum number of jobs that are claimed in `per_s` seconds, or None."""
    per_s: int | None
    """The period of `rate` in seconds, or None without a rate."""


class Attempt(NamedTuple):
    """An ended attempt, from `Queue.get_history()` or `finished_jobs()`, as a named tuple."""

    job_id: int
    """The ID of the job."""
    queue: str
    """The job's queue."""
    attempt: int
    """The attempt number. Released claims are not recorded, so the numbers can have gaps."""
    outcome: Literal["done", "retried", "dead", "cancelled", "lapsed"]
    """`done`, `retried`, `dead`, `cancelled`, or `lapsed` if the claim expired."""
    error: str | None
    """The error of a `retried` or `dead` attempt, or why the job died after a `lapsed` one."""
    worker_id: str
    """The worker that claimed the job."""
    run_at: datetime
    """When the job was due."""
    claimed_at: datetime
    """When the job was claimed."""
    ended_at: datetime
    """When the attempt ended or its claim expired."""
    payload_text: str | None
    """The job's JSON text if this attempt was acked or cancelled, and otherwise None."""

    @property
    def payload(self) -> Any:
        """The decoded `payload_text`, or None without one."""
        text = self.payload_text
        return None if text is None else decode_payload(text, "job", self.job_id)

    @property
    def tenant(self) -> str | None:
        """The tenant whose queue the job was in, or None."""
        return split_tenant(self.queue)[1]


class Child(NamedTuple):
    """A child that has not been acked, as returned by `Queue.get_children()`, as a named tuple."""

    job_id: int
    """The ID of the child."""
    queue: str
    """The child's queue."""
    outcome: Literal["dead", "cancelled"] | None
    """`dead` or `cancelled`, or None while the parent waits for the child."""


class Progress(NamedTuple("Progress", [("remaining", int), ("dead", int), ("cancelled", int)])):
    """The counts of a parent's direct children, as returned by `Queue.get_progress()`.

    It unpacks and compares as the named tuple `(remaining, dead, cancelled)`.
    """

    remaining: int
    """The number of live children. It is 0 once the parent has been acked or cancelled."""
    dead: int
    """The number of children that moved to the dead-letter queue and were not revived."""
    cancelled: int
    """The number of children that were cancelled."""
    total: int = 0
    """The number of children that were added to the batch."""
    succeeded: int = 0
    """The number of children that were acked."""
    state: Literal["waiting", "started", "cancelling", "dead", "done", "cancelled"] | None = None
    """`waiting`, `started`, `cancelling`, `dead`, `done`, `cancelled`, or None without a batch."""

    def __repr__(self) -> str:
        parts = (f"{name}={value!r}" for name, value in (self._asdict() | vars(self)).items())
        return f"Progress({', '.join(parts)})"


def to_progress(row: Sequence[Any] | None) -> Progress:
    remaining, dead, cancelled, total, succeeded, state = row or (0, 0, 0, 0, 0, None)
    # Programs poll until `remaining` is 0, and the counts of an ended batch never change.
    progress = Progress(0 if state in ("done", "cancelled") else remaining, dead, cancelled)
    vars(progress).update(total=total, succeeded=succeeded, state=state)
    return progress


class Fired(NamedTuple):
    """A job that a schedule enqueued, as a named tuple."""

    name: str
    """The name of the schedule."""
    queue: str
    """The queue that received the job."""
    job_id: int
    """The ID of the job."""
    boundary: datetime
    """The scheduled time of this run."""
