"""A TCP proxy that simulates network failures by silently dropping traffic."""

from __future__ import annotations

import socket
import threading
import time
from contextlib import suppress


class Proxy:
    """Forwards bytes in both directions, or drops them while `swallows` is true.

    While dropping, the proxy keeps connections open and accepts new ones, but nothing is answered.
    A connection that has lost a byte stays dead. Later connections work once `swallows` is false.
    """

    def __init__(self, host: str, port: int) -> None:
        self._server = (host, port)
        self.swallows = False
        self.connections = 0  # number accepted so far
        self._forwarded_at = 0.0
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.port: int = self._listener.getsockname()[1]
        self._sockets: list[socket.socket] = []
        self._dead: list[threading.Event] = []  # one per connection
        threading.Thread(target=self._accept, daemon=True).start()

    def __enter__(self) -> Proxy:
        return self

    def silence(self) -> None:
        """Silence existing connections but not later ones, like a firewall that loses its state."""
        for dead in self._dead:
            dead.set()

    def rests(self) -> bool:
        """Return True if nothing has been forwarded for half a second."""
        return time.monotonic() > self._forwarded_at + 0.5

    def __exit__(self, *_: object) -> None:
        for each in (self._listener, *self._sockets):
            with suppress(OSError):
                each.shutdown(socket.SHUT_RDWR)  # close() alone does not wake a blocked thread
            each.close()

    def _accept(self) -> None:
        with suppress(OSError):
            while True:
                client, _ = self._listener.accept()
                self.connections += 1
                server = socket.create_connection(self._server)
                self._sockets += [client, server]
                self._dead.append(dead := threading.Event())
                for ends in ((client, server), (server, client)):
                    threading.Thread(target=self._forward, args=(*ends, dead), daemon=True).start()

    def _forward(self, source: socket.socket, sink: socket.socket, dead: threading.Event) -> None:
        with suppress(OSError):
            while data := source.recv(65536):
                if self.swallows or dead.is_set():
                    dead.set()
                else:
                    sink.sendall(data)
                    self._forwarded_at = time.monotonic()
        with suppress(OSError):  # also after a reset
            if not dead.is_set():
                sink.shutdown(socket.SHUT_WR)
