"""The limits and the JSON syntax of new payloads, and the errors for invalid ones."""

from __future__ import annotations

import json
import re
import threading
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import partial
from itertools import islice
from typing import Any, NamedTuple, TypeVar

from ..errors import InvalidOption, InvalidPayload
from . import Call, Script

T = TypeVar("T")

DEFAULT_LIMIT = 64 * 2**20  # set_payload_limit cannot go below it
MESSAGE_LIMIT = 7999  # the largest payload of PostgreSQL's NOTIFY, in bytes
# The most bytes that a batch may send. SQLite limits a value to 10**9 bytes, and PostgreSQL to less
# than 2**30.
STATEMENT_LIMIT = 999_000_000
# Tiny items would fill the memory long before that limit. These many take about a gigabyte.
MAX_ITEMS = 10_000_000  # payloads or job IDs
_ENGINE_DEPTH = 1000  # both engines accept at least this many levels
TOO_DEEP = "the payload is nested too deeply: use at most 500 levels of arrays and objects"

EXTRA_TEXT = "unexpected text after the end of the value"
UNEXPECTED_END = "unexpected end of the text"

_WHITESPACE = " \t\r\n"
_STRING_OR_CONSTANT = re.compile(r'"(?:[^"\\]++|\\.)*+"|(NaN|-?Infinity)')
_PYTHON_CONSTANT = re.compile(r"(True|False|None)\b")
_CAUSES = {
    "Expecting value": "expected a value",
    "Expecting property name": "expected a key in double quotes",
    "Expecting ':'": "expected ':' after the key",
    "Expecting ','": "expected ',' or a closing bracket",
    "Extra data": EXTRA_TEXT,
    "Unterminated string": "unterminated string",
    "Invalid control character": "unescaped line break or control character in a string",
    "Invalid \\": "invalid backslash escape in a string",
}


def on_empty_stack(convert: Callable[[Any], T], value: Any) -> T:
    """Call `convert(value)` in a new thread, where the whole recursion limit is available.

    In Python 3.11 each level of JSON counts toward that limit, as do the caller's frames.
    """
    results: list[T] = []
    errors: list[BaseException] = []

    def run() -> None:
        try:
            results.append(convert(value))
        except BaseException as error:
            errors.append(error)

    thread = threading.Thread(target=run, name="alkstore json", daemon=True)
    thread.start()
    thread.join()
    if errors:
        raise errors[0]
    return results[0]


def byte_size(text: str) -> int:
    return len(text) if text.isascii() else len(text.encode())


def with_payload_checks(call: Call[T], text: str, limit: Callable[[], Call[int]]) -> Call[T]:
    """Make a call reject an oversized payload before sending it, and explain invalid JSON.

    `limit` describes the call that reads the database's limit. It is executed only for a payload
    above the default limit.
    """
    if len(text) <= _ENGINE_DEPTH:  # too short to be too large or too deep
        return call
    return with_checks(call, [text], limit)


def with_explanation(call: Call[T], texts: Sequence[str]) -> Call[T]:
    """Add the cause, line and column to the call's error if one of `texts` is not valid JSON."""
    return Call(call.sql, call.values, call.read, call.tx, partial(_explain_errors, call, texts))


def _explain_errors(call: Call[T], texts: Sequence[str]) -> Script[T]:
    try:
        result: T = yield call
    except InvalidPayload as error:
        if (explanation := _explanation(texts, error)) is None:
            raise
        raise InvalidPayload(f"invalid_payload: {explanation}") from error.__cause__
    return result


def with_checks(call: Call[T], texts: Sequence[str], limit: Callable[[], Call[int]]) -> Call[T]:
    def script() -> Script[T]:
        if (size := max(map(byte_size, texts))) > DEFAULT_LIMIT:
            _check_size(size, (yield limit()))
        return (yield from _explain_errors(call, texts))

    return call._replace(script=script)


def with_batch_checks(
    describe: Callable[[], Call[T]],
    texts: Sequence[str],
    limit: Callable[[], Call[int]],
    escaped: bool,
) -> Call[T]:
    """Like `with_payload_checks`, for a batch, which must also fit into one statement.

    `describe` builds the call, and is skipped if the batch is too large. `escaped` is true if the
    statement carries each text as a quoted string.
    """
    longest = max(texts, key=len, default="")
    # Escaping at most doubles a text, and a character has at most four bytes.
    if 4 * (len(longest) + 1) * len(texts) <= STATEMENT_LIMIT:
        if len(longest) <= DEFAULT_LIMIT // 4:
            return with_explanation(describe(), texts)
        return with_checks(describe(), texts, limit)
    check_batch_size(sum(_escaped_size(text) if escaped else byte_size(text) + 2 for text in texts))
    return with_checks(describe(), texts, limit)


