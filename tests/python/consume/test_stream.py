"""Stream.consume on both engines: wake-ups, saved offsets and standby readers.

The poll interval is NEVER_S, so an event that arrives during a test was not found by polling.
"""

import asyncio
import os
import subprocess
import sys
import threading
from contextlib import ExitStack, aclosing, closing, suppress
from typing import Any, cast

import pytest

import alkstore
from alkstore import (
    AlkstoreError,
    Event,
    InvalidName,
    InvalidOption,
    StopToken,
    Store,
    StoreClosed,
    Stream,
)
from alkstore._consume import stream as stream_consumer
from tests.python.helpers.consumers import (
    Consumer,
    ConsumerSpy,
    StreamConsumerThread,
    ignore_other_transactions,
    until_idle,
)
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import execute


@pytest.fixture
def orders(store: Store) -> Stream:
    return store.stream("orders")


@pytest.fixture(autouse=True)
def wakes_alone(monkeypatch: pytest.MonkeyPatch) -> None:
    """Disable the repeated reads that follow a wake-up without new events."""
    monkeypatch.setattr(stream_consumer, "_RECHECK_DELAYS_S", ())


@pytest.fixture
def saves(monkeypatch: pytest.MonkeyPatch) -> list[int]:
    """Records the offsets that consumers save, and disables the periodic save."""
    saved = []
    call = stream_consumer.StreamConsumer._call

    def watched(reader: stream_consumer.StreamConsumer, name: str, **offsets: int) -> Any:
        if name == "save_offset":
            saved.append(offsets["event_offset"])
        return call(reader, name, **offsets)

    monkeypatch.setattr(stream_consumer.StreamConsumer, "_call", watched)
    monkeypatch.setattr(stream_consumer, "_SAVE_INTERVAL_S", 600.0)
    return saved


# -- yielded events --------------------------------------------------------------------------------


def test_consume_starts_at_the_first_event_and_resumes_after_a_restart(orders: Stream) -> None:
    orders.publish_batch([1, 2, 3])
    with StreamConsumerThread(orders) as follower:
        follower.expect(1, 2, 3)
    orders.publish(4)
    with StreamConsumerThread(orders) as follower:
        follower.expect(4)
    assert orders.read("c") == []


@pytest.mark.slow
@pytest.mark.parametrize("batch", [1, 3, 100])
def test_consume_yields_every_event_with_any_batch_size(orders: Stream, batch: int) -> None:
    orders.publish_batch(range(7))
    with StreamConsumerThread(orders, batch=batch) as follower:
        follower.expect(*range(7))


def test_the_offset_of_an_unfinished_event_is_not_saved(orders: Stream) -> None:
    orders.publish_batch([1, 2, 3])
    events: Any = orders.consume("c")
    assert [next(events).payload for _ in range(2)] == [1, 2]
    events.close()
    assert [event.payload for event in orders.read("c")] == [2, 3]


def test_the_offset_is_saved_periodically_before_waiting_and_on_exit(
    orders: Stream, seen: ConsumerSpy, saves: list[int], monkeypatch: pytest.MonkeyPatch
) -> None:
    orders.publish_batch(range(5))
    offsets = [event.offset for event in orders.read_after(0)]
    with StreamConsumerThread(orders):
        until(lambda: seen.waiting(1))
        assert saves == [offsets[0], offsets[4]]
    saves.clear()
    orders.save_offset("c", 0)
    monkeypatch.setattr(stream_consumer, "_SAVE_INTERVAL_S", 0.0)
    stop = StopToken()
    for number, event in enumerate(orders.consume("c", stop=stop)):
        assert event.payload == number
        if number == 2:
            stop.set()
    assert saves == offsets[:3]


# -- wake-ups --------------------------------------------------------------------------------------


def test_an_event_wakes_the_consumer_only_at_commit(
    orders: Stream, target: str, store: Store, seen: ConsumerSpy
) -> None:
    with StreamConsumerThread(orders) as follower:
        for number in range(3):
            until_idle(seen, target)
            orders.publish(number)
            follower.expect(*range(number + 1))
        until_idle(seen, target)
        with suppress(ZeroDivisionError), store.transaction() as tx:
            orders.publish("rolled back", tx=tx)
            raise ZeroDivisionError
        with store.transaction() as tx:
            orders.publish(3, tx=tx)
            assert len(follower.jobs) == 3
        follower.expect(0, 1, 2, 3)


