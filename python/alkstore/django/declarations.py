"""Reads `ALKSTORE_LIMITS` and `ALKSTORE_HISTORY`, for the worker and for the system checks."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from typing import Any

from django.conf import settings
from django.core.exceptions import ImproperlyConfigured

from ..calls.arguments import public_name, short_repr
from ..errors import AlkstoreError
from ..job import Limit
from ..runner.declarations import history_period, queue_limit


def declared_limits() -> dict[str, Limit]:
    """Return the limits by queue, or raise `ImproperlyConfigured`."""
    declared = getattr(settings, "ALKSTORE_LIMITS", {})
    if not isinstance(declared, Mapping):
        raise ImproperlyConfigured(f"ALKSTORE_LIMITS must be a dict, not {short_repr(declared)}")
    return {queue: _limit(queue, values) for queue, values in declared.items()}


def _limit(queue: str, values: object) -> Limit:
    setting = f"ALKSTORE_LIMITS[{queue!r}]"
    if not isinstance(values, Mapping):
        raise ImproperlyConfigured(f"{setting} must be a dict, not {short_repr(values)}")
    for key in values:
        if key not in Limit._fields:
            raise ImproperlyConfigured(
                f"{setting} has the unknown key {key!r}: the keys are {', '.join(Limit._fields)}"
            )
    with _validating(setting):
        public_name("queue", queue)
        return queue_limit(**values)


def declared_history() -> dict[str | None, int | None]:
    """Return `keep_s` by queue, where None is every queue. Raises `ImproperlyConfigured`."""
    declared: Any = getattr(settings, "ALKSTORE_HISTORY", {})
    with _validating("ALKSTORE_HISTORY"):
        if not isinstance(declared, Mapping):
            return {None: history_period(declared)}
        return {public_name("queue", name): history_period(s) for name, s in declared.items()}


@contextmanager
def _validating(setting: str) -> Iterator[None]:
    try:
        yield
    except AlkstoreError as error:
        problem = str(error).removeprefix("invalid_option: ").removeprefix("invalid_name: ")
        raise ImproperlyConfigured(f"{setting} is invalid: {problem}") from None
