"""Messages: the calls of a store that send them, and listen."""

from __future__ import annotations

import os
from collections.abc import AsyncIterator, Generator, Iterator
from functools import partial
from typing import Any, overload

from .calls import Call
from .calls.arguments import payload_text, public_name
from .calls.called import called
from .calls.payloads import MESSAGE_LIMIT, byte_size
from .calls.rows import decoded
from .calls.transaction import Awaited, Blocking, Tx
from .engines.engine import Opened
from .errors import AlkstoreError, InvalidPayload, Unavailable
from .stop import Bell, StopToken, UntilStopped, token


class MessageCalls(Opened[Tx]):
    """The calls of a store on messages. A message reaches those who listen when it is sent."""

    @called
    def notify(self, channel: str, payload: Any, *, tx: Tx | None = None) -> Call[None]:
        """Send a message to all who listen on the channel, when the transaction commits.

        payload: a value that json can encode, or RawJson text, of at most 7999 bytes as JSON.
        Nobody gets it later: what must arrive is enqueued, or published in a stream. SQL: notify.
        Raises InvalidName, InvalidPayload.
        """
        channel = public_name("channel", channel)
        text = payload_text(payload)
        if (size := byte_size(text)) > MESSAGE_LIMIT:
            raise InvalidPayload(
                f"invalid_payload: a message can have at most {MESSAGE_LIMIT} bytes, and this one "
                f"has {size}. Send a reference to the data, or publish it in a stream."
            )
        return self._calls.notify(channel, text).within(tx)

    @overload
    def listen(
        self: MessageCalls[Blocking], channel: str, *, stop: StopToken | None = ...
    ) -> Iterator[Any]: ...
    @overload
    def listen(
        self: MessageCalls[Awaited], channel: str, *, stop: StopToken | None = ...
    ) -> AsyncIterator[Any]: ...
    def listen(self, channel: str, *, stop: StopToken | None = None) -> Any:
        """The payloads of the messages on a channel as they come, for ever or until the stop.

        It gives what is sent after this call, which waits for the database if that is away; of an
        AsyncStore, what is sent after the first `anext`. Whatever is sent while the connection is
        lost is not heard. Raises InvalidName, Unavailable behind a pooler that gives each
        transaction another session, StoreClosed, and TypeError for a stop that is no StopToken.
        """
        listen = partial(_listen, self, public_name("channel", channel))
        return self._iterate(UntilStopped(listen, token(stop)))


def _listen(store: Opened[Any], channel: str, stop: StopToken) -> Generator[Any, None, None]:
    messages = _messages(store, channel, stop)
    next(messages, None)  # which is none, but from now on they come
    return messages


def _messages(store: Opened[Any], channel: str, stop: StopToken) -> Generator[Any, None, None]:
    engine, process, bell = store._engine, os.getpid(), Bell()
    with engine.wakes.listen(channel, bell) as listener, stop._rings(bell.ring):
        while listener.hears is None and not stop.is_set():
            bell.wait()
            _ = store._engine  # raises when it is closed
        if listener.hears is False:
            raise Unavailable(
                f"cannot listen on channel {channel!r} through a connection pooler in transaction "
                "mode: connect directly to PostgreSQL, or use session mode"
            )
        yield None
        while not stop.is_set():
            if os.getpid() != process:
                raise AlkstoreError(
                    "this iterator was created before the process forked: "
                    "call listen() again in the child process"
                )
            if not listener.messages:
                bell.wait()
                _ = store._engine
                continue
            try:
                payload = decoded(listener.messages.popleft(), "the message")
            except InvalidPayload as error:
                engine.complain("skipped a message on channel %r: %s", channel, error)
            else:
                yield payload