@pytest.mark.slow
def test_an_event_from_another_process_wakes_the_consumer(
    orders: Stream, target: str, seen: ConsumerSpy
) -> None:
    program = "import sys, alkstore\nwith alkstore.open(sys.argv[1]) as store:"
    program += " store.stream('orders').publish_batch([1, 2])"
    with StreamConsumerThread(orders) as follower:
        until_idle(seen, target)
        subprocess.run([sys.executable, "-c", program, target], check=True)
        follower.expect(1, 2)


def test_every_consumer_gets_every_event(store: Store, target: str, seen: ConsumerSpy) -> None:
    names = ["orders", "x" * 245, "é\"'%I$$;--"]
    with ExitStack() as stack:
        followers = {
            (name, consumer): stack.enter_context(
                StreamConsumerThread(store.stream(name), consumer)
            )
            for name in names
            for consumer in "ab"
        }
        for number in range(3):
            until_idle(seen, target, 6)
            for name in names:
                store.stream(name).publish([name, number])
            for (name, _), follower in followers.items():
                follower.expect(*([name, n] for n in range(number + 1)))


def test_jobs_in_a_queue_of_the_same_name_do_not_wake_the_consumer(
    store: Store, orders: Stream, target: str, seen: ConsumerSpy, monkeypatch: pytest.MonkeyPatch
) -> None:
    reads = []
    read = stream_consumer.StreamConsumer._read
    monkeypatch.setattr(
        stream_consumer.StreamConsumer, "_read", lambda self: reads.append(1) or read(self)
    )
    ignore_other_transactions(monkeypatch)
    queue = store.queue("orders")
    with StreamConsumerThread(orders):
        # SQLite's notifier wakes the consumer once more when it first sees where the stream ends.
        until(lambda: getattr(store._engine.notifier, "_last_offsets", True))
        until_idle(seen, target)
        # The job's arrival here shows that its notification has been dispatched.
        with Consumer(queue) as worker:
            until_idle(seen, target, 2)
            reads.clear()
            queue.enqueue(1)
            worker.expect(1)
            until_idle(seen, target, 2)
            assert reads == []


def test_polling_finds_an_event_whose_notification_was_lost(
    orders: Stream, target: str, seen: ConsumerSpy, store: Store, monkeypatch: pytest.MonkeyPatch
) -> None:
    with StreamConsumerThread(orders, poll_s=0.3) as follower:
        until_idle(seen, target)
        monkeypatch.setattr(store._engine.notifier, "wake", lambda queue: None)
        orders.publish(1)
        follower.expect(1)


# -- standby readers and offset changes ------------------------------------------------------------


