"""The exactly-once loop of docs/guides/streams.md, with the changes that users make to it."""

import asyncio
import dataclasses
import itertools
import pickle
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import aclosing, closing, suppress

import psycopg
import pytest
from sqlalchemy import create_engine
from sqlalchemy.orm import Session
from sqlalchemy.pool import NullPool

import alkstore
from alkstore import AlkstoreError, StopToken
from alkstore._consume import stream as stream_consumer
from tests.python.helpers.consumers import StreamConsumerThread
from tests.python.helpers.waiting import until

EVENTS = range(24)
SKIPPED = {0, 1, 4, 5, 6, 7, 8, 13, 22}  # the first events, and a run across batches of 3
FAILING = {2, 9, 10, 14, 23}
EXPECTED = [number for number in EVENTS if number not in SKIPPED | FAILING]


@pytest.fixture
def orders(store):
    stream = store.stream("orders")
    stream.publish_batch(EVENTS)
    return stream


@pytest.fixture(autouse=True)
def no_periodic_save(monkeypatch):
    monkeypatch.setattr(stream_consumer, "_SAVE_INTERVAL_S", 600.0)


def to_the_end(stream, **options):
    stop = StopToken()
    for event in stream.consume("c", stop=stop, **options):
        if event.payload == EVENTS[-1]:
            stop.set()
        yield event


def effects(store):
    return [job.payload for job in store.queue("letters").claim_batch("w", 1000)]


def save(store, event, tx):
    return store.stream("orders").save_offset("c", event.offset, after=event.after, tx=tx)


def save_in_sql(store, event, tx):
    if hasattr(tx.connection, "pgconn"):
        sql = "SELECT 1 WHERE alkstore.save_offset('orders', 'c', %s, %s)"
    else:
        sql = """INSERT INTO alkstore_save_offset(stream, consumer, event_offset, after)
                 VALUES ('orders', 'c', ?, ?) RETURNING 1"""
    return bool(tx.connection.execute(sql, (event.offset, event.after)).fetchall())


def handle(store, event, saver=save):
    with store.transaction() as tx:
        if saver(store, event, tx):
            store.queue("letters").enqueue(event.payload, tx=tx)


@pytest.mark.slow
@pytest.mark.parametrize("saver", [save, save_in_sql])
@pytest.mark.parametrize(("batch", "save_s"), [(3, 600.0), (100, 600.0), (3, 0.0)])
@pytest.mark.sampled
def test_skipped_and_failed_events_do_not_affect_the_others(
    store, target, orders, monkeypatch, caplog, saver, batch, save_s
):
    monkeypatch.setattr(stream_consumer, "_SAVE_INTERVAL_S", save_s)
    delivered = []
    with alkstore.open(target) as other:
        for event in to_the_end(orders, batch=batch):
            delivered.append(event.payload)
            if event.payload in SKIPPED:
                continue
            with suppress(ZeroDivisionError), other.transaction() as tx:
                if saver(other, event, tx):
                    other.queue("letters").enqueue(event.payload, tx=tx)
                if event.payload in FAILING:
                    raise ZeroDivisionError
    assert effects(store) == EXPECTED
    assert delivered == list(EVENTS)
    assert orders.read("c") == []
    assert "save_offset" not in caplog.text


def test_the_loop_works_on_a_sqlalchemy_session(store, engine, target, orders):
    url = f"sqlite:///{target}" if engine == "sqlite" else target.replace("://", "+psycopg2://")
    with Session(create_engine(url, poolclass=NullPool)) as session:
        for event in to_the_end(orders, batch=3):
            if event.payload in SKIPPED:
                continue
            with suppress(ZeroDivisionError), session.begin():
                if save(store, event, session):
                    store.queue("letters").enqueue(event.payload, tx=session)
                if event.payload in FAILING:
                    raise ZeroDivisionError
    assert effects(store) == EXPECTED


@pytest.mark.slow
@pytest.mark.parametrize("first_end", ["commit", "rollback"])
def test_a_transaction_can_span_several_iterations(pg_url, first_end):
    with alkstore.open(pg_url) as store, psycopg.connect(pg_url) as own:
        orders, ends = store.stream("orders"), [getattr(own, first_end)]
        orders.publish_batch(EVENTS)
        for event in to_the_end(orders, batch=3):
            if event.payload in SKIPPED:
                continue
            if save(store, event, own):
                store.queue("letters").enqueue(event.payload, tx=own)
            if event.payload in (12, EVENTS[-1]):
                (ends.pop() if ends else own.commit)()
        assert effects(store) == [number for number in EVENTS if number not in SKIPPED]
        assert orders.read("c") == []


def test_the_async_loop_processes_each_event_once(store, target, orders):
    async def consume():
        async with alkstore.open_async(target) as opened:
            stream, stop = opened.stream("orders"), StopToken()
            async with aclosing(stream.consume("c", batch=3, stop=stop)) as events:
                async for event in events:
                    if event.payload == EVENTS[-1]:
                        stop.set()
                    if event.payload in SKIPPED:
                        continue
                    with suppress(ZeroDivisionError):
                        async with opened.transaction() as tx:
                            if await save(opened, event, tx):
                                await opened.queue("letters").enqueue(event.payload, tx=tx)
                            if event.payload in FAILING:
                                raise ZeroDivisionError

    asyncio.run(consume())
    assert effects(store) == EXPECTED
    assert orders.read("c") == []


