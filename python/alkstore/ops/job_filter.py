"""The criteria by which the dashboard and the CLI select jobs."""

from __future__ import annotations

from dataclasses import dataclass

from ..calls.arguments import integer_or_none, short_repr
from ..errors import InvalidOption
from .views import COUNTS

CONDITIONS = (*COUNTS, "live")
_MAX_CHARS = 1000


@dataclass(frozen=True)
class JobFilter:
    """Selects the jobs that meet all of the given criteria. None means any value.

    Text is literal and case-sensitive. Raises InvalidOption for a value that is not valid.
    """

    queue: str | None = None
    condition: str | None = None  # one of CONDITIONS; "live" is any condition but dead
    task: str | None = None  # the exact task name in the payload
    key: str | None = None  # the exact unique_key or serial_key
    job_id: int | None = None
    payload: str | None = None  # a part of the payload
    error: str | None = None  # a part of last_error or retry_error

    def __post_init__(self) -> None:
        if self.condition is not None and self.condition not in CONDITIONS:
            raise InvalidOption(
                f"invalid_option: condition must be one of {', '.join(CONDITIONS)}, "
                f"not {short_repr(self.condition)}"
            )
        integer_or_none("job_id", self.job_id)
        for name in ("queue", "task", "key", "payload", "error"):
            _check_text(name, getattr(self, name))


def _check_text(name: str, text: object) -> None:
    # An empty text is an error, so that an unset shell variable does not select every job.
    if text is not None and not (isinstance(text, str) and 1 <= len(text) <= _MAX_CHARS):
        raise InvalidOption(
            f"invalid_option: {name} must be text of 1 to {_MAX_CHARS} characters, "
            f"not {short_repr(text)}"
        )
