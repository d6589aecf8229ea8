"""Guards for values that cannot reach SQL; whatever can, SQL judges.

A driver would turn True into 1 or fail in its own way on 2**70, on a lone surrogate, on a NUL.
Refused here, they give the same class on both engines.
"""

from __future__ import annotations

import json
import reprlib
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from datetime import date, datetime, timedelta
from typing import Any, TypeVar

from ..errors import InvalidName, InvalidOption, InvalidPayload
from . import Call
from .payloads import TOO_DEEP, explained, on_empty_stack
from .rows import EPOCH
from .specs import invalid_spec

T = TypeVar("T")

_OUTBOX = "__alkstore_outbox_"
STREAM = "__alkstore_stream_"
_ERROR_CHARACTERS = 65536  # the databases keep no more of an error text
_json_text = json.JSONEncoder(allow_nan=False).encode  # json.dumps would make an encoder each time
_SHORT = reprlib.Repr()
_SHORT.maxstring = _SHORT.maxother = 80


def integer(option: str, value: int) -> int:
    """A whole number that fits 64 bits."""
    if isinstance(value, bool) or not isinstance(value, int):
        raise InvalidOption(f"invalid_option: {option} must be an integer, not {shown(value)}")
    if not -(2**63) <= value < 2**63:
        number = shown(value) if value.bit_length() <= 256 else "a number of more than 75 digits"
        raise InvalidOption(f"invalid_option: {option} must fit in 64 bits, not {number}")
    return int(value)  # an IntEnum becomes plain: a driver may have its own idea of enums


def at_least(least: int, option: str, value: int) -> int:
    if integer(option, value) < least:
        raise InvalidOption(f"invalid_option: {option} must be at least {least}, not {value}")
    return value


def integer_or_none(option: str, value: int | None) -> int | None:
    return None if value is None else integer(option, value)


def given_options(numbers: Mapping[str, int | None], **keys: str | None) -> dict[str, int | str]:
    """The options that have a value; SQL has the defaults."""
    return {
        **{name: integer(name, number) for name, number in numbers.items() if number is not None},
        **{name: name_text(name, key) for name, key in keys.items() if key is not None},
    }


def unix_seconds(option: str, value: datetime | None) -> int | None:
    """Convert an aware datetime to Unix seconds, rounding down."""
    if value is None:
        return None
    if not isinstance(value, datetime) or value.utcoffset() is None:
        raise InvalidOption(
            f"invalid_option: {option} must be a timezone-aware datetime, not {shown(value)}."
            f"{_time_advice(option, value)}"
        )
    return (value - EPOCH) // timedelta(seconds=1)


def _time_advice(option: str, value: object) -> str:
    if isinstance(value, datetime):
        return " Use .replace(tzinfo=UTC) if it is in UTC, or .astimezone() if it is local time."
    if isinstance(value, date):
        return " Add a time and a time zone with datetime.combine(day, time(), UTC)."
    if isinstance(value, timedelta):
        delay = ", or pass it as delay_s" if option == "run_at" else ""
        return f" Add the duration to datetime.now(UTC){delay}."
    if isinstance(value, str):
        return " Parse it with datetime.fromisoformat(), and include a UTC offset."
    if isinstance(value, int | float) and not isinstance(value, bool):
        if 10**11 <= value < 10**14:  # as seconds, this would be after the year 5000
            return " Convert Unix milliseconds with datetime.fromtimestamp(value / 1000, UTC)."
        return " Convert Unix seconds with datetime.fromtimestamp(value, UTC)."
    return ""


def shown(value: object) -> str:
    """The repr of a value, shortened for an error message."""
    return _SHORT.repr(value)


def name_text(what: str, value: str) -> str:
    """Text that both databases can store."""
    if not isinstance(value, str):
        raise InvalidName(f"invalid_name: {what} must be a string, not {shown(value)}")
    if not _is_storable(value):
        raise InvalidName(
            f"invalid_name: {what} must be text without NUL characters or unpaired surrogates, "
            f"not {shown(value)}"
        )
    return value


def sized_name(what: str, value: str, longest: int = 255) -> str:
    """A name that the engines accept, as far as it may be one of theirs: the rule said twice.

    Asking SQL is not possible: no call is open to producers and workers alike, and a write lock is
    too much for a name.
    """
    size = len(name_text(what, value).encode())
    if not 1 <= size <= longest:
        raise InvalidName(
            f"invalid_name: {what} must be 1 to {longest} bytes long in UTF-8, "
            f"but {shown(value)} has {size} bytes"
        )
    return value


