"""The loop behind `Stream.consume`: it reads events in order and saves the consumer's offset."""

import hashlib
import logging
import os
import time
from collections.abc import Generator
from typing import Any

from .._calls import Call
from .._calls.arguments import sized_name, stream_channel
from .._calls.reserved import CONSUMER_LOCK_PREFIX, HASHED_CONSUMER_LOCK_PREFIX
from .._engines.adapters import sqlstate
from .._engines.interface import BaseStore
from .._engines.notifier import Subscription
from .._engines.retries import Backoff, is_permanent
from ..errors import AlkstoreError, Busy, InvalidOption, LockHeld, LockLost, Unavailable
from ..locks import Lock, unique_owner
from ..results import Delivery, Event
from ..stop import StopToken, Wakeup

_LOCK_TTL_S = 15  # the lock's ttl_s, which is how long a standby waits after a reader crashes
_SAVE_INTERVAL_S = 1.0  # how often the offset is saved while events keep arriving
# The delays between reads after a wake-up notification that brought no event. On PostgreSQL, an
# event may not be readable until another transaction commits.
_RECHECK_DELAYS_S = (0.05, 0.2, 1.0)
# The body of a loop cannot commit while it waits for the next event.
_COMMIT_ADVICE = (
    "if the consume() loop has left a transaction open, commit it before the next iteration"
)


log = logging.getLogger("alkstore")

# The readers in this process that hold their lock. The set is global because the body of a loop may
# call save_offset through any store.
_active: set[StreamConsumer] = set()


def lock_name(stream: str, consumer: str) -> str:
    """Return the name of the lock that is unique to this consumer. Raises InvalidName."""
    name = sized_name("the consumer's lock name", f"{CONSUMER_LOCK_PREFIX}{stream}:{consumer}")
    # ("a:b", "c") and ("a", "b:c") give the same name. The pair with the longest stream keeps it.
    if ":" not in consumer[:-1]:
        return name
    digest = hashlib.sha256(f"{stream}\0{consumer}".encode()).hexdigest()[:32]
    name = f"{HASHED_CONSUMER_LOCK_PREFIX}{digest}:{stream}:{consumer}"
    return name.encode()[:255].decode(errors="ignore")


def report_save(stream: str, consumer: str, offset: int, saved: bool) -> bool:
    """Pass the result of Stream.save_offset to the consumer's reader, and return it."""
    for reader in _active.copy():
        if (reader.stream, reader.consumer) == (stream, consumer):
            reader.record_save(offset, saved)
    return saved


