"""The --lines option, which adds one job or event per line, atomically and in constant memory."""

from __future__ import annotations

import json
import re
import sys
from collections.abc import Callable, Iterable, Iterator, Mapping
from functools import partial
from io import BytesIO
from tempfile import SpooledTemporaryFile, gettempdir
from typing import IO, Any, TypeAlias

from ..calls import batches
from ..calls.arguments import RawJson
from ..calls.json_syntax import EXTRA_TEXT, UNEXPECTED_END, SyntaxProblem, syntax_problem
from ..calls.transaction import Transaction
from ..errors import AlkstoreError, InvalidPayload
from ..ops.id_spool import id_spool
from ..outbox import Outbox
from ..queue import Queue
from ..store import Store
from ..stream import Stream
from .input_encoding import utf8_chunks
from .payloads import argument_hint, quoting_hint, too_large
from .progress import Progress

Batch: TypeAlias = dict[int, RawJson]  # payloads by line number

# Without these limits an endless input would fill the disk.
MAX_LINES = 10_000_000
MAX_BYTES = 2 << 30

_BATCH_BYTES = 1 << 20  # a longer line is a batch by itself
_IN_MEMORY = 1 << 20  # bytes of input to buffer before using a temporary file
_BOM = "\ufeff".encode()
_SPLIT_ARRAY = "to get one payload per element, pipe the input through jq -c '.[]'"


def enqueue_lines(
    store: Store, jobs: Queue | Outbox, argument: str, options: Mapping[str, Any]
) -> Iterator[int]:
    """Enqueue the lines of the argument, or of standard input for `-`. Yields the committed IDs."""
    sql_options = jobs._options(**options)
    with id_spool() as job_ids:

        def enqueue(payloads: list[RawJson], tx: Transaction) -> None:
            call = store._calls.enqueue_batch(jobs._queue, payloads, **sql_options)
            job_ids.extend(call.within(tx)(store._engine.execute))

        _send(store, argument, enqueue, partial(jobs.enqueue, **options))
        yield from job_ids


def publish_lines(store: Store, stream: Stream, argument: str) -> None:
    """Publish the lines of the argument, or of standard input for `-`."""
    _send(store, argument, stream.publish_batch, stream.publish)


def _send(
    store: Store, argument: str, send_batch: Callable[..., object], send_one: Callable[..., object]
) -> None:
    """Validate the input, then pass it to `send_batch` in batches within one transaction."""
    with SpooledTemporaryFile(_IN_MEMORY) as lines:
        # All input is read first, so that a slow producer never keeps the transaction open.
        count = _copy(argument, lines, store.payload_limit())
        batch: Batch = {}
        try:
            with (
                Progress("lines sent", count, commits=False) as progress,
                store.transaction() as tx,
            ):
                for batch in _batches(lines):
                    send_batch([*batch.values()], tx=tx)
                    progress.add(max(batch) - progress.done)
                    batch.clear()
        except InvalidPayload:
            _raise_for_refused_line(store, batch, send_one)
            raise


def _copy(argument: str, lines: IO[bytes], limit: int) -> int:
    """Copy the input as UTF-8 with LF line ends, and check it. Returns the number of lines."""
    encoded = argument.encode("utf-8", "surrogatepass")
    source = sys.stdin.buffer if argument == "-" else BytesIO(encoded)
    count = size = payloads = 0
    starts_with_array = False
    try:
        with Progress("lines read", commits=False) as progress:
            for count, line in enumerate(_split(utf8_chunks(source), limit), 1):
                size += len(line) + 1
                _check_limits(count, len(line), size, limit)
                if (text := line.decode()).strip():
                    if problem := syntax_problem(text):
                        raise _invalid_line(argument, count, text, problem, is_first=not payloads)
                    if not payloads:
                        starts_with_array = bool(re.match(r"\s*\[\s*\{", text))
                    payloads += 1
                lines.write(line + b"\n")
                if count % 1000 == 0:
                    progress.add(1000)
        lines.seek(0)
    except OSError as error:
        raise AlkstoreError(
            f"cannot copy the input to a temporary file in {gettempdir()}: {error.strerror}; "
            "nothing was added; set TMPDIR to use another directory"
        ) from error
    if payloads == 1 and starts_with_array:  # valid JSON Lines, but rarely what was meant
        warning = f"the input is one JSON array, so it is one payload; {_SPLIT_ARRAY}"
        print(f"alkstore: warning: {warning}", file=sys.stderr)
    return count


