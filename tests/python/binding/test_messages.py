"""Store.notify and Store.listen on both engines."""

import asyncio
import os
import subprocess
import sys
import threading
from collections.abc import Iterator
from contextlib import aclosing, suppress
from typing import Any, cast

import pytest

import alkstore
from alkstore import (
    AlkstoreError,
    InvalidName,
    InvalidPayload,
    RawJson,
    StopToken,
    Store,
    StoreClosed,
)
from tests.python.helpers.consumers import Consumer, ConsumerSpy, until_idle

pytestmark = pytest.mark.sync_only


def take(messages: Iterator[Any], n: int) -> list[Any]:
    return [next(messages) for _ in range(n)]


def test_a_listener_receives_only_messages_sent_after_listen(store: Store, target: str) -> None:
    store.notify("prices", "before")
    messages = store.listen("prices")
    store.notify("other", "elsewhere")
    store.notify("prices", {"id": 7})
    store.notify("prices", None)
    with alkstore.open(target) as other:
        other.notify("prices", "of another connection")
    assert take(messages, 3) == [{"id": 7}, None, "of another connection"]
    late = store.listen("prices")
    store.notify("prices", "é\ud800")
    assert next(messages) == next(late) == "é\ud800"


def test_a_message_is_sent_when_its_transaction_commits(store: Store) -> None:
    messages = store.listen("prices")
    with suppress(ZeroDivisionError), store.transaction() as tx:
        store.notify("prices", "rolled back", tx=tx)
        raise ZeroDivisionError
    with store.transaction() as tx:
        store.notify("prices", 1, tx=tx)
        store.notify("prices", 2, tx=tx)
    assert take(messages, 2) == [1, 2]


def test_a_listener_receives_messages_from_another_process(store: Store, target: str) -> None:
    messages = store.listen("prices")
    program = "import sys, alkstore\nwith alkstore.open(sys.argv[1]) as store:"
    program += " store.notify('prices', 1)"
    subprocess.run([sys.executable, "-c", program, target], check=True)
    assert next(messages) == 1


def test_every_listener_receives_every_message(store: Store) -> None:
    names = ["prices", "x" * 255, "é\"'%I$$;--"]
    listeners = [(name, store.listen(name)) for name in names for _ in range(2)]
    for number in range(3):
        for name in names:
            store.notify(name, [name, number])
    for name, messages in listeners:
        assert take(messages, 3) == [[name, number] for number in range(3)]


def test_a_channel_and_a_queue_of_the_same_name_are_independent(
    store: Store, target: str, seen: ConsumerSpy
) -> None:
    messages = store.listen("prices")
    with Consumer(store.queue("prices")) as consumer:
        for number in range(3):
            until_idle(seen, target)
            store.notify("prices", number)
            store.queue("prices").enqueue(number)
            consumer.expect(*range(number + 1))
    assert take(messages, 3) == [0, 1, 2]


def test_setting_the_stop_token_ends_listen(store: Store) -> None:
    stop = StopToken()
    messages = store.listen("prices", stop=stop)
    store.notify("prices", 1)
    assert next(messages) == 1
    threading.Timer(0.1, stop.set).start()
    assert list(messages) == []
    assert list(store.listen("prices", stop=stop)) == []


def test_listen_raises_when_the_store_is_closed(target: str) -> None:
    with alkstore.open(target) as store:
        messages = store.listen("prices")
        threading.Timer(0.1, store.close).start()
        with pytest.raises(StoreClosed):
            next(messages)
    with pytest.raises(StoreClosed):
        store.listen("prices")


def test_an_undecodable_message_is_logged_and_skipped(
    store: Store, caplog: pytest.LogCaptureFixture
) -> None:
    messages = store.listen("prices")
    store.notify("prices", RawJson("1" * 5000))  # more digits than Python reads
    store.notify("prices", 1)
    assert next(messages) == 1
    [message] = caplog.messages
    assert message.startswith("skipped a message on channel 'prices': cannot decode the payload")


def test_notify_and_listen_reject_invalid_arguments(store: Store) -> None:
    for name in cast("list[str]", ["", "__alkstore_x", "x" * 256, "a\0b", 7]):
        with pytest.raises(InvalidName):
            store.notify(name, 1)
        with pytest.raises(InvalidName):
            store.listen(name)
    for payload in (object(), RawJson("{"), "x" * 7998):
        with pytest.raises(InvalidPayload):
            store.notify("prices", payload)
    with pytest.raises(TypeError):
        store.listen("prices", stop=cast("Any", threading.Event()))


def test_a_listener_cannot_be_used_in_a_forked_child(store: Store) -> None:
    messages = store.listen("prices")
    store.notify("prices", 1)
    assert next(messages) == 1
    if (child := os.fork()) == 0:
        try:
            next(messages)
        except AlkstoreError as error:
            os._exit(7 if "call listen() again" in str(error) else 8)
        os._exit(9)
    assert os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]) == 7
    store.notify("prices", 2)
    assert next(messages) == 2


def test_an_async_listener_receives_messages(target: str) -> None:
    """Listening starts at the first `anext`, so the test sends messages until one arrives."""

    async def listen() -> None:
        async with alkstore.open_async(target) as store:
            prices: Any = store.listen("prices")
            async with aclosing(prices):
                first = asyncio.ensure_future(anext(prices))
                while not first.done():
                    await store.notify("prices", None)
                    await asyncio.sleep(0)
                assert await first is None
                await store.notify("prices", "last")
                while await anext(prices) != "last":
                    pass

    asyncio.run(listen())