class StreamConsumer:
    """One reader of a named consumer. It delivers events only while it holds the consumer's lock.

    Offsets are saved lazily. Each save is conditional on the previously saved offset, so the reader
    notices when another client has moved the consumer.
    """

    def __init__(
        self, store: BaseStore[Any], stream: str, consumer: str, batch: int, poll_s: float
    ) -> None:
        self._store, self._calls = store, store._calls
        self._log_throttled = store._engine.log_throttled
        self.stream = stream
        self.consumer = consumer
        self._lock_name = lock_name(stream, consumer)
        self._batch = batch
        self._read_size = batch  # smaller after a failed read
        self._poll_s = poll_s
        self._wakeup = Wakeup()
        self._backoff = Backoff()
        self._was_refused = False  # the last error was SQLSTATE 0A000, and no read has followed
        self._owner = unique_owner()  # reused for each lock, so it can be retaken after an error
        self._pid = os.getpid()
        # The offset of the last processed event, and the consumer's offset in the database. None
        # means unknown, until the next read.
        self._processed: int | None = None
        self._saved: int | None = None
        self._save_at = 0.0
        # True if the loop body saved `_saved` in a transaction that may still be open. If that
        # rolls back, every save fails, and reading restarts at the stored offset.
        self._uncommitted = False
        self._has_logged_uncommitted = False
        self._delivery: Delivery | None = None
        self._redelivered: int | None = None  # the offset of the last event that was repeated

    def run(self, stop: StopToken) -> Generator[Event]:
        engine = self._store._engine
        with (
            engine.claiming_session(self.consumer) as self._session,
            engine.notifier.subscribe(stream_channel(self.stream), self._wakeup) as subscription,
            stop._on_stop(self._wakeup.notify),
        ):
            while not stop.is_set():
                try:
                    yield from self._read_with_lock(subscription, stop)
                except LockHeld:
                    subscription.hand_off()
                    self._wakeup.wait(_LOCK_TTL_S / 3)
                except LockLost:
                    pass  # the lock has already logged this
                except Exception as error:
                    # A failover can lose events that were already read, and reuse their offsets for
                    # new events. Only the saved offset is reliable then.
                    if isinstance(error, Unavailable):
                        self._processed = self._saved
                    elif isinstance(error, InvalidOption) and self._processed is not None:
                        # The database does not know this offset.
                        self._processed = self._saved = None
                        self._uncommitted = False
                    elif is_permanent(error):
                        raise
                    # One refusal can come from a standby during a failover. The next error is then
                    # Unavailable, because the lock cannot be taken there.
                    is_refused = sqlstate(error) == "0A000"
                    if is_refused and self._was_refused:
                        raise AlkstoreError(f"stream {self.stream!r}: {error}") from error
                    self._was_refused = is_refused
                    pause_s = self._backoff.next_s()
                    text = "stream %r: %s; trying again in %.1f s"
                    if isinstance(error, Busy) and self._processed is not None:
                        text += f"; {_COMMIT_ADVICE}"
                    self._log_throttled(text, self.stream, error, pause_s)
                    self._wakeup.wait(pause_s)

    def _read_with_lock(self, subscription: Subscription, stop: StopToken) -> Generator[Event]:
        """Yield events until `stop` is set. Raises LockHeld or LockLost."""
        lock = Lock(self._store, self._lock_name, _LOCK_TTL_S, self._owner, self._session)
        with lock._context(self._execute):
            try:
                _active.add(self)
                yield from self._events(lock, subscription, stop)
            except GeneratorExit, KeyboardInterrupt, SystemExit:
                # The caller left the loop, or a signal handler raised an exception.
                self._final_save()
                raise
            finally:
                _active.discard(self)

    def _events(self, lock: Lock, subscription: Subscription, stop: StopToken) -> Generator[Event]:
        self._subscribe()
        recheck_delays = iter(_RECHECK_DELAYS_S)
        while lock.held and not stop.is_set():
            if subscription.woken:
                recheck_delays = iter(_RECHECK_DELAYS_S)
            subscription.arm()
            events = self._read()
            self._backoff.reset()
            self._was_refused = False
            if events:
                subscription.hand_off()
            elif self._save():
                pause_s = next(recheck_delays, self._poll_s)
                if self._uncommitted and pause_s >= self._poll_s:
                    self._warn_if_uncommitted()
                # Before a long wait, recreate the consumer in case it was unsubscribed. If it was,
                # read again immediately.
                if pause_s < self._poll_s or not self._subscribe():
                    self._wakeup.wait(pause_s)
            for event in events:
                in_order = yield from self._deliver(event)
                if not in_order or stop.is_set() or not lock.held:
                    break
        self._save()

    def _deliver(self, event: Event) -> Generator[Event, None, bool]:
        """Yield one event. Return False if the rest of its batch must be discarded."""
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
        self._processed = event.offset
        return time.monotonic() < self._save_at or self._save()

    def _reconcile(self, delivery: Delivery) -> bool:
        """Check the stored offset after an event that the loop body may have saved itself.

        The event counts as processed only after this check, so an error here delivers it again.
        Returns False if the rest of the batch must be discarded.
        """
        upcoming = self._execute(self._calls.read_stream(self.stream, 1, consumer=self.consumer))
        stored = Event(*upcoming[0]).after if upcoming else None
        if delivery.saved is False and stored == self._saved:
            self._prepare_redelivery(delivery.offset)
            return False
        if stored == delivery.offset:
            self._uncommitted = False
        elif not self._advance_past(delivery):
            if delivery.saved:
                self._processed = delivery.offset
            self._subscribe()
            self._processed = self._saved = None
            self._uncommitted = False
            return False
        self._processed = self._saved = delivery.offset
        self._redelivered = None
        return True

    def _advance_past(self, delivery: Delivery) -> bool:
        """Move past an event that has no committed save. Return False if the consumer was moved."""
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

    def _warn_if_uncommitted(self) -> None:
        """On PostgreSQL, an idle reader gets no error from the loop's open transaction."""
        if self._has_logged_uncommitted:
            return
        unread = self._execute(self._calls.read_stream(self.stream, 1, consumer=self.consumer))
        if unread and Event(*unread[0]).offset <= (self._saved or 0):
            self._has_logged_uncommitted = True
            text = "stream %r: consumer %r is idle, but its last save_offset has not committed; %s"
            log.warning(text, self.stream, self.consumer, _COMMIT_ADVICE)

    def _prepare_redelivery(self, offset: int) -> None:
        """Repeat an event whose save_offset was false although no other reader has handled it."""
        problem = (
            f"stream {self.stream!r}: save_offset returned False for event {offset}, "
            f"but consumer {self.consumer!r} has not moved"
        )
        if self._redelivered == offset:
            raise AlkstoreError(f"{problem}: call save_offset with after=event.after")
        self._redelivered = offset
        log.warning("%s; delivering the event again", problem)
        self._save()

    def record_save(self, offset: int, saved: bool) -> None:
        """Record the result of Stream.save_offset. This runs in the thread that called it."""
        delivery = self._delivery
        if delivery is not None and delivery.offset == offset:
            delivery.saved = delivery.saved or saved
        elif not saved and offset <= (self._processed or 0):
            text = (
                "stream %r: save_offset returned False for event %d, which consume() has already "
                "passed for consumer %r; save each offset before the next iteration, or use read()"
            )
            log.warning(text, self.stream, offset, self.consumer)

    def _read(self) -> list[Event]:
        """Read the next batch.

        If nothing is unsaved, the read starts at the stored offset, so it follows a consumer that
        another client has moved.
        """
        all_saved = self._processed == self._saved and not self._uncommitted
        position: dict[str, Any] = (
            {"consumer": self.consumer} if all_saved else {"after": self._processed}
        )
        read = self._calls.read_stream(self.stream, self._read_size, **position)
        try:
            events = [Event(*row) for row in self._execute(read)]
        except Exception:
            self._read_size = 1  # the same batch of large events would fail every time
            raise
        self._read_size = min(2 * self._read_size, self._batch)
        if events and all_saved:
            self._processed = self._saved = events[0].after
        return events

    def _save(self) -> bool:
        """Save the offset. Return False if another client has moved the consumer.

        The events that were already read are stale in that case.
        """
        if self._processed == self._saved:
            return True
        saved = self._execute(
            self._call("save_offset", event_offset=self._processed, after=self._saved)
        )
        self._save_at = time.monotonic() + _SAVE_INTERVAL_S
        if not saved and self._uncommitted:
            return True
        self._uncommitted = False
        if not saved:
            self._subscribe()
            self._processed = None
        self._saved = self._processed
        return saved

    def _subscribe(self) -> bool:
        """Create the consumer at the current position. Return False if it already exists."""
        return self._execute(self._call("subscribe", after=self._processed))

    def _final_save(self) -> None:
        """Save the offset on exit. If that fails, the unsaved events are delivered again."""
        if os.getpid() == self._pid:
            try:
                self._save()
            except Exception as error:
                text = "stream %r: saving the offset failed: %s; recent events will be redelivered"
                self._log_throttled(text, self.stream, error)

    def _call(self, name: str, **offsets: int | None) -> Call[bool]:
        names = {"stream": self.stream, "consumer": self.consumer}
        return self._calls.boolean(name, **names, **offsets)

    def _execute[T](self, call: Call[T]) -> T:
        self._check_process()
        return self._session.execute(call)

    def _check_process(self) -> None:
        if os.getpid() != self._pid:
            raise AlkstoreError(
                "a consume() loop cannot continue after a fork: call consume() again in the child"
            )
