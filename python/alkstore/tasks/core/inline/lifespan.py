"""Shares one lifespan among the inline calls that overlap, so that none closes another's."""

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from contextvars import ContextVar, copy_context
from threading import Lock
from typing import Any

from ....worker.lifespan import Lifespan, LifespanScope
from .caller import Caller


class SharedLifespan:
    """The first call enters the lifespan, and the last one leaves it."""

    def __init__(self) -> None:
        self._lock, self._exit = Lock(), ExitStack()
        self._users = 0
        self._variables: list[tuple[ContextVar[Any], Any]] = []

    @contextmanager
    def entered(self, lifespan: Lifespan | None, caller: Caller) -> Iterator[LifespanScope]:
        """Also sets the lifespan's variables in the current context."""
        with self._lock:
            if not self._users:
                self._caller, self._scope = caller, LifespanScope(lifespan)
                context = copy_context()
                self._exit.enter_context(
                    self._scope.entered(context, lambda step: self._caller.wait_for(step))
                )
                self._variables = [
                    (name, value) for name, value in context.items() if name.get(self) is not value
                ]
            self._users += 1
        try:
            for variable, value in self._variables:
                variable.set(value)
            yield self._scope
        finally:
            with self._lock:
                self._users -= 1
                if not self._users:
                    self._caller = caller
                    self._exit.close()
