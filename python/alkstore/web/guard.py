"""Security middleware: CSRF protection, response headers and the login link."""

from __future__ import annotations

import secrets
from collections.abc import Callable

from starlette.datastructures import Headers, MutableHeaders
from starlette.requests import Request
from starlette.responses import HTMLResponse, PlainTextResponse, RedirectResponse
from starlette.types import ASGIApp, Message, Receive, Scope, Send

_HEADERS = {
    # Nothing from elsewhere, nothing that stands in the page itself, and not in another's frame.
    "content-security-policy": "default-src 'none'; style-src 'self'; script-src 'self'; "
    "img-src 'self'; connect-src 'self'; form-action 'self'; frame-ancestors 'none'; "
    "base-uri 'none'",
    "referrer-policy": "same-origin",
    "x-content-type-options": "nosniff",
}

_CROSS_SITE = (
    "CSRF check failed: the request did not come from a dashboard page. "
    "If the dashboard is behind a proxy, make the proxy forward the Host header."
)
_NOT_LOGGED_IN = (
    "Open the login link that `alkstore web` printed in the terminal. "
    "Each link works only once, so use the latest one."
)
_WELCOME = '<!doctype html><link rel="icon" href="static/icon.svg"><title>alkstore</title>'


class Guard:
    """Middleware that rejects cross-site POST requests and adds the security headers."""

    def __init__(self, app: ASGIApp) -> None:
        self._app = app

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        async def guarded(message: Message) -> None:
            if message["type"] == "http.response.start":
                headers = MutableHeaders(scope=message)
                headers.update(_HEADERS)
                if headers.get("content-type", "").startswith("text/html"):
                    headers["cache-control"] = "no-store"  # what jobs carry stays off the disk
            await send(message)

        app = self._app
        acts = scope["type"] == "http" and scope["method"] == "POST"
        if acts and not _is_ours(Headers(scope=scope)):
            app = PlainTextResponse(_CROSS_SITE, 403)
        await app(scope, receive, guarded)


def _is_ours(headers: Headers) -> bool:
    """Whether a page of this very site sends it."""
    site = headers.get("sec-fetch-site")
    if site is None:  # as from plain http, but for that of one's own machine
        host = headers.get("host")
        return headers.get("origin") in (f"http://{host}", f"https://{host}")
    return site == "same-origin"


class Door:
    """Middleware for the standalone server that logs in one browser per single-use link.

    `say` is called with each link. Once a link has been used, the next request from a browser
    that is not logged in creates a new one.
    """

    def __init__(self, app: ASGIApp, root: str, say: Callable[[str], None]) -> None:
        self._app, self._root, self._say = app, root, say
        # A cookie is for all ports of a machine, and so for all that listen on it.
        self._cookie = f"alkstore-{secrets.token_hex(4)}"
        self._key = secrets.token_urlsafe()
        self._token = ""
        self._invite()

    def _invite(self) -> None:
        self._token = secrets.token_urlsafe()
        self._say(f"{self._root}/?token={self._token}")

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        answer = self._app if scope["type"] != "http" else self._admitted(Request(scope))
        await answer(scope, receive, send)

    def _admitted(self, request: Request) -> ASGIApp:
        token = request.query_params.get("token", "")
        if _same(request.cookies.get(self._cookie, ""), self._key):
            return RedirectResponse("./", 303) if token else self._app
        if self._token and _same(token, self._token):
            self._token = ""
            # Not a redirect: the browser would count it as the step of who gave the link, and after
            # a link in a chat or mail keep a strict cookie back.
            welcome = HTMLResponse(_WELCOME, headers={"refresh": "0; url=./"})
            welcome.set_cookie(self._cookie, self._key, httponly=True, samesite="strict")
            return welcome
        if not self._token:
            self._invite()
        return PlainTextResponse(_NOT_LOGGED_IN, 401)


def _same(given: str, secret: str) -> bool:
    return secrets.compare_digest(given.encode(), secret.encode())
