"""One signature for those who block and those who await.

    @called
    def ack(self, *, tx: Tx | None = None) -> Call[bool]: ...

tells which call it is. The method of a `JobHandle` makes the call and returns the bool; that of an
`AsyncJobHandle`, which is a `JobHandle[Awaited]`, returns a coroutine that does.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable, Coroutine
from functools import cache, partial, wraps
from inspect import iscoroutinefunction
from typing import Any, Concatenate, Generic, ParamSpec, Protocol, TypeVar, cast, overload

from . import Call, Calls, Steps
from .transaction import Awaited, Blocking, Tx

P = ParamSpec("P")
T = TypeVar("T")
T_co = TypeVar("T_co", covariant=True)


class Maker(ABC, Generic[Tx]):
    """What a job knows of its store: it makes calls, in its own way."""

    _calls: Calls

    @abstractmethod
    def _make(self, describe: Callable[[], Steps[Any]]) -> Any: ...


class Caller(Protocol[Tx]):
    """Whatever has methods that are calls."""

    @property
    def _store(self) -> Maker[Tx]: ...


class Called(Protocol[P, T_co]):
    @overload
    def __get__(self, caller: Caller[Blocking], owner: object) -> Callable[P, T_co]: ...
    @overload
    def __get__(
        self, caller: Caller[Awaited], owner: object
    ) -> Callable[P, Coroutine[Any, Any, T_co]]: ...


def called(describe: Callable[Concatenate[Any, P], Steps[T]]) -> Called[P, T]:
    @wraps(describe)
    def call(caller: Caller[Any], *values: P.args, **options: P.kwargs) -> Any:
        described = partial(describe, caller, *values, **options)
        if options.get("tx") is None:
            return caller._store._make(described)
        return make_in_tx(caller._store, described)

    return cast(Called[P, T], call)  # whose own type does not tell callers apart


def make_in_tx(store: Maker[Any], describe: Callable[[], Steps[Any]]) -> Any:
    """Make a call in the caller's transaction, where an async store awaits single statements."""
    kind: type = type(store)
    return make_awaited(store, describe) if _is_async(kind) else store._make(describe)


@cache
def _is_async(kind: type[Maker[Any]]) -> bool:
    return iscoroutinefunction(kind._make)


async def make_awaited(store: Maker[Any], describe: Callable[[], Steps[Any]]) -> Any:
    steps = describe()
    if not isinstance(steps, Call) or steps.script is None or steps.tx is None:
        return await store._make(lambda: steps)
    script = steps.script()
    try:
        call = next(script)
        while True:
            try:
                answer = await store._make(partial(call.within, steps.tx))
            except GeneratorExit:
                raise
            except BaseException as error:
                call = script.throw(error)
            else:
                call = script.send(answer)
    except StopIteration as end:
        return end.value