def public_name(what: str, value: str, longest: int = 255) -> str:
    """A name that callers may give."""
    if sized_name(what, value, longest).startswith("__alkstore_"):
        raise InvalidName(
            f"invalid_name: {what} must not start with the reserved prefix __alkstore_, "
            f"as {shown(value)} does"
        )
    return value


def outbox_queue_name(outbox: str) -> str:
    """The name in the database of an outbox, which is a queue there."""
    return _OUTBOX + outbox


def stream_channel(stream: str) -> str:
    """The name under which a stream's wakes come, as if it were a queue's."""
    return STREAM + stream


def queue_argument(queue: str) -> dict[str, str]:
    """The argument by which a call that adds, claims or withdraws jobs names their queue."""
    if queue.startswith(_OUTBOX):
        return {"outbox": queue.removeprefix(_OUTBOX)}
    return {"queue": queue}


def spec_text(spec: str) -> str:
    if not isinstance(spec, str) or not _is_storable(spec):
        raise invalid_spec(spec)
    return spec


@dataclass(frozen=True, slots=True)
class RawJson:
    """A payload that is already JSON text, as in `queue.enqueue(RawJson('{"price": 1.50}'))`.

    The database validates the text and stores it unchanged, including its number formatting, key
    order and whitespace.
    """

    text: str
    """The JSON text."""


_NOT_A_BATCH = (Mapping, str, bytes, bytearray, RawJson)


def payload_text(payload: Any) -> str:
    """The JSON text of a payload: RawJson as it is, anything else encoded in plain ASCII.

    ASCII, because a lone surrogate, which JSON allows, only survives as its escape.
    """
    if isinstance(payload, RawJson):
        if not isinstance(payload.text, str) or not _is_storable(payload.text):
            raise InvalidPayload(
                "invalid_payload: RawJson takes a string without NUL characters or unpaired "
                f"surrogates, not {shown(payload.text)}"
            )
        return payload.text
    try:
        try:
            return _json_text(payload)
        except RecursionError:
            return on_empty_stack(_json_text, payload)
    except RecursionError:
        raise InvalidPayload(f"invalid_payload: {TOO_DEEP}") from None
    except (TypeError, ValueError) as error:
        raise InvalidPayload(
            f"invalid_payload: the payload cannot be encoded as JSON: {error}. "
            "Use only dicts, lists, strings, finite numbers, booleans and None."
        ) from error


def with_syntax_errors(call: Call[T], payload: Any) -> Call[T]:
    """The call that stores `payload`, with the position of any JSON syntax error in its error.

    Only RawJson can have one, so other payloads skip the cost. A script reports it already.
    """
    if isinstance(payload, RawJson) and call.script is None:
        return explained(call, [payload.text])
    return call


def batch_of(payloads: Iterable[Any]) -> list[Any]:
    """The payloads of a batch. A single payload is refused, even if it is iterable."""
    if isinstance(payloads, _NOT_A_BATCH):
        raise InvalidPayload(
            f"invalid_payload: payloads must be a list or another iterable of payloads, not a "
            f"{type(payloads).__name__}. To add it as one payload, put it in a list."
        )
    return list(payloads)


def check_ids(option: str, job_ids: object) -> None:
    """Refuse an iterable whose items would be mistaken for job ids."""
    if isinstance(job_ids, _NOT_A_BATCH):
        advice = " To use its keys, pass .keys()." if isinstance(job_ids, Mapping) else ""
        raise InvalidOption(
            f"invalid_option: {option} must be a list or another iterable of job IDs, not a "
            f"{type(job_ids).__name__}.{advice}"
        )


def error_text(error: str | BaseException | None) -> str | None:
    """An error as text that both databases can store: a failing job must always be told."""
    if error is None:
        return None
    return str(error)[:_ERROR_CHARACTERS].split("\0", 1)[0].encode("utf-8", "replace").decode()


def _is_storable(text: str) -> bool:
    if text.isascii():  # known without reading the text, and saves a copy of it
        return "\0" not in text
    try:
        return b"\0" not in text.encode()
    except UnicodeEncodeError:
        return False
