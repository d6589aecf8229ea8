"""Forces the order in which two threads enqueue inline jobs."""

from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from threading import Event
from typing import Any
from unittest.mock import patch

from alkstore.tasks.core.inline import Inline
from alkstore.tasks.core.inline.jobs import OwnJobs


def second_call_overtakes(first: Callable[[], object], second: Callable[[], object]) -> None:
    """Pause `first` once it has stored its jobs, until `second` has decided whether to wait."""
    stored, decided = Event(), Event()
    run, is_held_up = Inline._run, OwnJobs._is_held_up

    def delayed_run(*args: Any) -> Any:
        if not stored.is_set():
            stored.set()
            assert decided.wait(60)
        return run(*args)

    def observed(*args: Any) -> bool:
        try:
            return is_held_up(*args)
        finally:
            decided.set()

    with (
        patch.object(Inline, "_run", delayed_run),
        patch.object(OwnJobs, "_is_held_up", observed),
        ThreadPoolExecutor(1) as pool,
    ):
        earlier = pool.submit(first)
        assert stored.wait(60)
        try:
            second()
        finally:
            decided.set()
        earlier.result()
