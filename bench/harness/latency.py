"""A proxy that puts a network's delay between a client and PostgreSQL.

The tests' proxy sleeps once for each message, which would add further delay to long replies and to
clients that send several requests without waiting. This one delays every byte by the same time.
"""

import multiprocessing
import select
import socket
import time
from collections import deque
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from urllib.parse import urlsplit

ROUND_TRIP_S = 0.005
# The worker that is measured over this network has so many handlers, and a job waits this long.
HANDLERS, JOB_S = 50, 0.05


@contextmanager
def distant(url: str, round_trip_s: float | None = None) -> Iterator[str]:
    """Yield the URL through a proxy, whose own process keeps it from competing for the GIL."""
    port = urlsplit(url).port or 0
    with socket.create_server(("127.0.0.1", 0)) as listener:
        context = multiprocessing.get_context("fork")
        delay_s = (round_trip_s or ROUND_TRIP_S) / 2
        process = context.Process(target=_forward, args=(listener, port, delay_s), daemon=True)
        process.start()
        try:
            yield url.replace(f":{port}/", f":{listener.getsockname()[1]}/")
        finally:
            process.kill()
            process.join()


def _forward(listener: socket.socket, port: int, delay_s: float) -> None:
    other_end: dict[socket.socket, socket.socket] = {}  # by the sockets that are still readable
    delayed: deque[tuple[float, socket.socket, bytes]] = deque()
    while True:
        # Unlike poll() and epoll(), select() does not round its timeout up to a millisecond.
        timeout_s = max(0, delayed[0][0] - time.monotonic()) if delayed else None
        for source in select.select([listener, *other_end], [], [], timeout_s)[0]:
            if source is listener:
                client, server = listener.accept()[0], socket.create_connection(("127.0.0.1", port))
                other_end |= {client: server, server: client}
                for each in (client, server):
                    each.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                continue
            data = b""
            with suppress(ConnectionError):
                data = source.recv(1 << 16)
            sink = other_end[source] if data else other_end.pop(source)
            delayed.append((time.monotonic() + delay_s, sink, data))
        while delayed and delayed[0][0] <= time.monotonic():
            _, sink, data = delayed.popleft()
            with suppress(OSError):
                if data:
                    sink.sendall(data)
                else:
                    sink.shutdown(socket.SHUT_WR)
