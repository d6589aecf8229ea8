"""Finding the cause and position of a syntax error in JSON text.

SQLite reports neither, and the messages of Python's json module differ between versions.
"""

from __future__ import annotations

import json
import re
from typing import NamedTuple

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
