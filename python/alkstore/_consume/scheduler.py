"""The loop behind `Store.run_schedules`: leader election, and firing schedules when due."""

import logging
import time
from contextlib import suppress
from functools import partial
from typing import Any

from .._calls import Execute
from .._calls.chunks import BATCH_SIZE, pause_after
from .._engines.interface import BaseStore
from .._engines.retries import Backoff, retry
from ..errors import LeadershipLost
from ..stop import StopToken
from .loggers import restore_loggers

log = logging.getLogger("alkstore")

_MAX_BACKOFF_S = 5.0
# Without a minimum, the loop would spin while another transaction has a due schedule locked.
_SHORTEST_SLEEP_S = 0.05


class Scheduler:
    """Fires due schedules while it is the leader, and otherwise waits to become the leader."""

    def __init__(self, store: BaseStore[Any], owner: str, ttl_s: int) -> None:
        self._store = store
        self._calls = store._calls
        self._owner = owner
        self._ttl_s = ttl_s
        self._is_leader = False
        self._backoff = Backoff(min(_MAX_BACKOFF_S, ttl_s / 3))

    def run(self, stop: StopToken) -> None:
        restore_loggers()
        try:
            work = partial(self._run_session, stop)
            log_throttled = self._store._engine.log_throttled
            retry(work, "scheduler", log_throttled, stop, self._backoff, errors=(Exception,))
        finally:
            self._resign()

    def _run_session(self, stop: StopToken) -> None:
        """Run on one connection until `stop` is set or a call fails."""
        # The session is outside the pool, so the scheduler neither waits for a pooled connection
        # nor takes one from the application.
        with self._store._engine.session() as session:
            while not stop.is_set():
                pause_s = self._tick(session.execute)
                self._backoff.reset()
                stop.wait(pause_s)
                restore_loggers()

    def _tick(self, execute: Execute, may_be_due: bool = True) -> float:
        """Take or renew the leadership and fire due schedules. Return the seconds to sleep."""
        renewal_s = self._ttl_s / 3
        if not execute(self._calls.boolean("lead_schedules", owner=self._owner, ttl_s=self._ttl_s)):
            if self._is_leader:
                self._is_leader = False
                raise LeadershipLost(
                    f"scheduler {self._owner} is no longer the leader: another scheduler took over"
                )
            return min(renewal_s, max(execute(self._calls.leader_expires_s()), _SHORTEST_SLEEP_S))
        if not self._is_leader:
            self._is_leader = True
            log.info("scheduler %s is now the leader", self._owner)
        if not may_be_due:
            return renewal_s
        started_at = time.monotonic()
        fired = self._calls.fire_schedules(execute, None, BATCH_SIZE)
        elapsed_s = time.monotonic() - started_at
        next_s = execute(self._calls.next_boundary_s())
        if fired and next_s is not None and next_s <= 0:  # more batches are due
            return pause_after(self._calls, elapsed_s)
        return renewal_s if next_s is None else min(renewal_s, max(next_s, _SHORTEST_SLEEP_S))

    def _resign(self) -> None:
        if self._is_leader:
            # Errors are ignored, because the lease expires anyway.
            with suppress(Exception), self._store._engine.session() as session:
                session.execute(self._calls.boolean("resign_schedules", owner=self._owner))
                log.info("scheduler %s resigned as the leader", self._owner)
