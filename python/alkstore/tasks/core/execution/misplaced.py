"""Finds arguments outside a payload's `args` and `kwargs`, which the task would never receive."""

from collections.abc import Callable, Mapping, Sequence
from typing import Any

from ...._calls import reserved
from ..declarations import call_signature

CALL_KEYS = frozenset(
    {
        reserved.TASK_KEY,
        reserved.ARGS_KEY,
        reserved.KWARGS_KEY,
        reserved.HINTS_KEY,
        reserved.METADATA_KEY,
        reserved.TIMEOUT_KEY,
        reserved.EXPLICIT_ATTEMPTS_KEY,
        reserved.SCHEDULED_FOR_KEY,
        reserved.FROM_HOOK_KEY,
        reserved.BACKEND_KEY,
    }
)
# A row of `alkstore jobs --json` has the first of these.
_OTHER_NAMES = ("payload", "arguments", "parameters", "params")


def misplaced_arguments(
    function: Callable[..., Any],
    payload: Mapping[str, Any],
    args: Sequence[Any],
    kwargs: Mapping[str, Any],
) -> str | None:
    """Explain a key of the application's that seems to hold an argument which the call omits."""
    signature = call_signature(function)
    try:
        omitted = signature.parameters.keys() - signature.bind_partial(*args, **kwargs).arguments
    except TypeError:  # the call itself will report this
        return None
    has_no_call = omitted and payload.keys().isdisjoint((reserved.ARGS_KEY, reserved.KWARGS_KEY))
    for key in sorted(payload.keys() - CALL_KEYS):
        names = sorted(omitted & payload[key].keys()) if isinstance(payload[key], dict) else []
        if key in omitted or (has_no_call and key in _OTHER_NAMES):
            place = f'"{key}" beside "task"'
        elif has_no_call and names:
            place = f'"{names[0]}" within another key'
        else:
            continue
        return (
            f'the payload has {place}, where the task does not receive it: put arguments in "args" '
            'or "kwargs". If the key is not meant for the task, move it into "metadata"'
        )
    return None
