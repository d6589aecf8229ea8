"""The standalone dashboard server that `alkstore web` starts."""

from __future__ import annotations

import socket
from collections.abc import Callable
from contextlib import suppress

import uvicorn
from starlette.middleware.trustedhost import TrustedHostMiddleware
from starlette.types import ASGIApp

from ..errors import Unavailable
from ..target import Target
from . import app
from .security import LoginLinkMiddleware


def serve(
    target: Target,
    *,
    schema: str,
    write: bool,
    payloads: bool,
    host: str,
    port: int,
    behind_login: bool,
) -> None:
    """Serve until Ctrl-C. Visitors need the printed login link, unless `behind_login` is set."""
    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    try:
        listener = socket.create_server((host, port), family=family)
    except OSError as error:
        raise Unavailable(
            f"cannot listen on {host}, port {port}: {error.strerror}. Use another --host or --port."
        ) from error
    with suppress(KeyboardInterrupt), listener:
        name = f"[{host}]" if ":" in host else host
        root = f"http://{name}:{listener.getsockname()[1]}"
        dashboard: ASGIApp = app(target, write=write, payloads=payloads, schema=schema)
        if behind_login:
            _print_link(f"{root}/")
        else:
            dashboard = require_login_link(dashboard, root, _print_link)
        config = uvicorn.Config(dashboard, log_level="warning", access_log=False, lifespan="off")
        uvicorn.Server(config).run([listener])


def require_login_link(dashboard: ASGIApp, root: str, announce: Callable[[str], None]) -> ASGIApp:
    """Require the login link, and accept only loopback host names to prevent DNS rebinding."""
    return TrustedHostMiddleware(
        LoginLinkMiddleware(dashboard, root, announce), ["127.0.0.1", "localhost"]
    )


def _print_link(link: str) -> None:
    print(link, flush=True)
