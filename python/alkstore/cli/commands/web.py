"""The `web` command, which serves the dashboard."""

import argparse
import re
from collections.abc import Iterable

from ...errors import Unavailable
from ..arguments import Subparsers, add_command, add_target, open_views, resolve_target
from ..errors import UsageError

_LOOPBACK = ("127.0.0.1", "localhost")
_PUBLIC_URL = re.compile(r"https?://([\w.-]+|\[[0-9a-f:]+\])(:\d{1,5})?(/[^\s?#]*)?", re.ASCII)


def register(commands: Subparsers) -> None:
    command = add_command(
        commands,
        "web",
        _web,
        "serve the web dashboard",
        ["alkstore web app.db", "alkstore web --write --port 8761"],
        grant="viewer",
        details="Open the login link that the command prints. By default, the dashboard is "
        "read-only and accepts connections only from this machine.",
    )
    command.add_argument(
        "--write",
        action="store_true",
        help="enable actions: retry, discard or cancel jobs; sweep, pause or resume queues; "
        "end a dead worker's claims; run, pause and resume schedules",
    )
    command.add_argument(
        "--no-payloads", action="store_true", help="hide job payloads, progress and results"
    )
    command.add_argument(
        "--port",
        type=_parse_port,
        default=8760,
        metavar="N",
        help="the port to listen on (default: 8760)",
    )
    command.add_argument(
        "--host",
        default="127.0.0.1",
        metavar="ADDRESS",
        help="the address to listen on (default: 127.0.0.1)",
    )
    command.add_argument(
        "--behind-login",
        action="store_true",
        help="disable the login link; use only behind a reverse proxy that authenticates users",
    )
    command.add_argument(
        "--public-url",
        type=_parse_public_url,
        metavar="URL",
        help="the dashboard's address on a reverse proxy, such as https://example.org/jobs/",
    )
    add_target(command)


def _parse_port(text: str) -> int:
    if not text.isdecimal() or int(text) > 65535:
        raise argparse.ArgumentTypeError(
            f"invalid port {text!r}: expected a number from 0 to 65535"
        )
    return int(text)


def _parse_public_url(text: str) -> str:
    if not _PUBLIC_URL.fullmatch(text):
        raise argparse.ArgumentTypeError(
            f"expected an HTTP or HTTPS URL with only a host, port and path, but got {text!r}"
        )
    return text.rstrip("/")


def _web(options: argparse.Namespace) -> Iterable[str]:
    if options.host not in _LOOPBACK and not options.behind_login:
        raise UsageError(
            f"--host {options.host} exposes the dashboard to other machines; put it behind a "
            "reverse proxy that authenticates users, and pass --behind-login"
        )
    try:
        from ...web.server import serve
    except ImportError as error:
        hint = "the dashboard needs more packages: pip install jinja2 starlette uvicorn"
        raise Unavailable(hint) from error
    # Check the database now, so that an error appears in the terminal and not only in the browser.
    with open_views(options):
        pass
    serve(
        resolve_target(options),
        schema=options.schema,
        write=options.write,
        payloads=not options.no_payloads,
        host=options.host,
        port=options.port,
        behind_login=options.behind_login,
        public_url=options.public_url,
    )
    return []
