"""The keys with which `overlap=False` runs a task's jobs one at a time.

They are stored as ordinary options.
"""

from collections.abc import Mapping
from typing import Any
from zlib import crc32

from ...._calls.arguments import flag
from ...._calls.reserved import OVERLAP_PREFIX
from ....errors import InvalidOption

_KEYS = ("serial_key", "unique_key")
_MAX_KEY_BYTES = 255
_FOR_DELAYS = "enqueue it from another task that has the delay"
# For each option that SQL refuses together with a serial key.
_REMEDIES = {
    "expires_s": "use timeout_s to end a slow run, or catch_up='latest' to replace a late one",
    "delay_s": _FOR_DELAYS,
    "run_at": _FOR_DELAYS,
    "debounce_s": _FOR_DELAYS,
}


def allows_overlap(overlap: object) -> bool:
    """Validate a task's `overlap`."""
    return flag("overlap", overlap) is not False


def with_serial_key(task: str, options: Mapping[str, Any]) -> dict[str, Any]:
    """Return the options of a job that must not overlap the task's other jobs."""
    for option, remedy in _REMEDIES.items():
        if options.get(option) is not None:
            raise InvalidOption(
                f"invalid_option: task {task!r} has overlap=False, which cannot be combined with "
                f"{option}: {remedy}"
            )
    return {"serial_key": _key(task), **options}


def with_schedule_keys(name: str, options: Mapping[str, Any], overlap: bool) -> dict[str, Any]:
    """Add or remove the keys of a schedule. Those from `using()` stay.

    `name` is `TASK` or `TASK/KEY`. The unique key lets only one run wait behind a slow one.
    """
    return without_keys(options) if overlap else {**dict.fromkeys(_KEYS, _key(name)), **options}


def without_keys(options: Mapping[str, Any]) -> dict[str, Any]:
    return {
        name: value
        for name, value in options.items()
        if not (name in _KEYS and str(value).startswith(OVERLAP_PREFIX))
    }


def _key(name: str) -> str:
    key = (OVERLAP_PREFIX + name).encode()
    if len(key) > _MAX_KEY_BYTES:
        key = b"%s%08x" % (key[: _MAX_KEY_BYTES - 8], crc32(key))
    return key.decode(errors="ignore")  # the cut can split a character
