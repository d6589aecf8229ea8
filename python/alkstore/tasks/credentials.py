"""Calls an App's database function for each new PostgreSQL connection."""

import logging
import os
import threading
import time
from collections.abc import Callable
from contextvars import copy_context
from math import inf
from traceback import extract_tb
from typing import Any, NamedTuple
from weakref import WeakValueDictionary

from .._engines.target import Target, url
from .._engines.target.postgres import RenewableUrl, location
from ..errors import AlkstoreError

log = logging.getLogger("alkstore")

_TIMEOUT_S = 10.0  # like connect_timeout; heartbeats must not hang along with a secrets manager
_HUNG_S = 30.0  # a call that has taken this long no longer keeps another from starting
_LOG_INTERVAL_S = 300.0
# For this long, the thread that opens the store calls the function itself. It may be importing a
# module that the function imports too, and another thread would wait for that import to end.
_OPENING_S = 5.0

_Key = tuple[str, str, int]
_functions: WeakValueDictionary[_Key, DatabaseFunction] = WeakValueDictionary()


class DatabaseFunction:
    """An App's function. A lambda cannot be pickled, so a child process finds its own by `key`."""

    def __init__(self, app_name: str, call: Callable[[], Target]) -> None:
        self.call = call
        name = getattr(call, "__qualname__", type(call).__qualname__)
        position = 0  # tells apart the lambdas of apps that have the same name
        while (app_name, name, position) in _functions:
            position += 1
        self.key = (app_name, name, position)
        _functions[self.key] = self

    def renewable(self, first: Target) -> RenewableUrl:
        """Return a URL that stays with the database of `first`, but gets current credentials."""
        renewable = RenewableUrl(url(first))
        renewable.renew = _Renewal(str(renewable), self.key, self)
        return renewable


class _Call(NamedTuple):
    pid: int  # its thread does not survive a fork
    started_at: float
    finished: threading.Event


class _Renewal:
    """Returns the function's latest usable URL. Concurrent connections share one call.

    A failure is only logged. The previous credentials are often still valid, and some functions
    work only where the app is first used, such as in a web request.
    """

    def __init__(self, first: str, key: _Key, function: DatabaseFunction | None = None) -> None:
        self._url, self._key, self._function = first, key, function
        self._opener, self._opened_at = threading.current_thread(), time.monotonic()
        self._call: _Call | None = None
        self._url_at = -inf  # when the call that returned `_url` started
        self._logged_at: dict[str, float] = {}

    def __reduce__(self) -> tuple[Any, ...]:
        return _Renewal, (self._url, self._key)

    def __call__(self) -> str:
        function = self._function or _functions.get(self._key)
        if function is None:  # a child process that has not imported the app
            return self._url
        call, now, pid = self._call, time.monotonic(), os.getpid()
        if threading.current_thread() is self._opener and now < self._opened_at + _OPENING_S:
            self._renew(function, _Call(pid, now, threading.Event()))
            return self._url
        if not call or call.pid != pid or call.finished.is_set() or now > call.started_at + _HUNG_S:
            call = self._call = _Call(pid, now, threading.Event())
            run, args = copy_context().run, (self._renew, function, call)
            try:
                threading.Thread(target=run, args=args, name="credentials", daemon=True).start()
            except RuntimeError:  # the interpreter is exiting, or the system refused a thread
                self._renew(function, call)
        if not call.finished.wait(call.started_at + _TIMEOUT_S - now):
            self._warn(f"has not returned in {_TIMEOUT_S:g} s")
        return self._url

    def _renew(self, function: DatabaseFunction, call: _Call) -> None:
        try:
            self._accept(function.call(), call.started_at)
        except (Exception, SystemExit) as error:  # its message may contain a secret
            frame = extract_tb(error.__traceback__)[-1]
            self._warn(f"raised {type(error).__name__} at {frame.filename}:{frame.lineno}")
        finally:
            call.finished.set()

    def _accept(self, target: Target, started_at: float) -> None:
        try:
            renewed = url(target)
        except AlkstoreError, TypeError:
            self._warn("did not return a valid PostgreSQL URL")
            return
        # A job that was claimed in one database must not be acked in another.
        if location(renewed) != location(self._url):
            self._warn("now names another server or database, which requires a restart")
        elif started_at >= self._url_at:
            self._url, self._url_at = renewed, started_at

    def _warn(self, problem: str) -> None:
        if (now := time.monotonic()) >= self._logged_at.get(problem, -inf) + _LOG_INTERVAL_S:
            self._logged_at[problem] = now
            log.warning("the App's database function %s; using its previous URL", problem)
