"""Reads and validates payloads from an argument or standard input: one, or one per line."""

from __future__ import annotations

import codecs
import json
import os
import re
import sys
from collections.abc import Callable, Iterable, Iterator, Mapping
from functools import partial
from io import BytesIO
from tempfile import SpooledTemporaryFile, gettempdir
from typing import IO, Any, TypeAlias

from ..calls import chunks
from ..calls.arguments import RawJson
from ..calls.payloads import EXTRA_TEXT, UNEXPECTED_END, SyntaxProblem, syntax_problem
from ..calls.transaction import Transaction
from ..errors import AlkstoreError, InvalidPayload
from ..ops.bulk import id_spool
from ..outbox import Outbox
from ..queue import Queue
from ..store import Store
from ..stream import Stream
from .output import Progress

QUOTING_HINT = """if the shell removed the quotes, put the JSON in single quotes: '{"to": 7}'"""
if sys.platform == "win32":  # cmd.exe has no single quotes, and PowerShell has no `<`
    QUOTING_HINT = (
        r'if the shell removed the quotes, write "{\"to\": 7}" in cmd.exe, '
        "or pass - and pipe the JSON to standard input"
    )

Batch: TypeAlias = dict[int, RawJson]  # payloads by line number

# Without these limits an endless input would fill the disk.
MAX_LINES = 10_000_000
MAX_BYTES = 2 << 30

_BATCH_BYTES = 1 << 20  # a longer line is a batch by itself
_IN_MEMORY = 1 << 20  # bytes of input to buffer before using a temporary file
_BOM = "\ufeff".encode()
_SPLIT_ARRAY = "to get one payload per element, pipe the input through jq -c '.[]'"

_CHUNK_BYTES = 8192
# UTF-32 comes first, because its little-endian mark begins with that of UTF-16.
_MARKS = {
    codecs.BOM_UTF32_LE: "UTF-32-LE",
    codecs.BOM_UTF32_BE: "UTF-32-BE",
    codecs.BOM_UTF16_LE: "UTF-16-LE",
    codecs.BOM_UTF16_BE: "UTF-16-BE",
    codecs.BOM_UTF8: "UTF-8",
}
_ADVICE = "save the input as UTF-8, or convert it with iconv"


def read_payload(argument: str, store: Store, *, offers_lines: bool = True) -> RawJson:
    """Return the JSON argument or, if that is `-`, standard input without its final line ending.

    offers_lines: whether the command has a --lines option that an error can suggest.
    """
    text = _read(store.payload_limit()) if argument == "-" else argument.removeprefix("\ufeff")
    problem = syntax_problem(text)
    if problem is None:
        return RawJson(text)
    hint = argument_hint(argument) or quoting_hint(text)
    if _is_json_lines(text, problem):
        advice = "pass --lines to read one per line" if offers_lines else "pass only one"
        hint = f"the input looks like JSON Lines with several payloads; {advice}"
    message = f"invalid_payload: the payload is not valid JSON: {problem}"
    raise InvalidPayload(f"{message}; {hint}" if hint else message)


def _read(limit: int) -> str:
    """Read standard input, stopping at the payload limit because the input may be endless."""
    data = bytearray()
    for chunk in utf8_chunks(sys.stdin.buffer):
        data += chunk
        # Allow two bytes for a final CRLF, which is not part of the payload.
        if len(data) > limit + 2:
            break
    if data.endswith(b"\n"):
        del data[-2 if data.endswith(b"\r\n") else -1 :]
    if len(data) > limit:
        raise InvalidPayload(too_large("standard input", limit))
    return data.decode()


def _is_json_lines(text: str, problem: SyntaxProblem) -> bool:
    """Return whether a complete value is followed by a line that holds another."""
    if problem.cause != EXTRA_TEXT:
        return False
    *_, second = text[: problem.position].rpartition("\n")
    second += text[problem.position :].partition("\n")[0]
    return syntax_problem(second) is None


def argument_hint(argument: str) -> str | None:
    """Return advice if the invalid payload argument is the name of a file."""
    path = argument.removeprefix("@")
    if argument != "-" and os.path.isfile(path):
        return f"to read the payload from that file, pass - and redirect it: - < {path}"
    return None


def quoting_hint(text: str) -> str | None:
    """Return advice if the invalid text looks like JSON that has lost its double quotes."""
    if '"' not in text and re.match(r"\s*(?:'?[\[{][\[{\s]*)?[^\W\d]", text):
        return QUOTING_HINT
    return None


def too_large(subject: str, limit: int) -> str:
    return (
        f"invalid_payload: {subject} has more than {limit} bytes, the payload limit; store the "
        "data elsewhere and pass a reference, or raise the limit with set_payload_limit"
    )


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
        if batch and (len(batch) == chunks.BATCH_SIZE or size + len(line) > _BATCH_BYTES):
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


def utf8_chunks(source: IO[bytes]) -> Iterator[bytes]:
    """Yield the input as valid UTF-8 without its byte order mark, in chunks of bounded size."""
    chunk = _read_chunk(source)
    mark = next((mark for mark in _MARKS if chunk.startswith(mark)), b"")
    if not mark and b"\0" in chunk[:2]:
        raise InvalidPayload(
            "invalid_payload: the input looks like UTF-16 or UTF-32 without a byte order mark; "
            + _ADVICE
        )
    encoding = _MARKS.get(mark, "UTF-8")
    decoder = codecs.getincrementaldecoder(encoding)()
    line = 1
    while True:
        is_last = len(chunk) < _CHUNK_BYTES  # another read would wait on a terminal
        try:
            text = decoder.decode(chunk[len(mark) :], is_last)
        except UnicodeDecodeError as error:
            line += error.object[: error.start].decode(encoding).count("\n")
            raise InvalidPayload(
                f"line {line}: invalid_payload: the input is not {encoding} text "
                f"(byte 0x{error.object[error.start]:02x}); {_ADVICE}"
            ) from error
        yield text.encode()
        if is_last:
            return
        line += text.count("\n")
        chunk, mark = _read_chunk(source), b""


def _read_chunk(source: IO[bytes]) -> bytes:
    try:
        return source.read(_CHUNK_BYTES)
    except OSError as error:
        raise AlkstoreError(f"cannot read standard input: {error.strerror}") from error
