"""When to read on in a stream, and when to save how far: Stream.consume does nothing else."""

from __future__ import annotations

import hashlib
import logging
import os
import time
from collections.abc import Generator
from typing import Any, TypeVar

from ..calls import Call
from ..calls.arguments import sized_name, stream_channel
from ..engines.engine import BaseStore
from ..engines.log_throttle import Backoff, is_permanent
from ..engines.notifier import Subscription
from ..errors import AlkstoreError, Busy, InvalidOption, LockHeld, LockLost, Unavailable
from ..event_delivery import Delivery
from ..job import Event
from ..locks import Lock, unique_owner
from ..stop import StopToken, Wakeup

_LOCK_S = 15  # how long others may have to wait for the place of a reader that has died
_SAVE_S = 1.0
# After a wake that brought nothing: on PostgreSQL the event may wait for another's commit.
_LOOK_AGAIN_S = (0.05, 0.2, 1.0)

T = TypeVar("T")

log = logging.getLogger("alkstore")

# The readers of this process that hold their lock. A loop may save through any store.
_active: set[StreamConsumer] = set()


def lock_name(stream: str, consumer: str) -> str:
    """The name of a consumer's lock, which no other consumer shares. Raises InvalidName."""
    name = sized_name("the consumer's lock name", f"stream:{stream}:{consumer}")
    # ("a:b", "c") and ("a", "b:c") give the same name. The pair with the longest stream keeps it.
    if ":" not in consumer[:-1]:
        return name
    digest = hashlib.sha256(f"{stream}\0{consumer}".encode()).hexdigest()[:32]
    return f"stream#{digest}:{stream}:{consumer}".encode()[:255].decode(errors="ignore")


def report_save(stream: str, consumer: str, offset: int, saved: bool) -> bool:
    """Pass the result of Stream.save_offset to the consumer's reader, and return it."""
    for reader in _active.copy():
        if (reader._stream, reader._consumer) == (stream, consumer):
            reader._note_save(offset, saved)
    return saved


