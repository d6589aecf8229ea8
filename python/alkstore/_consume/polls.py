"""Reads when queues are next due, which costs much less than an empty claim."""

import time
from collections.abc import Sequence
from functools import partial
from itertools import chain
from math import inf

from .._calls.postgres import server_time
from .._engines.interface import Session
from .failures import Failures
from .queue_state import EXPECTING_JOBS, POLLED_FIRST, QueueState, State
from .rotation import DueQueues

# Up to this many queues that may be empty are claimed from at once. More are polled first, so that
# they do not take shares of the round from the queues that have jobs.
_MAX_UNPOLLED = 4
_CLOCK_CHECK_S = 60.0  # how often to read when the server's seconds begin


class Poller:
    """Polls the queues that may be empty, and postpones those that are."""

    def __init__(self, queues: DueQueues, failures: Failures) -> None:
        self._queues = queues
        self._failures = failures
        self._second_began_at = -inf  # of any second of the database's clock

    def poll(
        self, session: Session, due: Sequence[QueueState], will_write: bool
    ) -> list[QueueState]:
        """Read `next_due` where that is better than a claim. Return the queues that are still due.

        `will_write` says that the round has outcomes to send. Otherwise SQLite polls named queues
        first, because even an empty claim takes the write lock.
        """
        if session.calls.SINGLE_WRITER and not will_write:
            polled = [
                c for c in due if c.state not in EXPECTING_JOBS or not (c.is_tenant or c.tenants)
            ]
        else:
            polled = [c for c in due if c.state is not State.HAS_JOBS]
            if len(polled) <= _MAX_UNPOLLED:
                polled = [c for c in polled if c.state in POLLED_FIRST]
        if not polled:
            return list(due)
        self._failures.call_for(partial(self._poll, session), [each.queue for each in polled])
        return [queue_state for queue_state in due if queue_state in self._queues.rotation.due]

    def _poll(self, session: Session, queues: list[str]) -> None:
        polled = {self._queues.by_queue[q]: set[str]() for q in queues}  # with their tenants
        for queue_state, names in polled.items():
            if queue_state.state is not State.JUST_EMPTIED:
                queue_state.subscription.arm()  # after a claim, this would drop a wake-up
            elif queue_state.stopped_by != "shared_limit":
                names.update(queue_state.tenants.take_unpolled())
        due_s = session.execute(session.calls.due_in_s([*queues, *chain(*polled.values())]))
        now = time.monotonic()
        for queue_state, names in polled.items():
            follows_claim = queue_state.state is State.JUST_EMPTIED
            due_at = queue_state.on_poll(due_s.get(queue_state.queue, inf), now)
            if tenants := queue_state.tenants:
                times = {name: now + due_s[name] for name in names & due_s.keys()}
                tenants.hurry([name for name, at in times.items() if at <= now])
                # A rate or a lease ends at a whole second.
                if queue_state.stopped_by and follows_claim:
                    times[queue_state.queue] = self.next_second(session, now)
                due_at = min(due_at, tenants.next_due(times.values(), now))
                if tenants.has_early_turns() and queue_state.stopped_by != "shared_limit":
                    due_at = now
                    queue_state.on_tenant_jobs()
            if due_at > now:
                self._queues.rotation.postpone(queue_state, due_at)
                self._failures.record_success(queue_state)
                if not follows_claim:
                    queue_state.subscription.report_claim(found_jobs=False)
            else:
                queue_state.subscription.report_ready_job()

    def next_second(self, session: Session, now: float) -> float:
        """Return when the database's next second begins."""
        if now > self._second_began_at + _CLOCK_CHECK_S:
            clock = time.time() if session.calls.IS_SQLITE else session.execute(server_time())
            self._second_began_at = time.monotonic() - clock % 1
        return now + 1 - (now - self._second_began_at) % 1
