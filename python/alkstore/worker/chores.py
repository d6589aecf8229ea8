"""What a worker does beside its work: it tells of itself, and sweeps. No claim waits for that."""

from __future__ import annotations

import threading
import time
from collections import Counter, deque
from collections.abc import Iterator
from contextlib import suppress
from datetime import datetime, timedelta
from math import inf

from ..calls import Told, batches
from ..engines.engine import Engine, Session
from ..errors import Busy, StoreClosed, Unavailable
from ..stop import Bell

_FIRST_S = 1.0  # who ends sooner tells then, if there is anything to tell
_EVERY_S = 10.0
_COUNT_S = 1.0
_REFUSED_S = 600.0  # where it may not: each refusal is a line in the server's log
_END_S = 1.0  # how long to wait for the last word
_MS = timedelta(milliseconds=1)


class Tally:
    """What has become of the jobs of a queue since it was last told.

    Handlers have no time to lose: they only note how each ended, and who tells counts.
    """

    def __init__(self) -> None:
        self.busy = 0  # handlers that have one
        # By which call; claimed_at and run_at; how many milliseconds it took.
        self.ends: deque[tuple[str, datetime, datetime, float]] = deque(maxlen=0)
        self.calls: Counter[str] = Counter()
        self.waited: Counter[int] = Counter()  # by the places in the histogram
        self.took: Counter[int] = Counter()

    def begin(self) -> None:
        """Somebody will tell: from now on what is noted is kept, even if he hangs for a while."""
        self.ends = deque(maxlen=1_000_000)

    def count(self) -> None:
        ends = [self.ends.popleft() for _ in range(len(self.ends))]
        if not ends:
            return
        calls, claimed_at, run_at, took_ms = zip(*ends, strict=True)
        self.calls.update(calls)
        for (claimed, ready), number in Counter(zip(claimed_at, run_at, strict=True)).items():
            self.waited[_place((claimed - ready) // _MS)] += number
        for ms, number in Counter(map(int, took_ms)).items():
            self.took[_place(ms)] += number

    def clear(self) -> None:
        for counts in (self.calls, self.waited, self.took):
            counts.clear()


def _place(ms: int) -> int:
    return max(0, ms).bit_length()


def _histogram(counts: Counter[int]) -> list[int]:
    return [counts[place] for place in range(max(counts, default=-1) + 1)]


class Chores:
    """They are done within the block, by a thread.

    handlers: how many there are for all queues together. check_in: whether to tell of the worker.
    sweep_s: how often to sweep the queues, None for never.
    """

    def __init__(
        self,
        engine: Engine,
        session: Session,  # by which the worker claims
        worker_id: str,
        handlers: int,
        tallies: dict[str, Tally],  # by queue
        check_in: bool = True,
        sweep_s: float | None = None,
    ) -> None:
        self._complain = engine.complain
        self._session = session
        self._worker_id = worker_id
        self._handlers = handlers
        self._tallies = tallies
        if check_in:
            for tally in tallies.values():
                tally.begin()
        self._check_in = check_in
        self._sweep_s = sweep_s
        self._known = self._in_trouble = False
        self._bell = Bell()
        self._ended = False
        self._thread = threading.Thread(target=self._run, name="chores", daemon=True)

    def __enter__(self) -> Chores:
        self._thread.start()
        return self

    def __exit__(self, *error: object) -> None:
        self._ended = True
        self._bell.ring()
        with suppress(RuntimeError):  # a consumer may be collected in that very thread
            self._thread.join(_END_S)

    def _run(self) -> None:
        first_at = time.monotonic() + _FIRST_S
        tell_at = first_at if self._check_in else inf
        sweep_at = inf if self._sweep_s is None else first_at
        sweeps: deque[Iterator[object]] = deque()
        with suppress(StoreClosed), self._session.another() as session:
            while not self._ended:
                now = time.monotonic()
                if now >= tell_at:
                    tell_at = now + self._tell(session)
                if self._sweep_s is not None and now >= sweep_at and not sweeps:
                    sweep_at = now + self._sweep_s
                    sweeps.extend(self._sweep(session, queue) for queue in self._tallies)
                if sweeps:
                    # One batch at a time, so that a large backlog delays neither check-ins, nor
                    # the sweeps of other queues, nor a shutdown.
                    sweep = sweeps.popleft()
                    if next(sweep, None) is not None:
                        sweeps.append(sweep)
                else:
                    self._bell.wait(min(tell_at, sweep_at, now + _COUNT_S) - time.monotonic())
                self._count()
            if self._check_in:
                self._leave(session)

    def _count(self) -> None:
        for tally in self._tallies.values():
            tally.count()

    def _tell(self, session: Session) -> float:
        """A word on each queue; in how many seconds the next.

        What did not arrive is told then, with what has come since.
        """
        for queue, tally in list(self._tallies.items()):
            told = Told(
                self._worker_id,
                queue,
                self._handlers,
                tally.busy,
                done=tally.calls["ack"],
                retried=tally.calls["retry"],
                failed=tally.calls["fail"],
                waited=_histogram(tally.waited),
                took=_histogram(tally.took),
            )
            try:
                session.make(session.calls.check_in(told))
            except StoreClosed:
                raise
            except Exception as error:
                self._tallies[queue] = self._tallies.pop(queue)  # so the others come first
                self._in_trouble = self._in_trouble or self._complain(
                    "queue %r: check-in failed: %s; jobs are not affected", queue, error
                )
                return _EVERY_S if isinstance(error, Busy | Unavailable) else _REFUSED_S
            tally.clear()
            self._known = True
        self._in_trouble = False
        return _EVERY_S

    def _leave(self, session: Session) -> None:
        if self._known or any(tally.calls for tally in self._tallies.values()):
            self._tell(session)
        if self._known:
            with suppress(Exception):  # it will be missed soon
                session.make(session.calls.accepted("check_out", worker_id=self._worker_id))

    def _sweep(self, session: Session, queue: str) -> Iterator[object]:
        """Sweep one batch of the queue for each item that is taken."""
        try:
            yield from batches.sweep(session.calls, session.make, queue)
        except StoreClosed:
            raise
        except Exception as error:
            self._complain(
                "queue %r: sweep failed: %s; trying again at the next interval", queue, error
            )
