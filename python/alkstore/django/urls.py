"""URL patterns that serve the dashboard to staff users. Add them with `include()`."""

from __future__ import annotations

from functools import cache
from io import BytesIO
from typing import Any

from a2wsgi import ASGIMiddleware
from django.contrib.admin.views.decorators import staff_member_required
from django.http import HttpRequest, HttpResponse
from django.urls import re_path
from django.views.decorators.csrf import csrf_exempt

from ..web import app
from .database import target


# Created on first use, after the server has forked, because the middleware starts a thread.
@cache
def _dashboard() -> Any:
    asgi_app: Any = app(target(), write=True)  # Any, because a2wsgi defines its own ASGI types
    return ASGIMiddleware(asgi_app)


@csrf_exempt  # the dashboard has its own CSRF protection
@staff_member_required
def page(request: HttpRequest, path: str) -> HttpResponse:
    """Serve a request by calling the dashboard as a WSGI application."""
    response = HttpResponse()

    def start_response(status: str, headers: list[tuple[str, str]], error: object = None) -> None:
        response.status_code = int(status.split()[0])
        for name, value in headers:
            response[name] = value

    paths = {"SCRIPT_NAME": request.path.removesuffix(f"/{path}"), "PATH_INFO": f"/{path}"}
    # WSGI represents paths as UTF-8 bytes decoded as Latin-1.
    wsgi_paths = {key: text.encode().decode("latin-1") for key, text in paths.items()}
    environ = {
        **request.META,
        **wsgi_paths,
        "wsgi.input": BytesIO(),
        "wsgi.url_scheme": request.scheme,
    }
    response.content = b"".join(_dashboard()(environ, start_response))
    return response


urlpatterns = [re_path("^(.*)$", page)]