def _split(chunks: Iterable[bytes], limit: int) -> Iterator[bytes]:
    """Yield the lines without their endings. Stops within a line that is longer than the limit."""
    partial_line = bytearray()
    for chunk in chunks:
        *lines, rest = chunk.split(b"\n")
        if lines:
            lines[0] = bytes(partial_line) + lines[0]
            partial_line.clear()
        # Concatenated files have byte order marks at the start of later lines.
        yield from (line.removeprefix(_BOM).removesuffix(b"\r") for line in lines)
        partial_line += rest
        if len(partial_line) > limit + len(_BOM) + 1:
            break
    if partial_line:
        yield bytes(partial_line).removeprefix(_BOM).removesuffix(b"\r")


def _check_limits(count: int, line_size: int, total_size: int, limit: int) -> None:
    if line_size > limit:
        raise InvalidPayload(f"line {count}: {too_large('the line', limit)}")
    if count > MAX_LINES or total_size > MAX_BYTES:
        raise AlkstoreError(
            f"the input exceeds the limit of --lines, {MAX_LINES} lines or {MAX_BYTES} "
            "bytes; nothing was added; split the input, for example with `split`"
        )


def _invalid_line(
    argument: str, number: int, text: str, problem: SyntaxProblem, *, is_first: bool
) -> InvalidPayload:
    hint = argument_hint(argument) or quoting_hint(text)
    if is_first and problem.cause == UNEXPECTED_END:
        if text.lstrip().startswith("["):
            hint = f"the input looks like a JSON array, not JSON Lines; {_SPLIT_ARRAY}"
        else:
            hint = (
                "the input looks like pretty-printed JSON, not JSON Lines; omit --lines for one "
                "payload, or pipe the input through jq -c ."
            )
    elif problem.cause == EXTRA_TEXT:
        hint = "JSON Lines has one value per line, without commas, and lines end in LF or CRLF"
    message = (
        f"line {number}: invalid_payload: the line is not valid JSON: "
        f"{problem.cause} at column {problem.column}"
    )
    return InvalidPayload(f"{message}; {hint}" if hint else message)


def _batches(lines: IO[bytes]) -> Iterator[Batch]:
    """Yield the lines that are not blank, in batches of limited length and size."""
    batch: Batch = {}
    size = 0
    for number, line in enumerate(lines, 1):
        text = line.removesuffix(b"\n").decode()
        if not text.strip():
            continue
        if batch and (len(batch) == batches.BATCH_SIZE or size + len(line) > _BATCH_BYTES):
            yield batch
            batch, size = {}, 0
        batch[number] = RawJson(text)
        size += len(line)
    if batch:
        yield batch


def _raise_for_refused_line(store: Store, batch: Batch, send_one: Callable[..., object]) -> None:
    """Repeat a refused batch line by line to name the line. The transaction is never committed."""
    if not batch:
        return
    with store.transaction() as tx:
        # Deep lines go first: a router cannot roll back, so it would add valid lines twice.
        for number, payload in sorted(batch.items(), key=lambda line: _is_shallow(line[1].text)):
            try:
                send_one(payload, tx=tx)
            except InvalidPayload as error:
                raise InvalidPayload(f"line {number}: {error}") from error
        raise InvalidPayload(
            f"lines {min(batch)} to {max(batch)}: invalid_payload: the database refused this batch"
        )


def _is_shallow(text: str) -> bool:
    """Return whether Python can parse the JSON, which suggests that it is not nested too deeply."""
    try:
        json.loads(text, parse_int=len)
    except (ValueError, RecursionError):
        return False
    return True
