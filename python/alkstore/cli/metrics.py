"""The command metrics."""

from __future__ import annotations

import argparse
import sys
from collections.abc import Callable, Iterable
from socket import AF_INET6
from socketserver import ThreadingMixIn
from threading import Thread
from typing import TYPE_CHECKING, Any
from wsgiref.simple_server import WSGIRequestHandler, WSGIServer, make_server

from ..errors import Unavailable
from ..ops.reading import reading
from ..ops.shared import Shared
from ..ops.text import printable
from ..stop import StopToken
from .common import Commands, add_command, add_url, complaint, failures, target
from .output import use_utf8

if TYPE_CHECKING:
    from prometheus_client.core import Metric

_ADDRESS = "127.0.0.1:9464"


def add(commands: Commands) -> None:
    command = add_command(
        commands,
        "metrics",
        _metrics,
        "print Prometheus metrics, or serve them over HTTP",
        ["alkstore metrics", "alkstore metrics --listen", "alkstore metrics --listen 0.0.0.0:9464"],
        grant="viewer",
    )
    command.add_argument(
        "--listen",
        type=_address,
        nargs="?",
        const=_address(_ADDRESS),
        metavar="HOST:PORT",
        help=f"serve http://HOST:PORT/metrics (default: {_ADDRESS}) until SIGTERM or SIGINT",
    )
    add_url(command)


def _address(text: str) -> tuple[str, int]:
    host, colon, port = text.rpartition(":")
    if not colon or not port.isdecimal() or int(port) > 65535:
        raise argparse.ArgumentTypeError(
            f"invalid address {text!r}: expected HOST:PORT, such as {_ADDRESS}"
        )
    return host.removeprefix("[").removesuffix("]"), int(port)


def _metrics(options: argparse.Namespace) -> Iterable[str]:
    where = target(options)
    try:
        from prometheus_client import CollectorRegistry, generate_latest, make_wsgi_app

        from ..ops.metrics import Metrics, metrics, without_counts
    except ImportError as error:
        hint = "the metrics command needs the Prometheus client: pip install prometheus-client"
        raise Unavailable(f"{hint} ({error})") from error

    def read() -> list[Metric]:
        with reading(where, options.schema) as views:
            return metrics(views)

    shared = Shared(read)
    text_format, open_metrics = CollectorRegistry(), CollectorRegistry()
    text_format.register(Metrics(shared))
    open_metrics.register(Metrics(lambda: without_counts(shared())))
    if options.listen is None:
        use_utf8()
        lines = generate_latest(text_format).decode().rstrip("\n").split("\n")
        # The format has no escape for control characters, so a program gets them as they are.
        return map(printable, lines) if sys.stdout.isatty() else lines
    _serve(options, _negotiating(make_wsgi_app(text_format), make_wsgi_app(open_metrics)))
    return []


def _negotiating(
    text_format: Callable[..., Any], open_metrics: Callable[..., Any]
) -> Callable[..., Any]:
    """Prefer the Prometheus text format, in which a histogram can have _count without _sum."""

    def app(environ: Any, start_response: Callable[..., Any]) -> Any:
        accepted = environ.get("HTTP_ACCEPT", "").split(",")
        others = [kind for kind in accepted if "application/openmetrics-text" not in kind]
        if not others:
            return open_metrics(environ, start_response)
        return text_format({**environ, "HTTP_ACCEPT": ",".join(others)}, start_response)

    return app


def _serve(options: argparse.Namespace, app: Callable[..., Any]) -> None:
    """A reading that fails is a scrape that fails: Prometheus then says `up 0`, and so do we."""

    def honest(environ: Any, start_response: Callable[..., Any]) -> Any:
        try:
            return app(environ, start_response)
        except failures() as error:
            says = complaint(error, options)
            print(says, file=sys.stderr)
            start_response("503 Service Unavailable", [("Content-Type", "text/plain")])
            return [f"{says}\n".encode()]

    host, port = options.listen
    try:
        server = make_server(host, port, honest, _Server6 if ":" in host else _Server, _Silent)
    except OSError as error:
        raise Unavailable(f"cannot listen on {host}:{port}: {error.strerror}") from error
    stop = StopToken.on_signals()
    with server:
        Thread(target=server.serve_forever, daemon=True).start()
        stop.wait()
        server.shutdown()


class _Server(ThreadingMixIn, WSGIServer):
    daemon_threads = True


class _Server6(_Server):
    address_family = AF_INET6


class _Silent(WSGIRequestHandler):
    def log_message(self, format: str, *args: Any) -> None:
        """Scrapes are no news."""
