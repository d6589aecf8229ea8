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
from functools import lru_cache
from types import NoneType
from typing import Any
from uuid import UUID

from pydantic import BaseModel, Secret, SecretBytes, SecretStr

from ..calls.arguments import short_repr

# Two equal values of one of these types are the same. The exception is 0.0 and -0.0.
_SIMPLE_TYPES = frozenset({str, int, float, bool, NoneType, bytes, UUID})
_SEQUENCES = (list, tuple, deque)


def difference(original: Any, restored: Any) -> str | None:
    """Describe the first difference, or return None. The text continues the name of the value."""
    kind = type(original)
    is_simple = kind is type(restored) and kind in _SIMPLE_TYPES
    if is_simple and original == restored and (original or kind is not float):
        return None
    before, after = _parts(original), _parts(restored)
    if before is None or after is None:
        if _is_same_value(original, restored):
            return None
    elif kind is type(restored) and before.keys() == after.keys():
        for key, item in before.items():
            if problem := difference(item, after[key]):
                is_item = isinstance(original, (Mapping, *_SEQUENCES))
                return f"[{key}]{problem}" if is_item else f".{key}{problem}"
        return None
    if isinstance(original, Secret | SecretStr | SecretBytes):
        return (
            " is a secret, which would be stored as asterisks. Payloads are not encrypted, "
            "so let the task look it up"
        )
    if isinstance(original, Iterator):  # pydantic turns every Iterable into one
        return " is an iterator or is annotated as Iterable. Use a list instead"
    return (
        f" is {_describe(original)}, but the task would receive {_describe(restored)}. "
        "Annotate it with its exact type, or convert the value"
    )


def _parts(value: Any) -> dict[Any, Any] | None:
    """Return the items or fields of a container, or None for any other value."""
    if isinstance(value, _SEQUENCES):
        return dict(enumerate(value))
    if isinstance(value, (dict, Mapping)):  # the first test is quicker
        return {_key_text(key): item for key, item in value.items()}
    kind: type = type(value)
    if (names := _field_names(kind)) is None:
        return None
    fields = {name: getattr(value, name, None) for name in names}
    if isinstance(value, BaseModel):
        fields |= (value.model_extra or {}) | (value.__pydantic_private__ or {})
    return fields


@lru_cache
def _field_names(kind: type) -> tuple[str, ...] | None:
    if issubclass(kind, BaseModel):
        return tuple(kind.model_fields)
    if dataclasses.is_dataclass(kind) and not issubclass(kind, Enum):
        return tuple(each.name for each in dataclasses.fields(kind))
    return None


def _key_text(key: object) -> str:
    return f"<{key.isoformat()}>" if isinstance(key, (datetime, time)) else repr(key)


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
