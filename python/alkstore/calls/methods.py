"""One signature for those who block and those who await.

    @call_method
    def ack(self, *, tx: Tx | None = None) -> Call[bool]: ...

tells which call it is. The method of a `JobHandle` makes the call and returns the bool; that of an
`AsyncJobHandle`, which is a `JobHandle[AsyncTx]`, returns a coroutine that does.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable, Coroutine
from functools import cache, partial, wraps
from inspect import iscoroutinefunction
from typing import Any, Concatenate, Generic, ParamSpec, Protocol, TypeVar, cast, overload

from . import Call, Calls, Operation
from .transaction import AsyncTx, SyncTx, Tx

P = ParamSpec("P")
T = TypeVar("T")
T_co = TypeVar("T_co", covariant=True)


class CallExecutor(ABC, Generic[Tx]):
    """What a job knows of its store: it makes calls, in its own way."""

    _calls: Calls

    @abstractmethod
    def _execute(self, describe: Callable[[], Operation[Any]]) -> Any: ...


class HasStore(Protocol[Tx]):
    """Whatever has methods that are calls."""

    @property
    def _store(self) -> CallExecutor[Tx]: ...


class CallMethod(Protocol[P, T_co]):
    @overload
    def __get__(self, caller: HasStore[SyncTx], owner: object) -> Callable[P, T_co]: ...
    @overload
    def __get__(
        self, caller: HasStore[AsyncTx], owner: object
    ) -> Callable[P, Coroutine[Any, Any, T_co]]: ...


def call_method(describe: Callable[Concatenate[Any, P], Operation[T]]) -> CallMethod[P, T]:
    @wraps(describe)
    def call(caller: HasStore[Any], *values: P.args, **options: P.kwargs) -> Any:
        described = partial(describe, caller, *values, **options)
        if options.get("tx") is None:
            return caller._store._execute(described)
        return execute_in_tx(caller._store, described)

    return cast(CallMethod[P, T], call)  # whose own type does not tell callers apart


def execute_in_tx(store: CallExecutor[Any], describe: Callable[[], Operation[Any]]) -> Any:
    """Make a call in the caller's transaction, where an async store awaits single statements."""
    kind: type = type(store)
    return execute_async(store, describe) if _is_async(kind) else store._execute(describe)


@cache
def _is_async(kind: type[CallExecutor[Any]]) -> bool:
    return iscoroutinefunction(kind._execute)


async def execute_async(store: CallExecutor[Any], describe: Callable[[], Operation[Any]]) -> Any:
    steps = describe()
    if not isinstance(steps, Call) or steps.script is None or steps.tx is None:
        return await store._execute(lambda: steps)
    script = steps.script()
    try:
        call = next(script)
        while True:
            try:
                answer = await store._execute(partial(call.within, steps.tx))
            except GeneratorExit:
                raise
            except BaseException as error:
                call = script.throw(error)
            else:
                call = script.send(answer)
    except StopIteration as end:
        return end.value
