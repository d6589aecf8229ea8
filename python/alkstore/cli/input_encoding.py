"""The encoding of input: UTF-8, or UTF-16 or UTF-32 with a byte order mark."""

from __future__ import annotations

import codecs
from collections.abc import Iterator
from typing import IO

from ..errors import AlkstoreError, InvalidPayload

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
