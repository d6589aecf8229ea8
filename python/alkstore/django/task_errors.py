"""Recovers the class and traceback of an exception from the text in worker/outcomes.py."""

from __future__ import annotations

import builtins
import re

_TRACEBACK = re.compile(r"^(  \+ Exception Group )?Traceback \(most recent call last\):$", re.M)
# Without a stored traceback, a SyntaxError starts with indented source lines.
_CLASS = re.compile(r"(?: .*\n)*([\w.<>]+)(?:: |$)", re.M)


def parse_error(text: str, default: str) -> tuple[str, str]:
    """Return a class path and a traceback. `default` is for a text that names no exception."""
    start = _TRACEBACK.search(text)
    summary, trace = (text[: start.start()], text[start.start() :]) if start else (text, "")
    found = _CLASS.match(summary)
    path = found and _class_path(found[1], trace)
    # The summary of a Retry or Fail is its message, which the traceback of its cause lacks.
    return path or default, (trace if path and trace else text).rstrip("\n") + "\n"


def _class_path(name: str, trace: str) -> str | None:
    """Nothing is imported, because the text can be any message."""
    builtin = getattr(builtins, name, None)
    if isinstance(builtin, type) and issubclass(builtin, BaseException):
        return f"builtins.{name}"
    is_traced = re.search(rf"^(  \| )?{re.escape(name)}(: |$)", trace, re.M)
    if "." not in name:
        return f"__main__.{name}" if is_traced else None
    return name if is_traced or name.rpartition(".")[2].lstrip("_")[:1].isupper() else None
