"""Serves a worker's /healthz and /readyz."""

from __future__ import annotations

import logging
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from math import inf
from typing import Any

from ..errors import StoreClosed
from ..ops.http import serving
from ..stop import StopToken
from ..worker import Worker

log = logging.getLogger("alkstore")

_PROBE_INTERVAL_S = 2.0
_SLOW_PROBE_S = 5.0  # a database that takes longer to answer counts as down


@contextmanager
def serving_health(address: tuple[str, int], worker: Worker[Any]) -> Iterator[None]:
    """Answer health checks during the block. A request never waits for the database."""
    checks, done = _Checks(worker), StopToken()
    with serving(address, checks) as port:
        log.info("health checks are served on port %d", port)
        threading.Thread(target=checks.probe, args=[done], name="health", daemon=True).start()
        try:
            yield
        finally:
            done.set()


class _Checks:
    """A WSGI application, and the probe of the database that it reports."""

    def __init__(self, worker: Worker[Any]) -> None:
        self._worker = worker
        self._answered_at = -inf  # the latest probe, unless it failed
        self._back_at = -inf  # when the latest outage ended

    def probe(self, done: StopToken) -> None:
        store, queue = self._worker.store, next(iter(self._worker.handlers))
        with suppress(StoreClosed), store._engine.session() as session:
            while not done.is_set():
                try:
                    session.execute(session.calls.next_due(queue))
                except Exception:  # the dispatcher logs the outage
                    self._answered_at = -inf
                else:
                    if not self._is_database_up():
                        self._back_at = time.monotonic()
                    self._answered_at = time.monotonic()
                done.wait(_PROBE_INTERVAL_S)

    def _is_database_up(self) -> bool:
        return time.monotonic() - self._answered_at < _PROBE_INTERVAL_S + _SLOW_PROBE_S

    def _why_not_live(self) -> str | None:
        return self._worker._health.problem(self._back_at if self._is_database_up() else inf)

    def _why_not_ready(self) -> str | None:
        if self._worker.stop.is_set():
            return "the worker is shutting down"
        if not self._is_database_up():
            return "the database is not answering"
        if not self._worker._health.is_claiming():
            return "the worker is not claiming jobs"
        return self._why_not_live()

    def __call__(self, environ: dict[str, Any], start_response: Callable[..., Any]) -> list[bytes]:
        checks = {"/healthz": self._why_not_live, "/readyz": self._why_not_ready}
        if (check := checks.get(environ["PATH_INFO"].removesuffix("/"))) is None:
            status, text = "404 Not Found", "use /healthz or /readyz"
        elif problem := check():
            status, text = "503 Service Unavailable", problem
        else:
            status, text = "200 OK", "ok"
        start_response(status, [("Content-Type", "text/plain"), ("Cache-Control", "no-store")])
        return [] if environ["REQUEST_METHOD"] == "HEAD" else [f"{text}\n".encode()]
