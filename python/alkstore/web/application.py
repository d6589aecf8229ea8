"""The dashboard's ASGI application: routes for pages and actions, and error pages."""

from __future__ import annotations

import sqlite3
from functools import partial
from pathlib import Path

from starlette.applications import Starlette
from starlette.exceptions import HTTPException
from starlette.middleware import Middleware
from starlette.requests import Request
from starlette.responses import HTMLResponse, RedirectResponse, Response
from starlette.routing import Mount, Route
from starlette.staticfiles import StaticFiles

from ..errors import AlkstoreError, InvalidName, InvalidOption
from ..target import Target, display_name, is_postgres
from .acts import ACTS, act
from .drawing import drawer, to
from .guard import Guard
from .pages import JOBS, PAGES, Page
from .readings import Readings


def app(
    target: Target, *, write: bool = False, payloads: bool = True, schema: str = "alkstore"
) -> Starlette:
    """Create the dashboard as an ASGI application.

    The application has no authentication, so mount it behind your own. It has CSRF and
    clickjacking protection.

    By default the dashboard uses read-only connections. With `write=True` it has buttons to retry,
    discard and cancel jobs, to sweep, pause and resume queues, and to run due schedules.
    `payloads=False` hides job payloads. `target` and `schema` are the same as for `alkstore.open`.
    The dashboard does not connect to the database until it receives a request.
    """
    readings = Readings(target, schema)
    draw = drawer(place=display_name(target), write=write, payloads=payloads, at_most=JOBS)

    def shown(name: str, page: Page) -> Route:
        def answer(request: Request) -> Response:
            asked = request.query_params
            return HTMLResponse(draw(name, page(readings, asked), asked))

        return Route("/" if name == "queues" else f"/{name}", answer)

    def acted(what: str, request: Request) -> Response:
        asked = request.query_params
        try:
            took = act(target, schema, what, asked)
        except KeyError as error:
            raise HTTPException(400, f"Cannot {what}: the parameter {error} is missing.") from error
        except (ValueError, InvalidName, InvalidOption) as error:
            raise HTTPException(400, f"Cannot {what}: a parameter is invalid ({error}).") from error
        readings.forget()
        return RedirectResponse(to(ACTS[what], asked.get("queue"), did=what, took=took), 303)

    def trouble(request: Request, error: Exception) -> Response:
        status = getattr(error, "status_code", 503)
        says = getattr(error, "detail", str(error))
        return HTMLResponse(draw("trouble", {"says": says}, request.query_params), status)

    failures = [HTTPException, AlkstoreError, sqlite3.Error]
    if is_postgres(target):
        import psycopg

        failures.append(psycopg.Error)  # such as a missing privilege
    return Starlette(
        routes=[
            *(shown(name, page) for name, page in PAGES.items()),
            Mount("/static", StaticFiles(directory=Path(__file__).parent / "static")),
            *(Route(f"/{what}", partial(acted, what), methods=["POST"]) for what in ACTS if write),
        ],
        exception_handlers=dict.fromkeys(failures, trouble),
        middleware=[Middleware(Guard)],
    )
