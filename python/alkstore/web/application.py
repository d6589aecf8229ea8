"""The ASGI application: its pages, what can be done from them, and what goes wrong."""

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
    """The page of a database, for whoever your application lets come to it.

    write: it also offers to run jobs again, discard, cancel, sweep, pause, resume and fire, and
    does it; else it reads on a connection that cannot write. payloads: whether it shows what jobs
    carry. target and schema are those of alkstore.open; the database is asked when somebody looks.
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
        except (KeyError, ValueError, InvalidName, InvalidOption) as error:
            raise HTTPException(400, f"It does not say what to {what}.") from error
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
