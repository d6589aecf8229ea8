"""Bulk work as a series of short calls, each in a transaction of its own.

One call for a million rows would exceed a statement_timeout and be rolled back every time. On
SQLite it would also keep all other writers waiting until it ends.
"""

import logging
import time
from collections.abc import Callable, Iterator

from ..errors import Busy
from . import Call, Calls, Execute, Operation, Script

log = logging.getLogger("alkstore")

Step = Callable[[int], Call[tuple[int, bool]]]  # takes n, and returns (deleted, done)

BATCH_SIZE = 1000
LOCKED_TIMEOUT_S = 30.0  # the holder of a lock may be waiting for the caller's own transaction
SCAN_TIMEOUT_S = 600.0  # the steps of a scan also delete nothing while they pass other rows
_LOCKED_PAUSE_S = 0.02
_QUERY_CANCELED = "57014"  # the SQLSTATE that a statement_timeout raises
_LONGEST_RETRY_S = 0.1  # a writer that waits for SQLite's lock tries at least this often


def in_chunks[T](calls: Calls, batch: Callable[[int], T], size: Callable[[T], int]) -> Iterator[T]:
    """Call `batch(n)` and yield its result, until `size` says that a batch was smaller than n."""
    n = BATCH_SIZE
    while True:
        started_at = time.monotonic()
        try:
            result = batch(n)
        except Busy as error:
            if n == 1 or not timed_out(error):
                raise
            n = max(1, n // 10)  # the rows may be large, or the timeout short
            continue
        elapsed_s = time.monotonic() - started_at
        yield result
        if size(result) < n:
            return
        time.sleep(pause_after(calls, elapsed_s))


def timed_out(error: Busy) -> bool:
    """True if PostgreSQL cancelled the statement, as it does at the statement_timeout."""
    return getattr(error.__cause__, "sqlstate", None) == _QUERY_CANCELED


def pause_after(calls: Calls, elapsed_s: float) -> float:
    """Return the seconds to wait after a batch, so that other writers get a turn.

    SQLite does not queue its writers. A blocked writer polls, and its interval is no longer than
    the time it has already waited, so a pause as long as the batch lets it in.
    """
    return min(elapsed_s, _LONGEST_RETRY_S) + 0.002 if calls.SINGLE_WRITER else 0.0


def sweep(calls: Calls, execute: Execute, queue: str) -> Iterator[tuple[int, int]]:
    """Sweep a queue. Yields how many jobs each batch expired and pruned."""
    return in_chunks(calls, lambda n: execute(calls.sweep_expired(queue, n)), max)


def trim(calls: Calls, execute: Execute, stream: str, event_offset: int | None) -> Iterator[int]:
    """Trim a stream. Yields how many events each batch deleted."""
    return in_chunks(calls, lambda n: execute(calls.trim_stream(stream, event_offset, n)), int)


def in_steps(calls: Calls, execute: Execute, step: Step) -> Iterator[int]:
    """Repeat `step` until it is done. Yields how many rows each step deleted, even if 0."""
    for deleted, done in in_chunks(calls, lambda n: execute(step(n)), lambda _: BATCH_SIZE):
        yield deleted
        if done:
            return
        time.sleep(0 if deleted else _LOCKED_PAUSE_S)


def all_steps(
    calls: Calls, step: Step, tx: object, busy: str, scans: bool, rescans: bool = False
) -> Operation[int]:
    """Describe all steps. Without progress they raise Busy, with the message `busy`.

    With `rescans` and no `tx`, a second scan follows, because the first may have continued an
    interrupted one and missed the rows that were committed behind it.
    """
    timeout_s = SCAN_TIMEOUT_S if scans and tx is None else LOCKED_TIMEOUT_S
    progress_at = time.monotonic()

    def checked(deleted: int) -> int:
        nonlocal progress_at
        if deleted:
            progress_at = time.monotonic()
        elif time.monotonic() - progress_at > timeout_s and not calls.SINGLE_WRITER:
            raise Busy(busy)
        return deleted

    def in_tx() -> Script[int]:
        total = 0
        while True:
            deleted, done = yield step(BATCH_SIZE)
            if done:
                return total + int(deleted)
            total += checked(deleted)
            if not deleted and not calls.SINGLE_WRITER:  # time.sleep() could block an event loop
                yield Call(f"SELECT 1 FROM pg_sleep({_LOCKED_PAUSE_S})", (), list)

    def without_tx(execute: Execute) -> int:
        nonlocal progress_at
        total = sum(map(checked, in_steps(calls, execute, step)))
        progress_at = time.monotonic()
        try:
            for deleted in in_steps(calls, execute, step) if rescans else ():
                total += checked(deleted)
        except Busy as error:
            # Raising would keep a caller who repeats until success from ever finishing.
            log.warning("the first scan finished, but the second did not: %s", error)
        return total

    return without_tx if tx is None else Call("", (), len, tx, in_tx)
