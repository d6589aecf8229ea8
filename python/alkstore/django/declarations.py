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
from ..runner.declarations import describe_limited, history_period, limit_name, queue_limit

_LIMIT_KEYS = (*Limit._fields, "per_tenant", "shared")


def declared_limits() -> dict[str, Limit]:
    """Return the limits by the result of `limit_name`, or raise `ImproperlyConfigured`."""
    declared = getattr(settings, "ALKSTORE_LIMITS", {})
    if not isinstance(declared, Mapping):
        raise ImproperlyConfigured(f"ALKSTORE_LIMITS must be a dict, not {short_repr(declared)}")
    limits: dict[str, Limit] = {}
    for queue, entry in declared.items():
        setting = f"ALKSTORE_LIMITS[{queue!r}]"
        # A list holds limits of different kinds: plain, per tenant and shared.
        for values in entry if isinstance(entry, list | tuple) and entry else [entry]:
            name, limit = _limit(setting, queue, values)
            if limits.setdefault(name, limit) != limit:
                raise ImproperlyConfigured(
                    f"{setting} has two limits for {describe_limited(name)}: give concurrency and "
                    "rate in a single dict"
                )
    return limits


def _limit(setting: str, queue: str, values: object) -> tuple[str, Limit]:
    if not isinstance(values, Mapping):
        raise ImproperlyConfigured(f"{setting} must be a dict, not {short_repr(values)}")
    for key in values:
        if key not in _LIMIT_KEYS:
            raise ImproperlyConfigured(
                f"{setting} has the unknown key {key!r}: the keys are {', '.join(_LIMIT_KEYS)}"
            )
    with _validating(setting):
        arguments = dict(values)
        name = limit_name(queue, arguments.pop("per_tenant", False), arguments.pop("shared", False))
        return name, queue_limit(**arguments)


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
