"""Publishing, reading, saving offsets and trimming streams, on both engines."""

from contextlib import suppress
from datetime import timedelta
from typing import Any, cast

import pytest

import alkstore
from alkstore import (
    Event,
    InvalidName,
    InvalidOption,
    InvalidPayload,
    RawJson,
    Store,
    StoreClosed,
    Stream,
)
from tests.python.helpers.clock import START, Clock


@pytest.fixture
def orders(store: Store) -> Stream:
    return store.stream("orders")


def payloads(events: list[Event]) -> list[Any]:
    return [event.payload for event in events]


def test_a_consumer_resumes_from_its_saved_offset(orders: Stream, clock: Clock) -> None:
    assert orders.subscribe("billing") is True
    assert orders.subscribe("billing") is False
    assert orders.publish({"id": 7}) is None  # type: ignore[func-returns-value]
    clock.advance(60)
    orders.publish_batch([8, None, "é\ud800"])
    first, second, third, fourth = orders.read("billing")
    assert (first.stream, first.payload, first.payload_text) == ("orders", {"id": 7}, '{"id": 7}')
    assert (first.published_at, second.published_at) == (START, START + timedelta(seconds=60))
    assert (second.payload, third.payload, fourth.payload) == (8, None, "é\ud800")
    assert 0 == first.after < first.offset == second.after < second.offset == third.after
    assert orders.last_offset() == fourth.offset

    assert orders.save_offset("billing", second.offset, after=first.after) is True
    assert orders.save_offset("billing", second.offset, first.after) is False
    assert orders.read("billing", 1) == [third]
    assert orders.save_offset("billing", 0) is True
    assert payloads(orders.read("billing", 2)) == [{"id": 7}, 8]
    assert orders.unsubscribe("billing") is True
    assert orders.unsubscribe("billing") is False
    assert orders.save_offset("billing", 0) is False
    assert orders.read("billing") == []


def test_reading_can_start_after_any_offset(store: Store, orders: Stream) -> None:
    assert orders.last_offset() == 0
    orders.publish(1)
    store.stream("other").publish("other")
    orders.publish_batch([2, 3])
    first, second, third = orders.read_after(0)
    assert [event.after for event in (first, second, third)] == [0, first.offset, second.offset]
    assert orders.read_after(first.offset, 1) == [second]
    assert orders.read_after(third.offset) == []
    assert orders.subscribe("late", second.offset) is True
    assert orders.read("late") == [third]


@pytest.mark.slow
@pytest.mark.parametrize("n", [0, -1, 2, 100, None])
@pytest.mark.sampled
def test_read_returns_at_most_n_events(orders: Stream, n: int | None) -> None:
    orders.publish_batch(range(101))
    orders.subscribe("c")
    expected = list(range(100 if n is None else max(n, 0)))
    assert payloads(orders.read("c", n)) == expected
    assert payloads(orders.read_after(0, n)) == expected


def test_publish_and_save_offset_are_transactional(store: Store, orders: Stream) -> None:
    orders.subscribe("c")
    with store.transaction() as tx:
        orders.publish(1, tx=tx)
        orders.publish_batch([2, RawJson(" 3 ")], tx=tx)
    with suppress(ZeroDivisionError), store.transaction() as tx:
        orders.publish(4, tx=tx)
        orders.save_offset("c", orders.read("c", tx=tx)[0].offset, tx=tx)
        raise ZeroDivisionError
    events = orders.read("c")
    assert [event.payload_text for event in events] == ["1", "2", " 3 "]
    with store.transaction() as tx:
        assert orders.save_offset("c", events[1].offset, after=events[0].after, tx=tx) is True
    assert orders.read("c") == events[2:]


def test_publish_batch_is_atomic(orders: Stream) -> None:
    with pytest.raises(InvalidPayload):
        orders.publish_batch([1, RawJson("{")])
    with pytest.raises(InvalidPayload):
        orders.publish_batch([1, object()])
    orders.publish_batch([])
    orders.publish_batch([RawJson(" 1 "), RawJson('{"b":1, "a":1.0}')])
    assert [event.payload_text for event in orders.read_after(0)] == [" 1 ", '{"b":1, "a":1.0}']


def test_trim_deletes_only_events_that_all_consumers_have_read(orders: Stream) -> None:
    orders.publish_batch(range(4))
    first, second, _, fourth = orders.read_after(0)
    assert orders.trim_to() == 0
    assert orders.trim_to(first.offset) == 1
    orders.subscribe("c", after=second.offset)
    assert orders.trim_to(fourth.offset) == 1
    assert orders.trim_to() == 0
    assert payloads(orders.read_after(0)) == [2, 3]


def test_invalid_stream_and_consumer_names_are_rejected(store: Store, orders: Stream) -> None:
    for name in cast("list[str]", ["", "__alkstore_x", "x" * 256, "a\0b", "\ud800", 7, None]):
        with pytest.raises(InvalidName):
            store.stream(name)
        if name != "__alkstore_x":
            with pytest.raises(InvalidName):
                orders.subscribe(name)
            with pytest.raises(InvalidName):
                orders.unsubscribe(name)
            with pytest.raises(InvalidName):
                orders.save_offset(name, 0)
    assert orders.subscribe("__alkstore_x") is True
    assert repr(orders) == "<alkstore.Stream 'orders'>"


def test_invalid_offsets_are_rejected(orders: Stream) -> None:
    orders.publish(1)
    orders.subscribe("c")
    last = orders.last_offset()
    for offset in cast("list[int]", [-1, last + 1000, 2**63, 1.5, "1", True]):
        with pytest.raises(InvalidOption):
            orders.subscribe("d", after=offset)
        with pytest.raises(InvalidOption):
            orders.save_offset("c", offset)
    for offset in cast("list[int]", [2**63, 1.5, "1", True]):
        with pytest.raises(InvalidOption):
            orders.trim_to(offset)
        with pytest.raises(InvalidOption):
            orders.read_after(offset)
        with pytest.raises(InvalidOption):
            orders.read("c", offset)
        with pytest.raises(InvalidOption):
            orders.save_offset("c", last, after=offset)
    with pytest.raises(InvalidOption):
        orders.save_offset("c", cast("int", None))


def test_a_closed_store_publishes_nothing(target: str) -> None:
    with alkstore.open(target) as store:
        orders = store.stream("orders")
    with pytest.raises(StoreClosed):
        orders.publish(1)
