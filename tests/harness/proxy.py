"""A loopback proxy for PostgreSQL that adds latency, and delays, holds, cuts or drops traffic.

    with Proxy("127.0.0.1", port) as proxy, alkstore.open(proxy.url(pg_url)) as store:
        lost = proxy.cut_reply(b"a payload")  # the claim commits, but its reply is lost
        ...
        lost.wait()

        late = proxy.hold_request(b"claim")  # the claim arrives after its client has given up
        late.wait()
        late.disconnect_client()
        ...
        late.deliver()
        late.wait_for_reply()

Each hook catches one message: the first that matches and that no earlier hook catches. A pattern
is a function of the `Message`, or bytes to look for in its `data` and `sql`. Hooks see only
requests that execute a statement and the replies to them, so they never catch a login, or the
request that prepares a statement. They do not work with TLS.
"""

import socket
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass
from urllib.parse import urlsplit

TIMEOUT_S = 60
_READY_FOR_QUERY = b"Z\0\0\0\5"  # followed by the transaction status


@dataclass
class Message:
    """A request or a reply. A long reply can consist of several messages."""

    data: bytes
    sql: bytes  # the statements that the request executes, including prepared ones
    request: Message | None = None  # for a reply, the request that it answers

    @property
    def ends_reply(self) -> bool:
        return self.data[-6:-1] == _READY_FOR_QUERY

    @property
    def ends_transaction(self) -> bool:
        """True for the end of a reply that leaves no transaction open."""
        return self.data.endswith(_READY_FOR_QUERY + b"I")


Pattern = bytes | Callable[[Message], bool]


class Hook:
    """Catches one message, and holds it until `deliver` or `cut` is called.

    Those and `disconnect_client` can also be called in advance. A reply is caught only once the
    server has sent all of it, so a statement outside a transaction block has committed by then.
    """

    def __init__(self, pattern: Pattern, *, reply: bool, delay_s: float = 0) -> None:
        self.message: Message | None = None
        self.reply: Message | None = None  # the end of the server's reply to a delivered request
        self.caught = threading.Event()
        self.answered = threading.Event()
        self._pattern, self._for_reply, self._delay_s = pattern, reply, delay_s
        self._link: _Link | None = None
        self._disconnects = self._delivers = False
        self._last_message = b""
        self._decided = threading.Event()

    def wait(self) -> Message:
        """Wait until the hook has caught a message, and return it."""
        if not self.caught.wait(TIMEOUT_S):
            raise TimeoutError(f"no message matched {self._pattern!r}")
        assert self.message
        return self.message

    def wait_for_reply(self) -> Message:
        """Wait until the server has answered the delivered request, even if the client is gone."""
        if not self.answered.wait(TIMEOUT_S):
            raise TimeoutError("the server did not answer the request")
        assert self.reply
        return self.reply

    def deliver(self) -> Hook:
        """Pass the message on."""
        self._delivers = True
        self._decided.set()
        return self

    def cut(self) -> Hook:
        """Discard the message, and close both sides of its connection."""
        self._decided.set()
        return self

    def end_session(self, code: str, text: str) -> Hook:
        """Like `cut`, but first send the client a fatal error, as a pooler does."""
        self._last_message = _fatal_error(code, text)
        return self.cut()

    def disconnect_client(self) -> Hook:
        """Close only the client's side, so that a held request can still be delivered."""
        self._disconnects = True
        if self._link:
            self._link.disconnect_client()
        return self

    def _matches(self, message: Message) -> bool:
        if self._for_reply != (message.request is not None):
            return False
        if isinstance(self._pattern, bytes):
            return self._pattern in message.data or self._pattern in message.sql
        return self._pattern(message)

    def _hold(self, message: Message, link: _Link) -> bool:
        """Block until the message's fate is decided. Return True to pass it on."""
        self.message, self._link = message, link
        if self._disconnects:
            link.disconnect_client()
        self.caught.set()
        self._decided.wait()
        time.sleep(self._delay_s)
        if self._last_message:
            link.client.sendall(self._last_message)
        return self._delivers


