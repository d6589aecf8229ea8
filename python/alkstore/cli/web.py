"""The command web."""

from __future__ import annotations

import argparse
from collections.abc import Iterable

from ..errors import Unavailable
from .common import Commands, Misused, add_command, add_url, target, views

_LOOPBACK = ("127.0.0.1", "localhost")


def add(commands: Commands) -> None:
    command = add_command(
        commands,
        "web",
        _web,
        "show the queues in a browser: what is wrong, and what mends it",
        ["alkstore web", "alkstore web --write --port 8761"],
        grant="viewer",
    )
    command.add_argument(
        "--write",
        action="store_true",
        help="also run dead jobs again, discard, cancel, sweep, pause, resume and fire",
    )
    command.add_argument(
        "--no-payloads", action="store_true", help="do not show what the jobs carry"
    )
    command.add_argument(
        "--port", type=_port, default=8760, metavar="N", help="where to listen (default: 8760)"
    )
    command.add_argument(
        "--host",
        default="127.0.0.1",
        metavar="ADDRESS",
        help="the address to listen on (default: 127.0.0.1, for this machine alone)",
    )
    command.add_argument(
        "--behind-login",
        action="store_true",
        help="let in everybody who can reach it: a proxy in front of it asks who they are",
    )
    add_url(command)


def _port(text: str) -> int:
    if not text.isdecimal() or int(text) > 65535:
        raise argparse.ArgumentTypeError(f"not a port: {text!r}")
    return int(text)


def _web(options: argparse.Namespace) -> Iterable[str]:
    if options.host not in _LOOPBACK and not options.behind_login:
        says = "say --behind-login if a proxy asks them for one"
        raise Misused(f"--host {options.host} lets in others: {says}")
    try:
        from ..web.server import serve
    except ImportError as error:
        hint = "the dashboard needs more packages: pip install jinja2 starlette uvicorn"
        raise Unavailable(hint) from error
    with views(options):  # or it would be said to who looks, and not here
        pass
    serve(
        target(options),
        schema=options.schema,
        write=options.write,
        payloads=not options.no_payloads,
        host=options.host,
        port=options.port,
        behind_login=options.behind_login,
    )
    return []
