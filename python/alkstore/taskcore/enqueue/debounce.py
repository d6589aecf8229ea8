"""Debouncing: an enqueue that replaces and postpones the waiting job with its `unique_key`."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from functools import partial
from hashlib import sha256
from typing import Any

from ...calls.arguments import name_text
from ...errors import Busy, InvalidOption
from ...queue import Queue
from ..declarations import DEBOUNCE_OPTIONS, check_expiry, in_range

# A round fails only if another producer adds a job between its two calls.
_MAX_ROUNDS = 100


def enqueue(queue: Queue[Any], payload: Any, options: Mapping[str, Any]) -> int | None:
    """Enqueue with the options of `using()`. Returns None if no job was added."""
    if options.keys().isdisjoint(DEBOUNCE_OPTIONS):
        job_id: int | None = queue.enqueue(payload, **check_expiry(options))
        return job_id
    steps = _steps(queue, payload, options)
    while not (result := next(steps)()):
        pass
    return None if result is True else int(result)


async def aenqueue(queue: Queue[Any], payload: Any, options: Mapping[str, Any]) -> int | None:
    """The version of `enqueue` for the queue of an async store."""
    if options.keys().isdisjoint(DEBOUNCE_OPTIONS):
        plain: Any = queue.enqueue(payload, **check_expiry(options))
        job_id: int | None = await plain
        return job_id
    steps = _steps(queue, payload, options)
    while not (result := await next(steps)()):
        pass
    return None if result is True else int(result)


def _steps(
    queue: Queue[Any], payload: Any, options: Mapping[str, Any]
) -> Iterator[Callable[[], Any]]:
    """Yield the calls to make until one succeeds.

    After `replace_job` has found no job, another producer can add one, which a worker can claim
    before the next `replace_job`. Stopping after a fixed sequence would lose the payload.
    """
    delay_s, max_delay_s = _delays(options)
    others = {name: value for name, value in options.items() if name not in DEBOUNCE_OPTIONS}
    key, tx = options["unique_key"], options.get("tx")
    others |= {"delay_s": delay_s, "serial_key": _debounce_key(name_text("unique_key", key))}
    replace: Any = queue.replace_job
    for _ in range(_MAX_ROUNDS):
        yield partial(replace, key, payload, delay_s=delay_s, max_delay_s=max_delay_s, tx=tx)
        yield partial(queue.enqueue, payload, **others)
    raise Busy(f"the job with unique_key {key!r} changed {_MAX_ROUNDS} times in a row: try again")


def _debounce_key(unique_key: str) -> str:
    """Return the `serial_key` that keeps the runs in order. A long key is hashed to fit."""
    key = f"debounce={unique_key}"
    return (
        key if len(key.encode()) <= 255 else f"debounce={sha256(unique_key.encode()).hexdigest()}"
    )


def _delays(options: Mapping[str, Any]) -> tuple[int, int | None]:
    """Validate the options of a debounced call, and return its delay and maximum delay."""
    if "debounce_s" not in options:
        raise InvalidOption("invalid_option: max_delay_s limits debounce_s: pass both, or neither")
    if "unique_key" not in options:
        raise InvalidOption(
            "invalid_option: debounce_s requires a unique_key, which identifies the job to replace"
        )
    for name, reason in (
        ("delay_s", "both set when the job is due"),
        ("run_at", "both set when the job is due"),
        ("serial_key", "debounced jobs with one unique_key already run one at a time"),
    ):
        if options.get(name) is not None:
            raise InvalidOption(
                f"invalid_option: debounce_s cannot be combined with {name}: {reason}"
            )
    delay_s, max_delay_s = in_range("debounce_s", options["debounce_s"], 0), None
    if delay_s:  # the database counts from the start of the current second, which may be ending
        delay_s = min(delay_s + 1, 2**31 - 1)
    if "max_delay_s" in options:
        max_delay_s = in_range("max_delay_s", options["max_delay_s"], 0)
        delay_s = min(delay_s, max_delay_s)
    if options.get("expires_s") is not None:
        expires_s = in_range("expires_s", options["expires_s"], 1)
        if max_delay_s is None or max_delay_s >= expires_s:
            raise InvalidOption(
                f"invalid_option: debouncing could postpone the job until it expires: expires_s is "
                f"{expires_s}, counted from the first call, so pass a smaller max_delay_s"
            )
    return delay_s, max_delay_s