@pytest.mark.slow
def test_a_standby_reader_takes_over_when_the_active_reader_stops(
    store: Store, orders: Stream, target: str, seen: ConsumerSpy, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(stream_consumer, "_LOCK_TTL_S", 3)
    with StreamConsumerThread(orders) as first:
        until_idle(seen, target)
        with StreamConsumerThread(orders) as second:
            until_idle(seen, target, 2)
            orders.publish_batch([1, 2])
            first.expect(1, 2)
            first.stop.set()
            first.join()
            orders.publish(3)
            second.expect(3)


@pytest.mark.slow
def test_a_reader_renews_its_lock_without_opening_a_connection(
    store: Store, orders: Stream, target: str, seen: ConsumerSpy, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Connecting for each renewal would be most of an idle reader's work."""
    monkeypatch.setattr(stream_consumer, "_LOCK_TTL_S", 3)
    made, session = [], store._engine.session
    locks = "alkstore.locks" if target.startswith("postgresql:") else "alkstore_locks"

    def expires_at() -> Any:
        return execute(store, f"SELECT expires_at FROM {locks}")

    with StreamConsumerThread(orders):
        until_idle(seen, target)
        monkeypatch.setattr(store._engine, "session", lambda: made.append(1) or session())
        before = expires_at()
        until(lambda: expires_at() > before)
        assert made == []


def test_an_idle_consumer_follows_an_offset_reset(
    orders: Stream, target: str, seen: ConsumerSpy
) -> None:
    orders.publish_batch([1, 2])
    with StreamConsumerThread(orders) as follower:
        follower.expect(1, 2)
        until_idle(seen, target)
        orders.save_offset("c", 0)
        orders.publish(3)
        follower.expect(1, 2, 1, 2, 3)


def test_a_busy_consumer_follows_an_offset_reset(orders: Stream, saves: list[int]) -> None:
    def work(event: Event) -> None:
        if len(follower.jobs) == 2:
            orders.save_offset("c", 0)

    with StreamConsumerThread(orders, work=work) as follower:
        orders.publish_batch([1, 2, 3])
        follower.expect(1, 2, 3, 1, 2, 3)


def test_a_busy_consumer_continues_after_being_unsubscribed(orders: Stream) -> None:
    def work(event: Event) -> None:
        if event.payload == 2:
            assert orders.unsubscribe("c")

    orders.publish_batch([1, 2, 3])
    with StreamConsumerThread(orders, work=work) as follower:
        follower.expect(1, 2, 3)
        until(lambda: orders.read("c") == [])
        orders.publish(4)
        follower.expect(1, 2, 3, 4)


def test_an_idle_consumer_continues_after_being_unsubscribed(
    orders: Stream, target: str, seen: ConsumerSpy
) -> None:
    orders.publish(1)
    with StreamConsumerThread(orders) as follower:
        follower.expect(1)
        until_idle(seen, target)
        assert orders.unsubscribe("c")
        orders.publish(2)
        follower.expect(1, 2)


class Unlucky(Exception):
    """Work that fails once."""


@pytest.mark.slow
@pytest.mark.parametrize("save_s", [0.0, 600.0])
def test_saving_the_offset_in_a_transaction_processes_each_event_once(
    store: Store, orders: Stream, monkeypatch: pytest.MonkeyPatch, save_s: float
) -> None:
    """This holds however often consume() saves the offset itself."""
    monkeypatch.setattr(stream_consumer, "_SAVE_INTERVAL_S", save_s)
    orders.publish_batch(range(20))
    letters, unlucky, stop = store.queue("letters"), {0, 7, 19}, StopToken()

    def work() -> None:
        events: Any = orders.consume("c", stop=stop)
        with closing(events):
            for event in events:
                with store.transaction() as tx:
                    assert orders.save_offset("c", event.offset, after=event.after, tx=tx)
                    letters.enqueue(event.payload, tx=tx)
                    if event.payload in unlucky:
                        unlucky.remove(event.payload)
                        raise Unlucky
                if event.payload == 19:
                    stop.set()

    while not stop.is_set():
        with suppress(Unlucky):
            work()
    assert [job.payload for job in letters.claim_batch("w", 100)] == list(range(20))


# -- shutdown --------------------------------------------------------------------------------------


def test_consume_raises_when_the_store_is_closed(
    store: Store, orders: Stream, target: str, seen: ConsumerSpy
) -> None:
    with StreamConsumerThread(orders, ends_with=StoreClosed):
        until_idle(seen, target)
        store.close()


@pytest.mark.parametrize("interrupt", [KeyboardInterrupt, SystemExit])
def test_the_offset_is_saved_when_a_read_is_interrupted(
    orders: Stream, saves: list[int], monkeypatch: pytest.MonkeyPatch, interrupt: type
) -> None:
    """The interrupt is a Ctrl-C, or a signal handler that exits the program."""

    def interrupted(reader: stream_consumer.StreamConsumer) -> None:
        raise interrupt

    orders.publish_batch([1, 2, 3])
    events: Any = orders.consume("c", batch=2)
    assert [next(events).payload for _ in range(2)] == [1, 2]
    monkeypatch.setattr(stream_consumer.StreamConsumer, "_read", interrupted)
    with pytest.raises(interrupt):
        next(events)
    assert [event.payload for event in orders.read("c")] == [3]


def test_consume_rejects_invalid_arguments(orders: Stream) -> None:
    for name in cast("list[str]", ["", "x" * 242, None]):
        with pytest.raises(InvalidName):
            orders.consume(name)
    with pytest.raises(InvalidOption):
        orders.consume("c", batch=0)
    with pytest.raises(InvalidOption):
        orders.consume("c", poll_s=0)
    with pytest.raises(TypeError):
        orders.consume("c", stop=cast("Any", threading.Event()))


def test_a_consume_iterator_cannot_be_used_in_a_forked_child(orders: Stream) -> None:
    orders.publish_batch([1, 2, 3])
    events: Any = orders.consume("c")
    with closing(events):
        assert next(events).payload == 1
        if (child := os.fork()) == 0:
            try:
                next(events)
            except AlkstoreError as error:
                os._exit(7 if "call consume() again" in str(error) else 8)
            os._exit(9)
        assert os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]) == 7
        assert next(events).payload == 2
    assert [event.payload for event in orders.read("c")] == [2, 3]


def test_async_consume_yields_events_and_saves_the_offset(target: str) -> None:
    async def follow() -> None:
        async with alkstore.open_async(target) as store:
            orders = store.stream("orders")
            await orders.publish_batch([1, None, 2])
            events: Any = orders.consume("c")
            async with aclosing(events):
                assert [(await anext(events)).payload for _ in range(3)] == [1, None, 2]
            assert [event.payload for event in await orders.read("c")] == [2]

    asyncio.run(follow())
