"""Finds where a restored argument differs from the original.

`==` is not enough. It ignores types and some fields, and it is false for NaN and for a local time
that occurs twice.
"""

from __future__ import annotations

import dataclasses
from collections import deque
from collections.abc import Iterator, Mapping
from datetime import datetime, time
from decimal import Decimal
from enum import Enum
from typing import Any

from pydantic import BaseModel, Secret, SecretBytes, SecretStr

from ..calls.arguments import short_repr


def difference(path: str, original: Any, restored: Any) -> str | None:
    """Describe the first difference, or return None. `path` names the value in the result."""
    before, after = _parts(original), _parts(restored)
    if before is None or after is None:
        if _is_same_value(original, restored):
            return None
    elif type(original) is type(restored) and before.keys() == after.keys():
        found = (difference(f"{path}{key}", before[key], after[key]) for key in before)
        return next(filter(None, found), None)
    if isinstance(original, Secret | SecretStr | SecretBytes):
        return (
            f"{path} is a secret, which would be stored as asterisks. Payloads are not encrypted, "
            "so let the task look it up"
        )
    if isinstance(original, Iterator):  # pydantic turns every Iterable into one
        return f"{path} is an iterator or is annotated as Iterable. Use a list instead"
    return (
        f"{path} is {_describe(original)}, but the task would receive {_describe(restored)}. "
        "Annotate it with its exact type, or convert the value"
    )


def _parts(value: Any) -> dict[str, Any] | None:
    """Return the items or fields of a container by their paths, or None for any other value."""
    if isinstance(value, Mapping):
        return {f"[{_key_text(key)}]": item for key, item in value.items()}
    if isinstance(value, list | tuple | deque):
        return {f"[{index}]": item for index, item in enumerate(value)}
    if isinstance(value, BaseModel):
        fields = {name: getattr(value, name, None) for name in type(value).model_fields}
        fields |= (value.model_extra or {}) | (value.__pydantic_private__ or {})
    elif dataclasses.is_dataclass(value) and not isinstance(value, Enum):
        fields = {each.name: getattr(value, each.name, None) for each in dataclasses.fields(value)}
    else:
        return None
    return {f".{name}": item for name, item in fields.items()}


def _key_text(key: object) -> str:
    return f"<{key.isoformat()}>" if isinstance(key, datetime | time) else repr(key)


def _is_same_value(original: Any, restored: Any) -> bool:
    if isinstance(original, Enum | bool):
        return original is restored
    if type(original) is int and isinstance(restored, float | Decimal):
        return original == restored
    if not isinstance(original, type(restored)):
        return False
    if isinstance(restored, datetime | time):
        return bool(original.isoformat() == restored.isoformat())
    if isinstance(restored, float | Decimal):
        return repr(type(restored)(original)) == repr(restored)
    return bool(original == restored)


def _describe(value: object) -> str:
    return f"{short_repr(value)} ({type(value).__name__})"
