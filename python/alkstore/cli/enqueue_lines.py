"""`enqueue --lines`: a job for each line, all or none, in constant memory."""

from __future__ import annotations

import json
import sys
from collections.abc import Iterator, Mapping
from contextlib import ExitStack
from io import BytesIO
from tempfile import SpooledTemporaryFile, gettempdir
from typing import IO, Any, TypeAlias

from ..calls import batches
from ..calls.arguments import RawJson
from ..calls.transaction import Transaction
from ..errors import AlkstoreError, InvalidPayload
from ..ops.id_spool import id_spool
from ..outbox import Outbox
from ..queue import Queue
from ..store import Store
from .payloads import decoded, too_large
from .progress import Progress

Batch: TypeAlias = dict[int, RawJson]  # payloads by line number

# Without these limits an endless input would fill the disk.
MAX_LINES = 10_000_000
MAX_BYTES = 2 << 30

_BATCH_BYTES = 1 << 20  # a longer line is a batch by itself
_IN_MEMORY = 1 << 20


def enqueue_lines(
    store: Store, jobs: Queue | Outbox, argument: str, options: Mapping[str, Any]
) -> Iterator[int]:
    """Enqueue the lines of the argument, or of standard input for `-`. Yields the committed ids."""
    given = argument.encode("utf-8", "surrogatepass")
    source = sys.stdin.buffer if argument == "-" else BytesIO(given)
    with ExitStack() as stack:
        # All input is read first, so that a slow producer never keeps the transaction open.
        lines = stack.enter_context(SpooledTemporaryFile(_IN_MEMORY))
        job_ids = stack.enter_context(id_spool())
        count = _copy(source, lines, store.payload_limit())
        batch: Batch = {}
        try:
            with (
                Progress("lines sent", count, commits=False) as progress,
                store.transaction() as tx,
            ):
                for batch in _batches(lines):
                    job_ids.extend(_enqueue(store, jobs, batch, options, tx))
                    progress.add(max(batch) - progress.done)
                    batch.clear()
        except InvalidPayload:
            _raise_for_refused_line(store, jobs, batch, options)
            raise
        yield from job_ids


def _copy(source: IO[bytes], lines: IO[bytes], limit: int) -> int:
    """Copy the input and check its size. Returns the number of lines."""
    count = size = 0
    try:
        with Progress("lines read", commits=False) as progress:
            while line := source.readline(limit + 1):
                count += 1
                size += len(line)
                if len(line) > limit and not line.endswith(b"\n"):
                    raise InvalidPayload(f"line {count}: {too_large('the line', limit)}")
                if count > MAX_LINES or size > MAX_BYTES:
                    raise AlkstoreError(
                        f"the input exceeds the limit of --lines, {MAX_LINES} lines or {MAX_BYTES} "
                        "bytes; no job was added; split the input, for example with `split`"
                    )
                lines.write(line)
                if count % 1000 == 0:
                    progress.add(1000)
        lines.seek(0)
    except OSError as error:
        raise AlkstoreError(
            f"cannot copy the input to a temporary file in {gettempdir()}: {error.strerror}; "
            "no job was added; set TMPDIR to use another directory"
        ) from error
    return count


def _batches(lines: IO[bytes]) -> Iterator[Batch]:
    """The lines that are not blank, in batches of limited length and size."""
    batch: Batch = {}
    size = 0
    for number, line in enumerate(lines, 1):
        text = decoded(line.removesuffix(b"\n"), number)
        if not text.strip():
            continue
        if batch and (len(batch) == batches.BATCH_SIZE or size + len(line) > _BATCH_BYTES):
            yield batch
            batch, size = {}, 0
        batch[number] = RawJson(text)
        size += len(line)
    if batch:
        yield batch


def _enqueue(
    store: Store, jobs: Queue | Outbox, batch: Batch, options: Mapping[str, Any], tx: Transaction
) -> list[int]:
    call = store._calls.enqueue_batch(jobs._queue, [*batch.values()], **jobs._options(**options))
    return call.within(tx)(store._engine.make)


def _raise_for_refused_line(
    store: Store, jobs: Queue | Outbox, batch: Batch, options: Mapping[str, Any]
) -> None:
    """Repeat a refused batch line by line to name the line. The transaction is never committed."""
    if not batch:
        return
    with store.transaction() as tx:
        # Malformed lines go first: a router cannot roll back, so it would add valid lines twice.
        for number, payload in sorted(batch.items(), key=lambda line: _is_json(line[1].text)):
            try:
                jobs.enqueue(payload, **options, tx=tx)
            except InvalidPayload as error:
                raise InvalidPayload(f"line {number}: {error}") from error
        raise InvalidPayload(f"lines {min(batch)} to {max(batch)}: invalid_payload: batch refused")


def _is_json(text: str) -> bool:
    try:
        json.loads(text, parse_int=str, parse_constant=int)  # int() refuses NaN and Infinity
    except (ValueError, RecursionError):
        return False
    return True