class _Link:
    """One proxied connection."""

    def __init__(self, client: socket.socket, server: socket.socket) -> None:
        self.client, self.server = client, server
        self.dead = False  # it has dropped a byte
        self.client_gone = False
        self.request = Message(b"", b"")  # the latest that was passed on
        self.awaiting_reply: Hook | None = None
        self._prepared: dict[bytes, bytes] = {}
        for each in (client, server):
            each.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

    def disconnect_client(self) -> None:
        self.client_gone = True
        _shut_down(self.client)

    def cut(self) -> None:
        self.disconnect_client()
        _shut_down(self.server)

    def requests(self) -> Iterator[Message]:
        """Yield what the client sends, split where it starts to wait for a reply."""
        buffer, position, statements, encrypted = bytearray(), 0, [], False
        while data := self.client.recv(1 << 20):
            encrypted = encrypted or (not buffer and data[0] == 0x16)  # a TLS handshake
            if encrypted:
                yield Message(data, b"")
                continue
            buffer += data
            while len(buffer) >= position + 5:
                kind = buffer[position]
                start = position + (kind != 0)  # the messages that open a session have no type
                end = start + int.from_bytes(buffer[start : start + 4])
                if len(buffer) < end:
                    break
                if kind in b"PBQ":
                    first, second, *_ = *bytes(buffer[start + 4 : end]).split(b"\0", 2), b""
                    if kind == ord("P"):  # Parse: a statement's name and text
                        self._prepared[first] = second
                    elif kind == ord("B"):  # Bind: a portal's name and a statement's name
                        statements.append(self._prepared.get(second, b""))
                    else:
                        statements.append(first)
                position = end
                if kind not in b"PBDEC":  # those are followed by Sync or Flush
                    yield Message(bytes(buffer[:end]), b"; ".join(statements))
                    del buffer[:end]
                    position, statements = 0, []