class StreamConsumer:
    """One who reads as a consumer, while he has its lock."""

    def __init__(
        self, store: BaseStore[Any], stream: str, consumer: str, batch: int, poll_s: float
    ) -> None:
        self._store = store
        self._log_throttled = store._engine.log_throttled
        self._stream = stream
        self._consumer = consumer
        self._lock_name = lock_name(stream, consumer)
        self._batch = batch
        self._read_size = batch  # smaller after a failed read
        self._poll_s = poll_s
        self._wakeup = Wakeup()
        self._backoff = Backoff()
        self._owner = unique_owner()  # of every lock: after a failure it is still ours
        self._process = os.getpid()
        # How far we are, and where the consumer is in the database.
        self._done: int | None = None
        self._saved: int | None = None
        self._save_at = 0.0
        # _saved is an offset that the loop saved in a transaction that may still be open. If that
        # rolls back, every save fails, and reading restarts at the consumer's stored offset.
        self._uncommitted = False
        self._delivery: Delivery | None = None
        self._redelivered: int | None = None  # the offset of the last event that was repeated

    def run(self, stop: StopToken) -> Generator[Event, None, None]:
        engine = self._store._engine
        with (
            engine.claiming_session(self._consumer) as self._session,
            engine.notifier.subscribe(stream_channel(self._stream), self._wakeup) as subscription,
            stop._on_stop(self._wakeup.notify),
        ):
            while not stop.is_set():
                try:
                    yield from self._read_in_turn(subscription, stop)
                except LockHeld:
                    subscription.hand_off()
                    self._wakeup.wait(_LOCK_S / 3)
                except LockLost:
                    pass  # which was logged
                except Exception as error:
                    # A failover may lose events that we have read, and give their offsets to
                    # others: only what the database has saved is sure.
                    if isinstance(error, Unavailable):
                        self._done = self._saved
                    elif isinstance(error, InvalidOption) and self._done is not None:
                        self._done = self._saved = None  # it knows of no such offset
                        self._uncommitted = False
                    elif is_permanent(error):
                        raise
                    pause_s = self._backoff.next_s()
                    text = "stream %r: %s; trying again in %.1f s"
                    self._log_throttled(text, self._stream, error, pause_s)
                    self._wakeup.wait(pause_s)

    def _read_in_turn(
        self, subscription: Subscription, stop: StopToken
    ) -> Generator[Event, None, None]:
        """Up to the stop, or to the loss of the lock. Raises LockHeld, LockLost."""
        lock = Lock(self._store, self._lock_name, _LOCK_S, self._owner, self._session)
        with lock._context(self._execute):
            try:
                _active.add(self)
                yield from self._events(lock, subscription, stop)
            except (GeneratorExit, KeyboardInterrupt, SystemExit):  # as of a signal handler
                self._leave()
                raise
            finally:
                _active.discard(self)

    def _events(
        self, lock: Lock, subscription: Subscription, stop: StopToken
    ) -> Generator[Event, None, None]:
        self._subscribe()
        again = iter(_LOOK_AGAIN_S)
        while lock.held and not stop.is_set():
            if subscription.woken:
                again = iter(_LOOK_AGAIN_S)
            subscription.arm()
            events = self._read()
            self._backoff.reset()
            if events:
                subscription.hand_off()
            elif self._save():
                pause_s = next(again, self._poll_s)
                # Before a long one: somebody may have ended the consumer.
                if pause_s < self._poll_s or not self._subscribe():
                    self._wakeup.wait(pause_s)
            for event in events:
                in_order = yield from self._deliver(event)
                if not in_order or stop.is_set() or not lock.held:
                    break
        self._save()

    def _deliver(self, event: Event) -> Generator[Event, None, bool]:
        """Yield one event. False if the rest of its batch is not what comes next."""
        self._delivery = delivery = Delivery(event.offset, self._saved or 0)
        event._track(delivery)
        try:
            yield event
        finally:
            self._delivery = None
            if not delivery.after_was_read:
                event._track(None)
        self._check_process()
        if delivery.after_was_read or delivery.saved is not None:
            return self._reconcile(delivery)
        self._done = event.offset
        return time.monotonic() < self._save_at or self._save()

    def _reconcile(self, delivery: Delivery) -> bool:
        """Find out what became of an event whose offset the loop may have saved itself.

        The event only counts as done once that is known, so an error here delivers it again.
        """
        following = self._execute(
            self._store._calls.read_stream(self._stream, 1, consumer=self._consumer)
        )
        stored = Event(*following[0]).after if following else None
        if delivery.saved is False and stored == self._saved:
            self._prepare_redelivery(delivery.offset)
            return False
        if stored == delivery.offset:
            self._uncommitted = False
        elif not self._pass_unsaved(delivery):
            if delivery.saved:
                self._done = delivery.offset
            self._subscribe()
            self._done = self._saved = None
            self._uncommitted = False
            return False
        self._done = self._saved = delivery.offset
        self._redelivered = None
        return True

    def _pass_unsaved(self, delivery: Delivery) -> bool:
        """Go past an event without a committed save. False if the consumer has moved elsewhere."""
        if delivery.saved is False:
            return False
        if delivery.saved and self._uncommitted:
            return True
        try:  # succeeds if the loop skipped the event or rolled back
            call = self._call("save_offset", event_offset=delivery.offset, after=self._saved)
            return self._execute(call)
        except Busy:
            if not delivery.saved:
                raise
        self._uncommitted = True
        return True

    def _prepare_redelivery(self, offset: int) -> None:
        """Repeat an event whose save_offset was false although no other reader has handled it."""
        problem = (
            f"stream {self._stream!r}: save_offset returned False for event {offset}, "
            f"but consumer {self._consumer!r} has not moved"
        )
        if self._redelivered == offset:
            raise AlkstoreError(f"{problem}: call save_offset with after=event.after")
        self._redelivered = offset
        log.warning("%s; delivering the event again", problem)
        self._save()

    def _note_save(self, offset: int, saved: bool) -> None:
        """Called by the thread that called Stream.save_offset."""
        delivery = self._delivery
        if delivery is not None and delivery.offset == offset:
            delivery.saved = delivery.saved or saved
        elif not saved and offset <= (self._done or 0):
            text = (
                "stream %r: save_offset returned False for event %d, which consume() has already "
                "passed for consumer %r; save each offset before the next iteration, or use read()"
            )
            log.warning(text, self._stream, offset, self._consumer)

    def _read(self) -> list[Event]:
        """The next events. When all is saved: from where the consumer is, whoever put it there."""
        all_saved = self._done == self._saved and not self._uncommitted
        begin: dict[str, Any] = {"consumer": self._consumer} if all_saved else {"after": self._done}
        read = self._store._calls.read_stream(self._stream, self._read_size, **begin)
        try:
            events = [Event(*row) for row in self._execute(read)]
        except Exception:
            self._read_size = 1  # the same batch of large events would fail every time
            raise
        self._read_size = min(2 * self._read_size, self._batch)
        if events and all_saved:
            self._done = self._saved = events[0].after
        return events

    def _save(self) -> bool:
        """False: somebody else has moved the consumer, so what was read is not what comes next."""
        if self._done == self._saved:
            return True
        saved = self._execute(self._call("save_offset", event_offset=self._done, after=self._saved))
        self._save_at = time.monotonic() + _SAVE_S
        if not saved and self._uncommitted:
            return True
        self._uncommitted = False
        if not saved:
            self._subscribe()
            self._done = None
        self._saved = self._done
        return saved

    def _subscribe(self) -> bool:
        """Make the consumer where we are. False: nobody has ended it."""
        return self._execute(self._call("subscribe", after=self._done))

    def _leave(self) -> None:
        """Save for the last time. What is not saved comes again."""
        if os.getpid() == self._process:
            try:
                self._save()
            except Exception as error:
                text = "stream %r: saving the offset failed: %s; recent events will be redelivered"
                self._log_throttled(text, self._stream, error)

    def _call(self, name: str, **offsets: int | None) -> Call[bool]:
        names = {"stream": self._stream, "consumer": self._consumer}
        return self._store._calls.boolean(name, **names, **offsets)

    def _execute(self, call: Call[T]) -> T:
        self._check_process()
        return self._session.execute(call)

    def _check_process(self) -> None:
        if os.getpid() != self._process:
            raise AlkstoreError(
                "a consume() loop cannot continue after a fork: call consume() again in the child"
            )
