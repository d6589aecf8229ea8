"""Reads and validates a single payload from an argument or from standard input."""

from __future__ import annotations

import os
import re
import sys

from ..calls.arguments import RawJson
from ..calls.json_syntax import EXTRA_TEXT, SyntaxProblem, syntax_problem
from ..errors import InvalidPayload
from ..store import Store
from .input_encoding import utf8_chunks

QUOTING_HINT = """if the shell removed the quotes, put the JSON in single quotes: '{"to": 7}'"""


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
