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


@cache  # not before a server has forked: it has a thread
def _page() -> Any:
    page: Any = app(target(), write=True)  # a2wsgi has types of its own for that
    return ASGIMiddleware(page)


@csrf_exempt  # it refuses other sites itself
@staff_member_required
def page(request: HttpRequest, path: str) -> HttpResponse:
    answer = HttpResponse()

    def start(status: str, headers: list[tuple[str, str]], error: object = None) -> None:
        answer.status_code = int(status.split()[0])
        for name, value in headers:
            answer[name] = value

    paths = {"SCRIPT_NAME": request.path.removesuffix(f"/{path}"), "PATH_INFO": f"/{path}"}
    here = {key: text.encode().decode("latin-1") for key, text in paths.items()}  # as WSGI has them
    environ = {**request.META, **here, "wsgi.input": BytesIO(), "wsgi.url_scheme": request.scheme}
    answer.content = b"".join(_page()(environ, start))
    return answer


urlpatterns = [re_path("^(.*)$", page)]
