"""The calls as data: what to ask a database, and how to read its answer.

`postgres` and `sqlite` are twins, as is the SQL that they call. Nothing here talks to a database.
"""

from __future__ import annotations

from collections.abc import Callable, Generator, Sequence
from typing import Any, Generic, NamedTuple, Protocol, TypeAlias, TypeVar

Rows: TypeAlias = Sequence[Sequence[Any]]
Claim: TypeAlias = tuple[int, int]  # by (job_id, attempt)

T = TypeVar("T")
T_co = TypeVar("T_co", covariant=True)
U = TypeVar("U")

# Yields calls and is sent their answers or errors, so that sync and async callers can both run it.
Script: TypeAlias = Generator["Call[Any]", Any, T]

FETCH_BYTES = 8_000_000  # of payloads in one claim of a worker; larger ones are fetched separately


class ClaimRolledBack(Exception):
    """A claim was undone, and the acks that went with it: one of those was refused."""


class ClaimRefused(ClaimRolledBack):
    """Or all were good, but the claim met a job that must not come now."""


class WorkerLoad(NamedTuple):
    """What a worker has as it claims. Among more jobs than handlers are free it must not get one
    that may be tried only once, or for which others of its key wait; nor one that is to be alone
    while it has others."""

    free: int  # handlers
    others: bool  # jobs


class CheckIn(NamedTuple):
    """What a worker tells of a queue, with the attempts that have ended since the last time."""

    worker_id: str
    queue: str
    handlers: int
    busy: int
    done: int
    retried: int
    failed: int
    waited: list[int]
    took: list[int]


class Execute(Protocol):
    """Makes a call and returns its answer."""

    def __call__(self, call: Call[T], /) -> T: ...


class Operation(Protocol[T_co]):
    """What is to be done, by one call or several, once there is somebody to make them."""

    def __call__(self, execute: Execute, /) -> T_co: ...


class Call(NamedTuple, Generic[T]):
    """One statement, and the plainest Steps."""

    sql: str  # with `?` for the values on SQLite; with `$1` and the schema as `alkstore.` else
    values: Sequence[Any]
    read: Callable[[Rows], T]
    tx: Any = None  # the caller's transaction to make it in; None: one of its own
    # For large payloads: makes the statement together with the calls that precede or follow it.
    script: Callable[[], Script[T]] | None = None

    def __call__(self, execute: Execute, /) -> T:
        if self.script is None:
            return execute(self)
        return run_script(self.script(), execute, self.tx)

    def within(self, tx: object) -> Call[T]:
        return self if tx is None else self._replace(tx=tx)

    def then(self, convert: Callable[[T], U]) -> Call[U]:
        read, script = self.read, self.script
        converted = None if script is None else lambda: _converted(script(), convert)
        return Call(self.sql, self.values, lambda rows: convert(read(rows)), self.tx, converted)


def _converted(script: Script[T], convert: Callable[[T], U]) -> Script[U]:
    return convert((yield from script))


def run_script(script: Script[T], execute: Execute, tx: object = None) -> T:
    """Make the calls of a script and return its result."""
    try:
        call = next(script)
        while True:
            try:
                answer = execute(call.within(tx))
            except BaseException as error:
                call = script.throw(error)
            else:
                call = script.send(answer)
    except StopIteration as end:
        result: T = end.value
        return result


class Calls(Protocol):
    """What both twins describe, by the contract's names and units; jobs as `rows` has them."""

    SINGLE_WRITER: bool  # whether a call that writes makes all other writers wait

    def boolean(self, name: str, /, **arguments: str | int | None) -> Call[bool]: ...
    def each(self, name: str, queue: str, job_ids: list[int]) -> Call[list[int]]: ...
    def enqueue(self, queue: str, payload: str, **options: int | str) -> Call[int | None]: ...
    def enqueue_batch(
        self, queue: str, payloads: Sequence[Any], **options: int | str
    ) -> Call[list[int]]: ...
    def claim(self, queue: str, worker_id: str, n: int | None) -> Call[Rows]: ...
    def payload(self, queue: str, job_id: int) -> Call[str | None]: ...
    def medium_payloads(
        self, job_ids: list[int], max_bytes: int
    ) -> Call[dict[int, str]] | None: ...
    def ack_batch(
        self, queue: str, job_ids: list[int], attempts: list[int | None]
    ) -> Call[int]: ...
    def get_job(self, queue: str, job_id: int) -> Call[list[Any] | None]: ...
    def dead_jobs(self, queue: str, n: int) -> Call[list[list[Any]]]: ...
    def enqueued(self, queue: str) -> Call[Rows]: ...
    def sweep_expired(self, queue: str, n: int | None) -> Call[tuple[int, int]]: ...
    def next_due(self, queue: str) -> Call[int | None]: ...
    def schedule(
        self, name: str, spec: str, queue: str, payload: str, **options: int | str
    ) -> Call[int]: ...
    def publish(self, stream: str, payload: str) -> Call[None]: ...
    def publish_batch(self, stream: str, payloads: Sequence[Any]) -> Call[None]: ...
    def read_stream(
        self, stream: str, n: int | None, *, consumer: str | None = None, after: int | None = None
    ) -> Call[list[list[Any]]]: ...
    def last_offset(self, stream: str) -> Call[int]: ...
    def trim_stream(self, stream: str, event_offset: int | None, n: int | None) -> Call[int]: ...
    def notify(self, channel: str, payload: str) -> Call[None]: ...
    def payload_limit(self) -> Call[int]: ...
    def set_payload_limit(self, max_bytes: int | None) -> Call[None]: ...
    def check_in(self, told: CheckIn) -> Call[None]: ...

    # By the clock of the database, in seconds from now.
    def next_due_s(self, queue: str) -> Call[float | None]: ...
    def next_boundary_s(self) -> Call[float | None]: ...
    def leader_lapses_s(self) -> Call[float]: ...

    # What may take several calls.
    def ack_and_claim(
        self,
        execute: Execute,
        queue: str,
        worker_id: str,
        n: int,
        load: WorkerLoad | None = None,
        acks: Sequence[Claim] = (),
    ) -> tuple[Rows, float | None]: ...
    def update_claims(
        self, execute: Execute, name: str, queue: str, claims: Sequence[Claim]
    ) -> dict[Claim, bool]: ...
    def fire_schedules(self, execute: Execute, name: str | None, n: int | None) -> Rows: ...


def nothing(rows: Rows) -> None:
    """What a call answers that has no answer."""


def value(rows: Rows) -> Any:
    """The one value of the one row; None without a row."""
    return rows[0][0] if rows else None
