"""Debouncing: an enqueue that replaces and postpones the waiting job with its `unique_key`."""

from collections.abc import Mapping
from typing import Any

from ....errors import InvalidOption
from ....queue import Queue
from ..declarations import DEBOUNCE_OPTIONS, IDEMPOTENCY_OPTIONS, checked_times, in_range


def enqueue(queue: Queue[Any], payload: Any, options: Mapping[str, Any]) -> Any:
    """Enqueue with the options of `using()`.

    Returns the ID. A duplicate returns None or an `EarlierId`. On an async store, await the result.
    """
    if options.keys().isdisjoint(DEBOUNCE_OPTIONS):
        if "idempotency_key" in options:
            return queue._enqueue_once(payload, lambda job_id: job_id, **checked_times(options))
        return queue.enqueue(payload, **checked_times(options))
    given = {name: value for name, value in options.items() if value is not None}
    given["delay_s"], given["max_delay_s"] = _delays(options)
    del given["debounce_s"]
    return queue.debounce(payload=payload, **given)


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
        *((name, "a duplicate must not change the first job") for name in IDEMPOTENCY_OPTIONS),
    ):
        if options.get(name) is not None:
            raise InvalidOption(
                f"invalid_option: debounce_s cannot be combined with {name}: {reason}"
            )
    delay_s, max_delay_s = in_range("debounce_s", options["debounce_s"], 0), None
    if "max_delay_s" in options:
        max_delay_s = in_range("max_delay_s", options["max_delay_s"], 0)
    if options.get("expires_s") is not None:
        expires_s = in_range("expires_s", options["expires_s"], 1)
        if max_delay_s is None or max_delay_s >= expires_s:
            raise InvalidOption(
                f"invalid_option: debouncing could postpone the job until it expires: expires_s is "
                f"{expires_s}, counted from the first call, so pass a smaller max_delay_s"
            )
    return delay_s, max_delay_s
