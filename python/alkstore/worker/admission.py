"""Keeps a worker whose startup is incomplete from claiming in queues that are not prepared."""

import logging
import threading
import time
from collections.abc import Callable, Container, Iterable
from contextlib import suppress
from math import inf
from queue import Empty, SimpleQueue

from .._calls.arguments import split_tenant
from .._engines.retries import LogThrottle
from ..stop import StopToken

log = logging.getLogger("alkstore")

_RETRY_S, _MAX_RETRY_S = 1.0, 60.0
_RETRY_FACTOR = 10  # times the duration of a failed check, so that timeouts leave time for others


class Admission:
    """Contains the queues that must get no claim. A thread checks those that are asked about.

    `prepare` returns None to admit a queue, or the reason for refusing it. It raises an exception
    if the queue is unreachable.
    """

    def __init__(self, prepare: Callable[[str], str | None], log_throttled: LogThrottle) -> None:
        self.admits_all = False
        self.paused: Container[str] = ()  # held for other reasons
        self.on_admitted: Callable[[], None] = lambda: None
        self._prepare = prepare
        self._log_throttled = log_throttled
        self._admitted: set[str] = set()
        self._refused: set[str] = set()  # base queues
        self._check_at: dict[str, float] = {}
        self._requests: SimpleQueue[str] = SimpleQueue()

    def __contains__(self, queue: object) -> bool:
        if queue in self._admitted:
            return queue in self.paused
        if self._check_at.get(name := str(queue), 0.0) <= time.monotonic():
            self._check_at[name] = inf
            self._requests.put(name)
        return True

    def refuses_any(self) -> bool:
        return bool(self._refused) and not self.admits_all

    def start(self, queues: Iterable[str], stop: StopToken) -> None:
        """Check these queues now, so that `refuses_any` covers them, and others on demand."""
        for queue in queues:
            if not stop.is_set():
                self._check(queue)
        threading.Thread(target=self._run, args=[stop], name="admission", daemon=True).start()

    def _run(self, stop: StopToken) -> None:
        while not (self.admits_all or stop.is_set()):
            with suppress(Empty):
                self._check(self._requests.get(timeout=_RETRY_S))

    def _check(self, queue: str) -> None:
        started_at, base = time.monotonic(), split_tenant(queue)[0]
        try:
            reason = self._prepare(queue)
        except Exception as error:
            self._log_throttled("queue %r: jobs wait for the declared settings: %s", base, error)
        else:
            if reason is None:
                self._admitted.add(queue)
                self._refused.discard(base)
                self.on_admitted()
                return
            if base not in self._refused:  # the throttle could drop this for the outage's errors
                self._refused.add(base)
                log.warning("queue %r: jobs wait for the declared settings: %s", base, reason)
        # Thousands of tenants may be waiting, and each check reads the settings.
        waiting = max(1, len(self._check_at) - len(self._admitted))
        wait_s = _RETRY_FACTOR * waiting * (time.monotonic() - started_at)
        self._check_at[queue] = time.monotonic() + min(max(_RETRY_S, wait_s), _MAX_RETRY_S)
