"""Writes and reads the journals, in which each process records its calls and their results.

A process can be killed at any point, so a call with no recorded result has an unknown outcome. Each
entry is appended as a whole line in a single write. No fsync is needed, because the test crashes
only processes, never the machine.
"""

import itertools
import json
import math
import os
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any


class Aborted(Exception):
    """The database rejected a call, and the call certainly had no effect."""


class Journal:
    """The journal file of one process, in JSON Lines format."""

    def __init__(self, folder: Path, actor: str) -> None:
        self.actor = actor
        self.calls = 0
        self._numbers = itertools.count(1)  # Safe to share between threads.
        self.transactions = 0
        self.transaction: int | None = None
        self._file = os.open(folder / f"{actor}.jsonl", os.O_WRONLY | os.O_APPEND | os.O_CREAT)

    def write(self, **entry: Any) -> None:
        os.write(self._file, (json.dumps(entry | {"t": time.time()}) + "\n").encode())

    @contextmanager
    def call(self, name: str, **arguments: Any) -> Iterator[dict[str, Any]]:
        """Record a call around the block, which must store its result in `outcome["result"]`."""
        self.calls = number = next(self._numbers)
        self.write(call=number, name=name, arguments=arguments, transaction=self.transaction)
        outcome: dict[str, Any] = {}
        try:
            yield outcome
        except Aborted as error:
            self.write(done=number, aborted=str(error))
            raise
        # Any other exception leaves no entry, because the outcome is unknown.
        self.write(done=number, result=outcome["result"])

    def begin(self) -> None:
        self.transactions += 1
        self.transaction = self.transactions

    def roll_back_to(self, number: int) -> None:
        """Record a rollback to a savepoint that was set after call `number`."""
        self.write(rolled_back_to=number, transaction=self.transaction)

    @contextmanager
    def end(self, *, keep: bool) -> Iterator[None]:
        """Record a commit (`keep=True`) or a rollback around the block."""
        self.write(ending=self.transaction, keep=keep)
        try:
            yield
        except Aborted:
            self.write(ended=self.transaction, keep=False)
            raise
        else:
            self.write(ended=self.transaction, keep=keep)
        finally:
            self.transaction = None


@dataclass
class Call:
    """One call, as reconstructed from a journal. Times are system times, or inf if unknown."""

    actor: str
    name: str
    arguments: dict[str, Any]
    start: float
    done: float = math.inf  # When the call returned.
    end: float = math.inf  # When its transaction had ended and its effect was visible.
    closing: float = math.inf  # When COMMIT or ROLLBACK was sent. No effect was visible earlier.
    result: Any = None  # None if unknown.
    happened: bool | None = None  # None if unknown.
    error: str | None = None
    transaction: int | None = None

    @property
    def possible(self) -> bool:
        return self.happened is not False

    def same_transaction(self, other: Call) -> bool:
        own, others = ((c.actor, c.transaction) for c in (self, other))
        return own == others and self.transaction is not None


def read(folder: Path) -> list[Call]:
    """Return the calls of all processes, ordered by start time."""
    calls = [call for file in folder.glob("*.jsonl") for call in _read(file)]
    return sorted(calls, key=lambda call: call.start)


def _read(file: Path) -> list[Call]:
    actor = file.stem
    calls: dict[Any, Call] = {}
    rolled_back: set[Any] = set()
    kept: dict[int, bool | None] = {}  # Whether each transaction committed; None if unknown.
    ended: dict[int, float] = {}
    ending: dict[int, float] = {}
    for line in file.read_text().splitlines(keepends=True):
        if not line.endswith("\n"):
            break  # The process was killed in mid-write, so the entry does not count.
        entry = json.loads(line)
        t, transaction = entry["t"], entry.get("transaction")
        match entry:
            case {"call": number, "name": name, "arguments": arguments}:
                calls[number] = Call(actor, name, arguments, t, transaction=transaction)
            case {"done": number}:
                call = calls[number]
                call.done = t
                call.result = entry.get("result")
                call.error = entry.get("aborted")
                call.happened = call.error is None
            case {"rolled_back_to": last}:
                rolled_back |= {
                    n for n, call in calls.items() if n > last and call.transaction == transaction
                }
            case {"ending": number, "keep": keep}:
                # A ROLLBACK with no reply still counts: a lost connection also rolls back.
                kept[number] = None if keep else False
                ending[number] = t
            case {"ended": number, "keep": keep}:
                kept[number] = keep
                ended[number] = t
            case {"crash": text}:
                calls[0] = Call(actor, "crash", {}, t, error=text)
    for number, call in calls.items():
        if call.transaction is None:
            call.closing, call.end = call.start, call.done
            continue
        call.closing = ending.get(call.transaction, math.inf)
        call.end = ended.get(call.transaction, math.inf)
        keep = kept.get(call.transaction, False)  # False if no COMMIT was ever sent.
        if number in rolled_back or keep is False:
            call.happened = False
        elif keep is None and call.happened:
            call.happened = None
    return list(calls.values())
