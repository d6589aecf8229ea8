"""Prepares payloads for display.

The JSON text is split, not parsed. Numbers and keys therefore stay exact, and a payload may be
truncated or nested to any depth.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from typing import NamedTuple

from ..ops.formatting import decode_escapes

# Indentation stops growing at this depth, because a payload can be nested thousands of levels deep.
_MAX_INDENT = 20
_TOKENS = re.compile(r'"(?:[^"\\]|\\.)*"?|[][{},:]|[^][{},:"\s]+')


class TaskCall(NamedTuple):
    """The payload of a task. The values of the arguments are JSON text."""

    task: str
    args: list[str]
    kwargs: list[tuple[str, str]]

    @property
    def arguments(self) -> str:
        """The arguments on one line, as in a Python call."""
        named = (f"{name}={value}" for name, value in self.kwargs)
        return decode_escapes(", ".join([*self.args, *named]))


def task_call(payload: str) -> TaskCall | None:
    """Return the task and arguments in a payload, or None if it does not belong to a task."""
    members = dict(_members(payload))
    task, args, kwargs = members.get("task", ""), members.get("args"), members.get("kwargs")
    if args is None and kwargs is None and len(members) > 1:
        return None  # an application's own format, which happens to have a "task"
    args, kwargs = args or "[]", kwargs or "{}"
    if (task[:1], args[0], kwargs[0]) != ('"', "[", "{"):
        return None
    return TaskCall(_string(task), [*_items(args)], [*_members(kwargs)])


def indented(payload: str) -> str:
    """Pretty-print JSON text."""
    lines, depth, previous = [""], 0, ""
    for token in _TOKENS.findall(payload):
        if token in ("}", "]"):
            depth -= 1
            if previous not in ("{", "["):
                lines.append("  " * min(depth, _MAX_INDENT))
        elif previous in ("{", "[", ","):
            lines.append("  " * min(depth, _MAX_INDENT))
        lines[-1] += token + (" " if token == ":" else "")
        depth += token in ("{", "[")
        previous = token
    return decode_escapes("\n".join(lines))


def _items(text: str) -> Iterator[str]:
    """Yield the comma-separated parts of an array or object."""
    depth, start, end = 0, 0, len(text)
    for token in _TOKENS.finditer(text):
        depth += (token[0] in ("{", "[")) - (token[0] in ("}", "]"))
        if not depth:
            end = token.start()
            break
        if not start:
            start = token.end()
        elif depth == 1 and token[0] == ",":
            yield text[start : token.start()].strip()
            start = token.end()
    if last := text[start:end].strip():
        yield last


def _members(text: str) -> Iterator[tuple[str, str]]:
    """Yield the keys and values of an object, or nothing if the text is another kind of value."""
    if text.lstrip().startswith("{"):
        for item in _items(text):
            if key := _TOKENS.match(item):
                yield _string(key[0]), item[key.end() :].partition(":")[2].strip()


def _string(token: str) -> str:
    try:
        return str(json.loads(token))
    except ValueError:  # it was truncated
        return token.removeprefix('"')
