"""Payloads from the command line and from standard input, which may be endless."""

from __future__ import annotations

import argparse
import sys

from ..calls.arguments import RawJson
from ..errors import InvalidPayload
from ..store import Store


def given_payload(options: argparse.Namespace, store: Store) -> RawJson:
    """The JSON argument or, if that is `-`, standard input without its final newline."""
    if options.payload != "-":
        return RawJson(options.payload)
    limit = store.payload_limit()
    data = sys.stdin.buffer.read(limit + 2).removesuffix(b"\n")
    if len(data) > limit:
        raise InvalidPayload(too_large("standard input", limit))
    return RawJson(decoded(data))


def too_large(what: str, limit: int) -> str:
    return (
        f"invalid_payload: {what} has more than {limit} bytes, the payload limit; store the data "
        "elsewhere and pass a reference, or raise the limit with set_payload_limit"
    )


def decoded(data: bytes, first_line: int = 1) -> str:
    try:
        return data.decode()
    except UnicodeDecodeError as error:
        number = first_line + data.count(b"\n", 0, error.start)
        raise InvalidPayload(f"line {number}: invalid_payload: not UTF-8 text") from error
