"""The hook around enqueueing and running a task."""

from __future__ import annotations

import inspect
from collections.abc import Callable, Iterable, Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager
from dataclasses import dataclass, field
from typing import Any, TypeAlias

from ..job import JobHandle


@dataclass(frozen=True)
class TaskContext:
    """The argument of a middleware function. It describes one enqueue call or one attempt."""

    task: str
    """The name of the task."""
    queue: str
    """The name of the queue."""
    job: JobHandle[Any] | None = None
    """The running job, or None if the task is being enqueued."""
    metadata: dict[str, Any] = field(default_factory=dict)
    """JSON values that are stored in the payload. Add them at enqueue, and read them in the worker.

    The jobs of a batch share them. Jobs from SQL or from a schedule usually have none.
    """
    job_ids: list[int] = field(default_factory=list)
    """The IDs of the new jobs, once they have been enqueued."""


Middleware: TypeAlias = Callable[[TaskContext], AbstractContextManager[object]]


def validate_middleware(middleware: object) -> None:
    if not callable(middleware) or isinstance(middleware, type):
        advice = "pass a function, or an instance of the class"
    elif inspect.isgeneratorfunction(middleware):
        advice = "decorate it with contextlib.contextmanager"
    elif inspect.isasyncgenfunction(inner := inspect.unwrap(middleware)) or (
        inspect.iscoroutinefunction(inner)
    ):
        advice = "use `def` and contextlib.contextmanager, which also works for async tasks"
    else:
        return
    raise TypeError(f"{middleware!r} is not a function that returns a context manager: {advice}")


@contextmanager
def applied(middleware: Iterable[Middleware], context: TaskContext) -> Iterator[None]:
    """Run the block inside each middleware. The first one is the outermost."""
    with ExitStack() as stack:
        for each in middleware:
            stack.enter_context(each(context))
        yield
