"""What a handler may be, and what it may return."""

from __future__ import annotations

import inspect
from collections.abc import Callable, Coroutine
from functools import partial
from types import AsyncGeneratorType, CoroutineType, GeneratorType
from typing import Any, Protocol, TypeAlias

from ..calls.transaction import Awaited, Blocking
from ..job import JobHandle
from .claimer import Claimed

Handler: TypeAlias = (
    Callable[[JobHandle[Blocking]], object]
    | Callable[[JobHandle[Awaited]], Coroutine[Any, Any, object]]
)
"""The type of a `Worker` handler: a function or coroutine function that takes one job.

A function receives a `JobHandle`, and a coroutine function receives an `AsyncJobHandle`. The
return value is ignored. Generator functions are not accepted.
"""


class Ended(Protocol):
    """Told of each job when its handler is done, with what that raised.

    interrupted: from outside, as by the end of its event loop.
    """

    def __call__(
        self, claimed: Claimed, error: BaseException | None, interrupted: bool = False
    ) -> None: ...


def checked(handler: Handler) -> Handler:
    """Raises TypeError for what would not do its work when it is called, or awaited."""
    generates = (inspect.isgeneratorfunction, inspect.isasyncgenfunction)
    if not callable(handler) or any(_is(handler, kind) for kind in generates):
        raise TypeError(f"a handler must be a function or a coroutine function, not {handler!r}")
    return handler


def is_awaited(handler: Handler) -> bool:
    return _is(handler, inspect.iscoroutinefunction)


def _is(handler: Any, kind: Callable[[object], bool]) -> bool:
    """Whether it is of that kind itself, or by its __call__."""
    while isinstance(handler, partial):
        handler = handler.func
    return kind(handler) or kind(type(handler).__call__)


def finish(result: object) -> None:
    """Refuse what has done nothing yet."""
    # By its type: a proxy may raise when it is asked for its class.
    if type(result) in (CoroutineType, GeneratorType, AsyncGeneratorType):
        if isinstance(result, CoroutineType):
            result.close()  # without a warning that it was never awaited
        raise TypeError(
            f"the handler returned an unstarted {type(result).__name__}: handlers must not yield, "
            "and a wrapper around an async handler must be `async def` and await it"
        )
