"""An event of a stream, and its delivery by `Stream.consume()`."""

from __future__ import annotations

from dataclasses import dataclass, field, fields
from datetime import datetime
from typing import Any

from .calls.rows import decode_payload, lazy_attribute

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
