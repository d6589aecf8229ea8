"""Stream: events in order for any number of readers, each of whom keeps a place of its own."""

from __future__ import annotations

from collections.abc import AsyncIterator, Iterable, Iterator
from functools import partial
from typing import Any, Generic, overload

from .calls import Call, Steps, batches
from .calls.arguments import (
    at_least,
    batch_of,
    integer,
    integer_or_none,
    name_text,
    payload_text,
    public_name,
    sized_name,
)
from .calls.called import called
from .calls.durations import Duration, seconds
from .calls.transaction import Awaited, Blocking, Tx
from .engines.engine import Opened
from .job import Event
from .stop import StopToken, UntilStopped, token
from .worker.reader import Reader, report_save


class Stream(Generic[Tx]):
    """A named stream of a store, made by Store.stream().

    Where a method takes `tx`, it is a transaction of the store, or a connection or session of your
    own, as with a Queue. Any call may raise Busy, Unavailable or StoreClosed.
    """

    def __init__(self, store: Opened[Tx], name: str) -> None:
        self.name = public_name("stream", name)
        self._store = store

    def __repr__(self) -> str:
        return f"<alkstore.Stream {self.name!r}>"

    @called
    def publish(self, payload: Any, *, tx: Tx | None = None) -> Call[None]:
        """Append an event. It has no offset before the transaction commits. SQL: publish.

        payload: a value that json can encode, or RawJson text. Raises InvalidPayload.
        """
        return self._store._calls.publish(self.name, payload_text(payload)).within(tx)

    @called
    def publish_batch(self, payloads: Iterable[Any], *, tx: Tx | None = None) -> Call[None]:
        """Append an event for each payload, in their order, all or none. SQL: publish_batch.

        payloads: any iterable except a mapping, str or bytes. Raises InvalidPayload.
        """
        return self._store._calls.publish_batch(self.name, batch_of(payloads)).within(tx)

    @called
    def subscribe(
        self, consumer: str, after: int | None = None, *, tx: Tx | None = None
    ) -> Call[bool]:
        """Begin a consumer: a name, and how far it has read.

        after: the offset after which it begins. None: at the first event there is; last_offset():
        with what comes from now on. False: there is one of that name, which stays where it is.
        SQL: subscribe. Raises InvalidName, InvalidOption.
        """
        after = integer_or_none("after", after)
        return self._of_consumer("subscribe", consumer, after=after).within(tx)

    @called
    def unsubscribe(self, consumer: str, *, tx: Tx | None = None) -> Call[bool]:
        """End a consumer. False: there is none. SQL: unsubscribe. Raises InvalidName."""
        return self._of_consumer("unsubscribe", consumer).within(tx)

    @called
    def read(
        self, consumer: str, n: int | None = 100, *, tx: Tx | None = None
    ) -> Call[list[Event]]:
        """The next events of a consumer, at most n, in order; none also without such a consumer.

        They are the same again until save_offset. SQL: read_stream. Raises InvalidOption.
        """
        return self._read(n, consumer=name_text("consumer", consumer)).within(tx)

    @called
    def read_after(
        self, offset: int, n: int | None = 100, *, tx: Tx | None = None
    ) -> Call[list[Event]]:
        """The next events after an offset that you keep yourself, at most n; 0 is the beginning.

        SQL: read_stream. Raises InvalidOption.
        """
        return self._read(n, after=integer("offset", offset)).within(tx)

    @called
    def save_offset(
        self, consumer: str, offset: int, after: int | None = None, *, tx: Tx | None = None
    ) -> Call[bool]:
        """Have a consumer read on after the event with that offset.

        Within the transaction of what you do for the events (`tx`), both take effect once, or
        neither. after: the `after` of the first of them. False: the consumer is not at it any more,
        as another reader of that name was faster: roll back. SQL: save_offset.
        Raises InvalidName, InvalidOption.
        """
        offset, after = integer("offset", offset), integer_or_none("after", after)
        saved = self._of_consumer("save_offset", consumer, event_offset=offset, after=after)
        return saved.then(partial(report_save, self.name, consumer, offset)).within(tx)

    @called
    def last_offset(self, *, tx: Tx | None = None) -> Call[int]:
        """The offset of the last event; 0 when there is none. SQL: last_offset."""
        return self._store._calls.last_offset(self.name).within(tx)

    @called
    def trim_to(
        self, offset: int | None = None, *, n: int | None = None, tx: Tx | None = None
    ) -> Steps[int]:
        """Delete the events up to that offset, but none that a consumer has still to read.

        None: all that every consumer has read, and nothing without consumers. Returns how many.
        A large trim is committed in batches, unless you pass `tx`. With `n` it is one batch: the n
        oldest events at most. SQL: trim_stream. Raises InvalidOption.
        """
        calls, offset = self._store._calls, integer_or_none("offset", offset)
        if n is not None or tx is not None:
            return calls.trim_stream(self.name, offset, integer_or_none("n", n)).within(tx)
        return lambda make: sum(batches.trim(calls, make, self.name, offset))

    @overload
    def consume(
        self: Stream[Blocking],
        consumer: str,
        *,
        batch: int = ...,
        stop: StopToken | None = ...,
        poll_s: Duration = ...,
    ) -> Iterator[Event]: ...
    @overload
    def consume(
        self: Stream[Awaited],
        consumer: str,
        *,
        batch: int = ...,
        stop: StopToken | None = ...,
        poll_s: Duration = ...,
    ) -> AsyncIterator[Event]: ...
    def consume(
        self,
        consumer: str,
        *,
        batch: int = 100,
        stop: StopToken | None = None,
        poll_s: Duration = 5.0,
    ) -> Any:
        """Read on as events come, for ever or until the stop is given: wait when there are none.

        The consumer is made if there is none, and begins at the first event then. An event counts
        as done when the next one is asked for. The offset is saved once a second, before a wait and
        at the end: after a crash, also the database's, the events of the last second come again.

        For exactly-once effects, call `save_offset(consumer, event.offset, after=event.after)` in
        the transaction of your work, do the work only if it returns True, and end the transaction
        before the next iteration. The loop may skip events and catch exceptions.

        One reader per consumer holds a lock and reads; the others stand by. `batch` events are read
        at once. The wait ends when an event is committed, and every `poll_s` seconds in case a
        wake-up notification was lost. A database that is away or locked is logged and waited for.

        SQL: subscribe, read_stream, save_offset, and the calls on locks. Raises InvalidName, also
        for names too long for the lock, InvalidOption, StoreClosed, and TypeError for a stop that
        is no StopToken.
        """
        sized_name("consumer", consumer)
        at_least(1, "batch", batch)
        poll_s = seconds("poll_s", poll_s)
        reader = Reader(self._store, self.name, consumer, batch, poll_s)
        return self._store._iterate(UntilStopped(reader.run, token(stop)))

    def _read(self, n: int | None, **begin: Any) -> Call[list[Event]]:
        read = self._store._calls.read_stream(self.name, integer_or_none("n", n), **begin)
        return read.then(lambda rows: [Event(*row) for row in rows])

    def _of_consumer(self, call: str, consumer: str, **more: int | None) -> Call[bool]:
        consumer = name_text("consumer", consumer)
        return self._store._calls.accepted(call, stream=self.name, consumer=consumer, **more)