@pytest.mark.slow
@pytest.mark.parametrize("saver", [save, save_in_sql])
@pytest.mark.parametrize("change", ["back", "forward", "unsubscribe"])
@pytest.mark.sampled
def test_the_loop_follows_an_operators_change_to_the_consumer(store, orders, saver, change):
    offsets = [event.offset for event in orders.read_after(0)]
    changes = {
        "back": (lambda: orders.save_offset("c", offsets[1]), [0, 1, 2, 3, 2, 3, *EVENTS[5:]]),
        "forward": (lambda: orders.save_offset("c", offsets[19]), [0, 1, 2, 3, *EVENTS[20:]]),
        "unsubscribe": (lambda: orders.unsubscribe("c"), [0, 1, 2, 3, *EVENTS[5:]]),
    }
    operate, expected = changes[change]
    operated = False
    for event in to_the_end(orders):
        if event.payload == 5 and not operated:
            operated = operate()
        if event.payload != 4:
            handle(store, event, saver)
    assert effects(store) == expected


@pytest.mark.slow
def test_two_active_readers_that_restart_process_each_event_once(
    store, target, orders, monkeypatch
):
    """Each reader has a lock of its own here, as when one has lost the lock without noticing."""
    names = itertools.count()
    monkeypatch.setattr(stream_consumer, "lock_name", lambda *_: f"lock {next(names)}")
    stop, start = StopToken(), threading.Barrier(2)

    def run(restart_every):
        with alkstore.open(target) as own:
            start.wait()
            while not stop.is_set():
                with closing(own.stream("orders").consume("c", batch=3, stop=stop)) as events:
                    for event in itertools.islice(events, restart_every):
                        if event.payload not in SKIPPED:
                            handle(own, event)

    orders.subscribe("c")
    with ThreadPoolExecutor(2) as pool:
        readers = [pool.submit(run, 4), pool.submit(run, 7)]
        try:
            until(lambda: orders.read("c") == [])
        finally:
            stop.set()
    assert [each.result() for each in readers] == [None, None]
    assert effects(store) == [number for number in EVENTS if number not in SKIPPED]


def test_a_loop_that_keeps_the_previous_offset_itself_gets_the_event_again(store, orders, caplog):
    offsets = [0, *(event.offset for event in orders.read_after(0))]

    def save_after_previous(store, event, tx):
        return orders.save_offset("c", event.offset, after=offsets[event.payload], tx=tx)

    for event in to_the_end(orders):
        if event.payload not in (5, 6):
            handle(store, event, save_after_previous)
    assert effects(store) == [number for number in EVENTS if number not in (5, 6)]
    assert caplog.text.count("delivering the event again") == 1


def test_a_save_that_always_returns_false_raises_and_keeps_the_event(orders):
    def consume():
        for event in to_the_end(orders):
            if event.payload >= 3:
                assert not orders.save_offset("c", event.offset, after=event.offset)

    with pytest.raises(AlkstoreError, match=r"call save_offset with after=event\.after"):
        consume()
    assert orders.read("c")[0].payload == 3


def test_a_rejected_save_of_an_earlier_event_is_logged(orders, caplog):
    with closing(orders.consume("c")) as events:
        first, _ = next(events), next(events)
        assert not orders.save_offset("c", first.offset, after=first.after)
    assert f"False for event {first.offset}, which consume() has already passed" in caplog.text


def test_a_plain_loop_makes_no_call_per_event(orders, monkeypatch):
    calls, make = [], stream_consumer.StreamConsumer._execute
    monkeypatch.setattr(
        stream_consumer.StreamConsumer,
        "_execute",
        lambda self, call: calls.append(1) or make(self, call),
    )
    events = [event for event in to_the_end(orders) if repr(event) and event in {event}]
    assert len(calls) == 6  # lock, subscribe, read, the first save, the last save, unlock
    assert list(map(dataclasses.astuple, events)) == list(
        map(dataclasses.astuple, orders.read_after(0))
    )


def test_a_copy_of_the_event_can_be_saved(store, orders):
    for event in to_the_end(orders):
        if event.payload not in SKIPPED:
            handle(store, pickle.loads(pickle.dumps(event)), save_in_sql)
    assert effects(store) == [number for number in EVENTS if number not in SKIPPED]


def test_consumers_with_colons_do_not_share_a_lock(store):
    first, second = store.stream("orders:eu"), store.stream("orders")
    first.publish(1)
    second.publish(2)
    with (
        StreamConsumerThread(first, "billing") as one,
        StreamConsumerThread(second, "eu:billing") as other,
    ):
        one.expect(1)
        other.expect(2)


def test_lock_names_are_distinct_and_only_ambiguous_ones_are_hashed():
    names = ["".join(name) for size in (1, 2, 3) for name in itertools.product("a:", repeat=size)]
    pairs = list(itertools.product(names, names))
    assert len({stream_consumer.lock_name(*pair) for pair in pairs}) == len(pairs)
    for stream, consumer in pairs:
        joined = f"{stream}:{consumer}"
        if joined[1:-1].count(":") == 1:
            assert stream_consumer.lock_name(stream, consumer) == f"stream:{joined}"


def test_the_longest_names_with_colons_still_work(store):
    stream = store.stream("é" * 120)
    stream.publish(1)
    with (
        StreamConsumerThread(stream, "a:bcde1") as one,
        StreamConsumerThread(stream, "a:bcde2") as other,
    ):
        one.expect(1)
        other.expect(1)
