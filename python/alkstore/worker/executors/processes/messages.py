"""The messages between the worker and a child process. Each is preceded by its length.

The worker sends `Setup`, and the child answers with `Ready` or `StartFailed`. For each job, the
worker then sends the fields of its handle, and the child answers with `Finished`.
The child can also send `Logged`, `Settling` and `TimedOut`. It exits when the worker stops sending.

Before it reads a job, the child sets a byte of shared memory as a receipt. If the child dies, the
job loses an attempt only if there is a receipt. Unlike a message, it costs no system call.
"""

from __future__ import annotations

import marshal
import pickle
from datetime import datetime
from struct import Struct
from typing import Any, NamedTuple

from ....job import JobHandle

HEADER = Struct("!Q")
_TIMESTAMPS = ("created_at", "run_at", "expires_at", "claimed_at", "claim_expires_at")


class Setup(NamedTuple):
    """What a child needs before its first job.

    The fields of type bytes are pickles. Loading them imports the application, so the child has to
    do that in a certain order.
    """

    preparation: dict[str, Any]  # for multiprocessing.spawn.prepare
    start_method: str  # the default for handlers that use multiprocessing
    initializer: bytes
    handlers: bytes
    lifespan: bytes
    store: bytes  # a function that returns the child's store
    log_levels: dict[str, int]
    tracebacks: bool
    timeout_s: float | None


class Ready(NamedTuple):
    """The child has loaded the handlers and entered the lifespan."""

    pid: int


class StartFailed(NamedTuple):
    """The child cannot load the handlers."""

    reason: str
    is_transient: bool = False  # a database was unavailable or busy


class Settling(NamedTuple):
    """The handler is about to settle its job or, if `call` is set, has done so with that call."""

    job_id: int
    attempt: int
    call: str | None


class TimedOut(NamedTuple):
    """An async handler has reached its time limit, and is about to be cancelled."""

    stack: str


class Finished(NamedTuple):
    """The handler has ended. The first three fields are those of its `Outcome`."""

    call: str
    error: str | None = None
    delay_s: int | None = None
    interrupted: bool = False  # it raised an unexpected exception after a shutdown signal


class Logged(NamedTuple):
    """A log record, and the destinations that the child has already written it to."""

    attributes: dict[str, Any]
    destinations: list[tuple[str, ...]]


def encode(message: object) -> bytes:
    body = pickle.dumps(message, pickle.HIGHEST_PROTOCOL)
    return HEADER.pack(len(body)) + body


# Most jobs end with this message, so both sides skip pickle for it.
ACK = Finished("ack")
ENCODED_ACK = encode(ACK)


def encode_job(job: JobHandle[Any]) -> bytes:
    """Encode a job's fields. Pickle is slow for timestamps, so this uses marshal."""
    fields = vars(job).copy()
    del fields["_store"]
    fields.pop("payload", None)  # a HandlerLookup may have decoded it
    for name in _TIMESTAMPS:
        fields[name] = fields[name] and fields[name].isoformat()
    body = marshal.dumps(fields)
    return HEADER.pack(len(body)) + body


def decode_job(body: bytes) -> dict[str, Any]:
    fields: dict[str, Any] = marshal.loads(body)
    for name in _TIMESTAMPS:
        fields[name] = fields[name] and datetime.fromisoformat(fields[name])
    return fields


def take_message(buffer: bytearray) -> object | None:
    """Remove the first message from `buffer` and return it, or return None if it is incomplete."""
    if buffer == ENCODED_ACK:
        buffer.clear()
        return ACK
    if len(buffer) < HEADER.size:
        return None
    end = HEADER.size + HEADER.unpack_from(buffer)[0]
    if len(buffer) < end:
        return None
    message: object = pickle.loads(buffer[HEADER.size : end])
    del buffer[:end]
    return message