class Proxy:
    """Forwards bytes in both directions, or drops them while `swallows` is true.

    While dropping, the proxy keeps connections open and accepts new ones, but nothing is answered.
    A connection that has lost a byte stays dead. Later connections work once `swallows` is false.

    `latency_s` returns the delay of each message, in either direction. `observer` is called with
    each message that has been passed on.
    """

    def __init__(
        self,
        host: str,
        port: int,
        *,
        latency_s: Callable[[], float] | None = None,
        observer: Callable[[Message], object] | None = None,
    ) -> None:
        self._server = (host, port)
        self.latency_s, self.observer = latency_s, observer
        self.swallows = False
        self.refusal = ""  # if set, every login fails with this message
        self.connections = 0  # number accepted so far
        self._forwarded_at = 0.0
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.port: int = self._listener.getsockname()[1]
        self._links: list[_Link] = []
        self._hooks: list[Hook] = []
        self._armed: list[Hook] = []  # the hooks that have caught nothing yet
        self._lock = threading.Lock()
        threading.Thread(target=self._accept, daemon=True).start()

    def __enter__(self) -> Proxy:
        return self

    def __exit__(self, *_: object) -> None:
        ends = [end for link in self._links for end in (link.client, link.server)]
        for each in (self._listener, *ends):
            _shut_down(each)  # close() alone does not wake a blocked thread
            each.close()
        for hook in self._hooks:
            hook.cut()

    def url(self, url: str) -> str:
        """Return `url` with the proxy's address in place of the server's."""
        parts = urlsplit(url)
        user = "".join(parts.netloc.rpartition("@")[:2])
        return parts._replace(netloc=f"{user}127.0.0.1:{self.port}").geturl()

    def silence(self) -> None:
        """Silence existing connections but not later ones, like a firewall that loses its state."""
        for link in self._links:
            link.dead = True

    def rests(self) -> bool:
        """Return True if nothing has been forwarded for half a second."""
        return time.monotonic() > self._forwarded_at + 0.5

    # -- Hooks for one message

    def hold_request(self, pattern: Pattern = b"") -> Hook:
        return self._arm(Hook(pattern, reply=False))

    def hold_reply(self, pattern: Pattern = b"") -> Hook:
        return self._arm(Hook(pattern, reply=True))

    def cut_request(self, pattern: Pattern = b"") -> Hook:
        return self._arm(Hook(pattern, reply=False).cut())

    def cut_reply(self, pattern: Pattern = b"") -> Hook:
        return self._arm(Hook(pattern, reply=True).cut())

    def delay_request(self, pattern: Pattern, seconds: float) -> Hook:
        return self._arm(Hook(pattern, reply=False, delay_s=seconds).deliver())

    def delay_reply(self, pattern: Pattern, seconds: float) -> Hook:
        return self._arm(Hook(pattern, reply=True, delay_s=seconds).deliver())

    def disarm(self, hook: Hook) -> bool:
        """Remove a hook. Return False if it has already caught a message."""
        with self._lock:
            if armed := hook in self._armed:
                self._armed.remove(hook)
            return armed

    def _arm(self, hook: Hook) -> Hook:
        with self._lock:
            self._hooks.append(hook)
            self._armed.append(hook)
        return hook

    def _hook_for(self, message: Message) -> Hook | None:
        with self._lock:
            for hook in self._armed if message.sql else ():
                if hook._matches(message):
                    self._armed.remove(hook)
                    return hook
        return None

    # -- Forwarding

    def _accept(self) -> None:
        with suppress(OSError):
            while True:
                client, _ = self._listener.accept()
                self.connections += 1
                self._links.append(link := _Link(client, socket.create_connection(self._server)))
                for forward in (self._forward_requests, self._forward_replies):
                    threading.Thread(target=forward, args=(link,), daemon=True).start()

    def _forward_requests(self, link: _Link) -> None:
        with suppress(OSError):
            for message in link.requests():
                if self._drops(link):
                    continue
                if self.refusal and message.data[0] == 0 and b"user\0" in message.data:
                    link.client.sendall(_fatal_error("XX000", self.refusal))
                    return link.cut()
                if hook := self._hook_for(message):
                    if not hook._hold(message, link):
                        return link.cut()
                    link.awaiting_reply = hook
                link.request = message
                self._send(message, link.server)
        # After disconnect_client, the server's side stays open until the reply arrives, because
        # PgBouncer discards the request of a client that has left.
        if not link.dead and not (link.client_gone and link.awaiting_reply):
            _shut_down(link.server, socket.SHUT_WR)
        return None

    def _forward_replies(self, link: _Link) -> None:
        with suppress(OSError):
            while data := link.server.recv(1 << 20):
                if self._drops(link):
                    continue
                message = Message(data, link.request.sql, link.request)
                if hook := self._hook_for(message):
                    while not message.ends_reply and (data := link.server.recv(1 << 20)):
                        message.data += data
                if message.ends_reply and (awaiting := link.awaiting_reply):
                    link.awaiting_reply, awaiting.reply = None, message
                    awaiting.answered.set()
                if hook and not hook._hold(message, link):
                    return link.cut()
                if not link.client_gone:
                    self._send(message, link.client)
                elif message.ends_reply:
                    return link.cut()
        if not link.dead:
            _shut_down(link.client, socket.SHUT_WR)
        return None

    def _drops(self, link: _Link) -> bool:
        link.dead = link.dead or self.swallows
        return link.dead

    def _send(self, message: Message, sink: socket.socket) -> None:
        if self.latency_s:
            time.sleep(self.latency_s())
        sink.sendall(message.data)
        self._forwarded_at = time.monotonic()
        if self.observer:
            self.observer(message)


def _fatal_error(code: str, text: str) -> bytes:
    fields = f"SFATAL\0C{code}\0M{text}\0\0".encode()
    return b"E" + (len(fields) + 4).to_bytes(4) + fields


def _shut_down(end: socket.socket, how: int = socket.SHUT_RDWR) -> None:
    with suppress(OSError):  # also after a reset
        end.shutdown(how)