def check_batch_size(total: int) -> None:
    if total > STATEMENT_LIMIT:
        raise InvalidPayload(
            f"invalid_payload: the batch has at least {total} bytes as it is sent, and the limit "
            f"for one statement is {STATEMENT_LIMIT} bytes. Send smaller batches, in one "
            "transaction if they must be added together."
        )


def bounded(name: str, items: Iterable[T]) -> Iterator[T]:
    """Yield the items of an argument, and raise after MAX_ITEMS unless they are in memory."""
    yield from islice(rest := iter(items), None if isinstance(items, list | tuple) else MAX_ITEMS)
    for _ in rest:
        problem = f"{name} has more than {MAX_ITEMS} items: send smaller batches"
        if name == "payloads":
            raise InvalidPayload(f"invalid_payload: {problem}")
        raise InvalidOption(f"invalid_option: {problem}")


def _escaped_size(text: str) -> int:
    return byte_size(text) + sum(map(text.count, '"\\\n\r\t')) + 4


def _check_size(size: int, limit: int) -> None:
    if size > limit:
        raise InvalidPayload(
            f"invalid_payload: the payload has {size} bytes, and the limit is {limit} bytes. "
            "Store the data elsewhere and pass a reference, or raise the limit with "
            "set_payload_limit."
        )


def _explanation(texts: Sequence[str], error: InvalidPayload) -> str | None:
    """Return why the database rejected one of the texts, or None to keep its own message."""
    for number, text in enumerate(texts, 1):
        if problem := syntax_problem(text):
            which = "the payload" if len(texts) == 1 else f"payload {number} of {len(texts)}"
            return f"{which} is not valid JSON: {problem}"
    # SQLite cannot tell deep nesting from bad syntax, so its message names both.
    return TOO_DEEP if "or is not JSON text" in str(error) else None


# Finding the cause and position of a syntax error in JSON text.
#
# SQLite reports neither, and the messages of Python's json module differ between versions.


class SyntaxProblem(NamedTuple):
    cause: str
    position: int  # an index into the text
    line: int
    column: int  # in characters, from 1

    def __str__(self) -> str:
        return f"{self.cause} at line {self.line}, column {self.column}"


class _NotFinite(Exception):
    """The text contains NaN or Infinity, which Python accepts and JSON does not."""


def _refuse_constant(name: str) -> None:
    raise _NotFinite


# The hooks avoid building objects, and Python's limit on the digits of an int.
_decoder = json.JSONDecoder(parse_int=len, parse_constant=_refuse_constant, object_pairs_hook=len)


def syntax_problem(text: str) -> SyntaxProblem | None:
    """Return the first syntax error, or None if the text is valid or too deeply nested to check."""
    try:
        _decoder.decode(text)
    except RecursionError:
        return None
    except _NotFinite:
        found = next(match for match in _STRING_OR_CONSTANT.finditer(text) if match[1])
        cause, position = f"{found[1]} is not a JSON number", found.start()
    except json.JSONDecodeError as error:
        cause, position = _cause(text, error.msg, error.pos)
    else:
        return None
    line = text.count("\n", 0, position) + 1
    return SyntaxProblem(cause, position, line, position - text.rfind("\n", 0, position))


def _cause(text: str, message: str, position: int) -> tuple[str, int]:
    if message.startswith("Illegal trailing comma"):  # Python 3.13 and later
        return "trailing comma", position
    cause = next((_CAUSES[prefix] for prefix in _CAUSES if message.startswith(prefix)), message)
    if not message.startswith(("Expecting", "Extra")):
        return cause, position
    before, found = text[:position].rstrip(_WHITESPACE), text[position : position + 6]
    if not found:
        return UNEXPECTED_END if before else "the text is empty", len(before)
    if found[0] in "]}" and before.endswith(","):
        return "trailing comma", len(before) - 1
    if found[0] in "'\u2018\u2019\u201c\u201d":
        return f'strings need plain double quotes ("), found {found[0]}', position
    if found.startswith(("//", "/*", "#")):
        return "comments are not allowed", position
    if found.startswith("```"):
        return "unexpected Markdown code fence", position
    if found[0] == "\ufeff":
        return "unexpected byte order mark", position
    if constant := _PYTHON_CONSTANT.match(found):
        spelling = "null" if constant[1] == "None" else constant[1].lower()
        return f"expected {spelling} instead of {constant[1]}", position
    if not found[0].isprintable():
        return f"unexpected character U+{ord(found[0]):04X}", position
    return cause, position
