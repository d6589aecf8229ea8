"""The checks that make a mistake in the declaration of a task or a limit fail at import."""

from __future__ import annotations

from collections.abc import Mapping
from inspect import Signature
from typing import Any

from ..calls.arguments import integer
from ..calls.durations import Duration, whole_seconds
from ..errors import InvalidOption
from ..job import Limit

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
_MAX_CONCURRENCY = 1000
_MAX_RATE = 1_000_000

NO_LIMIT = Limit(None, None, None)


def job_options(options: Mapping[str, Any]) -> dict[str, int]:
    """Validate the options that are stored with each job, and drop those that are None."""
    return {
        name: _in_range(name, options[name], minimum, _MAXIMUM)
        for name, minimum in _MINIMUMS.items()
        if options.get(name) is not None
    }


def exception_classes(retry_on: Any) -> tuple[type[BaseException], ...] | None:
    """Validate a task's `retry_on`."""
    if retry_on is None:
        return None
    classes = tuple(retry_on) if isinstance(retry_on, tuple | list | set) else (retry_on,)
    for each in classes:
        if not (isinstance(each, type) and issubclass(each, BaseException)):
            raise InvalidOption(f"invalid_option: retry_on takes exception classes, not {each!r}")
    return classes


def queue_limit(
    concurrency: int | None = None, rate: int | None = None, per_s: Duration | None = None
) -> Limit:
    """Validate the arguments of `set_limit`, and return the limit as the database stores it."""
    if concurrency is not None:
        concurrency = _in_range("concurrency", concurrency, 1, _MAX_CONCURRENCY)
    if rate is not None:
        period_s = 1 if per_s is None else _in_range("per_s", per_s, 1, _MAXIMUM)
        return Limit(concurrency, _in_range("rate", rate, 1, _MAX_RATE), period_s)
    if per_s is not None:
        raise InvalidOption(
            f"invalid_option: per_s is {per_s!r}, but there is no rate: add a rate, or omit per_s"
        )
    return Limit(concurrency, None, None)


def _in_range(name: str, value: Any, minimum: int, maximum: int) -> int:
    number = (whole_seconds if name.endswith("_s") else integer)(name, value)
    if not minimum <= number <= maximum:
        raise InvalidOption(
            f"invalid_option: {name} must be from {minimum} to {maximum}, not {value!r}"
        )
    return number


def check_periodic_call(name: str, signature: Signature, *args: object) -> None:
    """Raise InvalidOption unless a periodic task can be called with only `args`."""
    try:
        signature.bind(*args)
    except TypeError as error:
        raise InvalidOption(
            f"invalid_option: task {name!r} has a schedule, so each of its parameters needs "
            f"a default ({error})"
        ) from None
