"""The limit on the messages that a listener has not read yet."""

import asyncio

import pytest

import alkstore
from alkstore import AlkstoreError
from alkstore._engines import notifier
from tests.python.helpers.waiting import until

pytestmark = pytest.mark.sync_only

TEXT = "x" * 7900
FITTING = 2**20 // 8000


@pytest.fixture(autouse=True)
def small_limit(monkeypatch):
    monkeypatch.setattr(notifier, "MAX_UNREAD_MIB", 1)


def send(store, count):
    with store.transaction() as tx:
        for number in range(count):
            store.notify("prices", [number, TEXT], tx=tx)


def overflow(store, listening_store):
    send(store, 2 * FITTING)
    [listener] = listening_store._engine.notifier._all_listeners
    until(lambda: listener.has_overflowed)


def test_a_listener_yields_what_it_has_kept_and_then_raises(store):
    messages, numbers = store.listen("prices"), []
    overflow(store, store)
    with pytest.raises(AlkstoreError, match="messages on channel 'prices' were dropped"):
        numbers.extend(number for number, _ in messages)
    assert numbers == list(range(FITTING))
    assert not store._engine.notifier._all_listeners


def test_an_async_listener_raises_too(store, target):
    async def read():
        async with alkstore.open_async(target) as listening:
            messages = listening.listen("prices")
            first = asyncio.ensure_future(anext(messages))
            while not (await asyncio.wait([first], timeout=0.02))[0]:
                store.notify("prices", "are you there?")
            await asyncio.to_thread(overflow, store, listening)
            async for _ in messages:
                pass

    with pytest.raises(AlkstoreError, match="were dropped"):
        asyncio.run(read())


def test_messages_that_were_read_do_not_count(store):
    messages = store.listen("prices")
    for _ in range(3):
        send(store, FITTING)
        assert [next(messages)[0] for _ in range(FITTING)] == list(range(FITTING))
