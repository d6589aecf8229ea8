"""Converts a result to its JSON form. Unlike an argument, it is too late to refuse a result."""

import dataclasses
import json
import math
from collections import UserString
from collections.abc import Callable, Iterator, Mapping, Sequence, Set, ValuesView
from contextlib import suppress
from datetime import date, time, timedelta
from enum import Enum
from numbers import Number
from os import PathLike, fspath
from typing import Any, NamedTuple
from uuid import UUID

from ..errors import InvalidPayload
from .arguments import RawJson, payload_text

_MAX_ITEMS = 2**20  # more cannot fit into a result, and a range can have any length
_UNKNOWN = object()


def no_json_form(value: object) -> Any:
    raise InvalidPayload(f"a value of type {type(value).__name__} has no JSON form")


def result_text(value: Any, other: Callable[[Any], Any] = no_json_form) -> str:
    """Encode a result that has no annotation. Raises InvalidPayload."""
    with suppress(InvalidPayload):
        return payload_text(value)
    try:
        form = json_form(value, other)
    except InvalidPayload as error:
        raise InvalidPayload(f"invalid_payload: the result cannot be encoded: {error}") from None
    return payload_text(form)


def json_form(
    value: Any,
    other: Callable[[Any], Any] = no_json_form,
    bytes_text: Callable[[bytes], str] = bytes.decode,
) -> Any:
    """Return the value as `json.loads` would return it. `other` converts any unknown type.

    Raises InvalidPayload, with a message that quotes no part of the value.
    """
    try:
        return _Converter(other, bytes_text).convert(value)
    except InvalidPayload:
        raise
    except RecursionError:
        reason = "it contains itself, or is nested too deeply"
    except UnicodeDecodeError:
        reason = "it contains bytes that are not UTF-8: encode them, for example as base64"
    except Exception as error:  # the message may quote the value
        reason = f"converting it raised {type(error).__name__}"
    raise InvalidPayload(reason)


class _Converter(NamedTuple):
    """Converts a value and its items, with the functions that `json_form` was given."""

    other: Callable[[Any], Any]
    bytes_text: Callable[[bytes], str]

    def convert(self, value: Any) -> Any:
        match value:
            case Enum():
                return self.convert(value.value)
            case None | str() | int():
                return value
            case float():
                return value if math.isfinite(value) else json.dumps(value)
            case Mapping():
                form = {
                    _key_text(self.convert(key)): self.convert(item) for key, item in value.items()
                }
                if len(form) < len(value):
                    raise InvalidPayload("two keys of a dict have the same JSON form")
                return form
            case bytes():
                return self.bytes_text(value)
            case UserString() | UUID():
                return str(value)
            case Sequence() | Set() | ValuesView():
                if len(value) > _MAX_ITEMS:
                    raise InvalidPayload(f"a collection of {len(value)} items is too large")
                return list(map(self.convert, value))
        if (simpler := _simpler_value(value)) is not _UNKNOWN:
            return self.convert(simpler)
        kind: Any = type(value)
        if dataclasses.is_dataclass(kind):
            names = (field.name for field in dataclasses.fields(kind))
            return {name: self.convert(getattr(value, name)) for name in names}
        return str(value) if _is_written_as_text(value) else self.other(value)


def _simpler_value(value: Any) -> Any:
    """Return the value that an object stands for, which may need converting too, or `_UNKNOWN`."""
    match value:
        case date() | time():
            return value.isoformat()
        case timedelta():
            return _duration_text(value)
        case PathLike():
            return fspath(value)
        case RawJson():
            return json.loads(value.text)
    _refuse_lossy(value)
    kind: Any = type(value)
    if hasattr(kind, "model_dump"):  # pydantic, which the binding does not import
        _refuse_lossy(value.model_dump(warnings=False))
        return value.model_dump(mode="json", warnings=False)
    if hasattr(kind, "tolist"):  # NumPy's arrays and scalars
        return value.tolist()
    return _UNKNOWN


def _is_written_as_text(value: Any) -> bool:
    # A float would lose digits of a Decimal.
    return isinstance(value, Number) or type(value).__module__ in ("ipaddress", "zoneinfo")


def _refuse_lossy(value: Any) -> None:
    """Refuse the values for which pydantic would write JSON that is not the value."""
    if isinstance(value, dict | list | tuple | Set):
        for item in value.values() if isinstance(value, dict) else value:
            _refuse_lossy(item)
    elif hasattr(type(value), "get_secret_value"):
        raise InvalidPayload("it contains a secret, which would be stored as asterisks")
    elif isinstance(value, Iterator):  # it may be used up, or endless
        raise InvalidPayload("it contains an iterator: use a list instead")


def _key_text(form: Any) -> str:
    if isinstance(form, list):
        return ",".join(map(_key_text, form))
    return form if isinstance(form, str) else json.dumps(form)


def _duration_text(value: timedelta) -> str:
    """ISO 8601, which pydantic and Django's `parse_duration` can read."""
    sign, size = "-" if value.days < 0 else "", abs(value)
    fraction = f".{size.microseconds:06}" if size.microseconds else ""
    return f"{sign}P{size.days}DT{size.seconds}{fraction}S"
