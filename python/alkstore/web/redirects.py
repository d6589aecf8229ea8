"""Middleware that keeps redirects inside the path at which a reverse proxy serves the dashboard."""

from __future__ import annotations

from urllib.parse import quote, urlsplit

from starlette.datastructures import MutableHeaders
from starlette.types import ASGIApp, Message, Receive, Scope, Send


class RelativeRedirectMiddleware:
    """Middleware that makes Starlette's trailing-slash redirects relative.

    Starlette builds an absolute URL from the request. Behind a proxy, that URL can lack the prefix,
    and can have the scheme, host and port of the internal connection.
    """

    def __init__(self, app: ASGIApp) -> None:
        self._app = app

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        async def send_relative(message: Message) -> None:
            if message["type"] == "http.response.start" and message["status"] == 307:
                headers = MutableHeaders(scope=message)
                query = urlsplit(headers["location"]).query
                headers["location"] = _toggle_slash(scope["path"]) + (query and f"?{query}")
            await send(message)

        await self._app(scope, receive, send_relative)


def _toggle_slash(path: str) -> str:
    """Return a relative URL that removes the path's trailing slashes, or adds one."""
    stripped = path.rstrip("/")
    name = quote(stripped.rpartition("/")[2])
    slashes = len(path) - len(stripped)
    return "../" * slashes + name if slashes else f"{name}/"
