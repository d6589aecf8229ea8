"""The public surface of a release, and what a later version has removed from it.

A surface maps each public item to its signatures: none for a constant or an attribute, several for
an overloaded SQL function. A signature is a list of parameters. Result columns and command-line
arguments are described as parameters too, so that one comparison serves everything.

Public means:

- Python: see python.py. Everything else may be renamed or removed.
- SQL: every function, view and type whose name does not start with an underscore.
- Every command, flag, entry point, extra, metric and dashboard route.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple


class Parameter(NamedTuple):
    name: str | None  # None: passed by position only
    position: int | None  # None: passed by name only
    required: bool = False


#: Stand for *args and **kwargs.
ANY_POSITIONAL, ANY_KEYWORD = Parameter("*", None), Parameter("**", None)

Signature = list[Parameter]
Surface = dict[str, list[Signature]]


def removals(old: Surface, new: Surface) -> list[str]:
    """What a program written for `old` could use and cannot use with `new`."""
    found = []
    for item, signatures in old.items():
        if item not in new:
            found.append(f"{item}: removed")
        elif signatures and not new[item]:
            found.append(f"{item}: no longer callable")
        else:
            for signature in signatures:
                overloads = ([*_breaks(signature, overload)] for overload in new[item])
                found += (f"{item}: {problem}" for problem in min(overloads, key=len))
    return sorted(found)


def _breaks(old: Signature, new: Signature) -> Iterator[str]:
    unmatched = list(new)
    for before in old:
        label = _label(before)
        now = next((each for each in new if _is_same(before, each)), None)
        if now is None:
            if before.position is not None or before == ANY_POSITIONAL or ANY_KEYWORD not in new:
                yield f"{label} removed"
            continue
        unmatched.remove(now)
        if before.position is not None and now.position != before.position:
            yield f"{label} is no longer at position {before.position + 1}"
        if now.required and not before.required:
            yield f"{label} is now required"
    yield from (f"{_label(added)} is new and required" for added in unmatched if added.required)


def _is_same(before: Parameter, now: Parameter) -> bool:
    return now.name == before.name if before.name else now.position == before.position


def _label(parameter: Parameter) -> str:
    return parameter.name or f"argument {parameter.position + 1}"
