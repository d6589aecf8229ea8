"""The checks that make a mistake in a task's declaration fail at import."""

from __future__ import annotations

from collections.abc import Mapping
from inspect import Signature
from typing import Any

from ..calls.arguments import integer
from ..calls.durations import whole_seconds
from ..errors import InvalidOption

# The arguments of Store.queue.
QUEUE_ARGUMENTS = (
    "max_attempts",
    "visibility_timeout_s",
    "backoff_base_s",
    "dead_letter_retention_s",
)

# These repeat the ranges in SQL, which are not checked until a job is enqueued.
_MAXIMUM = 2**31 - 1
_MINIMUMS = {
    "max_attempts": 1,
    "priority": -(2**31),
    "expires_s": 1,
    "visibility_timeout_s": 1,
    "backoff_base_s": 0,
    "dead_letter_retention_s": 0,
}


def job_options(options: Mapping[str, Any]) -> dict[str, int]:
    """Validate the options that are stored with each job, and drop those that are None."""
    numbers = {}
    for name, minimum in _MINIMUMS.items():
        if (value := options.get(name)) is not None:
            numbers[name] = (whole_seconds if name.endswith("_s") else integer)(name, value)
            if not minimum <= numbers[name] <= _MAXIMUM:
                raise InvalidOption(
                    f"invalid_option: {name} must be from {minimum} to {_MAXIMUM}, not {value!r}"
                )
    return numbers


def check_periodic_call(name: str, signature: Signature, *args: object) -> None:
    """Raise InvalidOption unless a periodic task can be called with only `args`."""
    try:
        signature.bind(*args)
    except TypeError as error:
        raise InvalidOption(
            f"invalid_option: task {name!r} has a schedule, so each of its parameters needs "
            f"a default ({error})"
        ) from None
