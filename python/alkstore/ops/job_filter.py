"""The criteria that select jobs, and their SQL conditions."""

from __future__ import annotations

from dataclasses import dataclass, field

from ..calls.arguments import integer_or_none, short_repr
from ..errors import InvalidOption
from .formatting import status_word
from .json_text import ESCAPED_BACKSLASH, TASK_CHARS, json_pattern
from .views import IS_RETRYING, SHOWN_COUNTS, Views

CONDITIONS = (*SHOWN_COUNTS, "live")
# The states of get_status() that no view lists.
UNLISTED_STATES = {
    "cancelled": "cancelled jobs cannot be selected, because cancelling deletes a job; if its "
    "queue has history, look up the job by its ID",
    "unknown": "unknown jobs cannot be selected, because the database has no record of them",
}
_MAX_CHARS = 1000


@dataclass(frozen=True)
class JobFilter:
    """Selects the jobs that meet all of the given criteria. None means any value.

    Text is literal and case-sensitive. Raises InvalidOption for a value that is not valid.
    """

    queue: str | None = None  # includes the queue's tenants
    condition: str | None = None  # one of CONDITIONS; "live" is any condition but dead
    task: str | None = None  # the exact task name in the payload
    key: str | None = None  # the exact unique_key or serial_key
    job_id: int | None = None
    payload: str | None = None  # a part of the payload
    error: str | None = None  # a part of last_error or retry_error
    # `task` also matches the part of a name after a dot. A cursor's checksum covers the repr.
    short_task: bool = field(default=False, repr=False)
    tenant: str | None = field(default=None, repr=False)  # the exact name
    idempotency_key: str | None = field(default=None, repr=False)  # see idempotency_keys.py
    # The job died or was completed at or after `since`, and before `before`, in Unix seconds. They
    # are not in a cursor's checksum, because "two hours ago" changes from one page to the next.
    since: int | None = field(default=None, repr=False)
    before: int | None = field(default=None, repr=False)

    def __post_init__(self) -> None:
        if self.condition is not None and self.condition not in CONDITIONS:
            if reason := UNLISTED_STATES.get(str(self.condition)):
                raise InvalidOption(f"invalid_option: {reason}")
            raise InvalidOption(
                "invalid_option: condition must be one of "
                f"{', '.join(map(status_word, CONDITIONS))}, "
                f"not {short_repr(self.condition)}"
            )
        integer_or_none("job_id", self.job_id)
        for name in ("queue", "tenant", "task", "key", "idempotency_key", "payload", "error"):
            _check_text(name, getattr(self, name))
        if self.has_period and self.condition not in (None, "dead"):
            raise InvalidOption(
                "invalid_option: since and before select dead or succeeded jobs, "
                f"not {status_word(str(self.condition))} jobs"
            )
        if self.since is not None and self.before is not None and self.since >= self.before:
            raise InvalidOption("invalid_option: 'since' must be an earlier time than 'before'")

    @property
    def stored_condition(self) -> str | None:
        """The condition as the jobs view has it. `text_criteria` narrows it to retrying jobs."""
        return "delayed" if self.condition == "retrying" else self.condition

    @property
    def has_period(self) -> bool:
        return self.since is not None or self.before is not None

    def matches_time(self, ended_at: int | None) -> bool:
        if ended_at is None:
            return not self.has_period
        is_too_early = self.since is not None and ended_at < self.since
        return not is_too_early and (self.before is None or ended_at < self.before)

    def matches_task(self, name: str | None) -> bool:
        is_end = self.short_task and name is not None and name.endswith(f".{self.task}")
        return is_end or self.task in (None, name)


def text_criteria(views: Views, filter: JobFilter) -> list[str]:
    """Return the criteria that no index serves as SQL conditions on the jobs view.

    The condition for the task only finds its name somewhere in the payload, because the JSON
    functions of both engines fail on some valid payloads. The caller compares the row's `task`.
    """
    criteria = [] if filter.tenant is None else [views.of_tenant(filter.tenant)]
    if filter.condition == "retrying":
        criteria.append(IS_RETRYING)
    payload = "CAST(payload AS text)"
    if filter.key is not None:
        criteria.append(f"{views.literal(filter.key)} IN (unique_key, serial_key)")
    if filter.error is not None:
        found = (_contains(views, name, filter.error) for name in ("last_error", "retry_error"))
        criteria.append(f"({' OR '.join(found)})")
    if filter.task is not None:
        start = f"substr({payload}, 1, {TASK_CHARS})"
        name = f'{filter.task}"' if filter.short_task else f'"{filter.task}"'
        criteria.append(_json_contains(views, start, name))
    if filter.payload is not None:
        criteria.append(_json_contains(views, payload, filter.payload))
    return criteria


def in_period(views: Views, filter: JobFilter, column: str) -> str:
    """Return `since` and `before` as an SQL condition. The addition prevents an index scan."""
    time = f"{views.to_unix_sql.format(column)} + 0"
    bounds = ((">=", filter.since), ("<", filter.before))
    return " AND ".join(f"{time} {op} {at:d}" for op, at in bounds if at is not None) or "TRUE"


def _contains(views: Views, sql: str, text: str) -> str:
    return f"{views.find_function}({sql}, {views.literal(text)}) > 0"


def _json_contains(views: Views, sql: str, text: str) -> str:
    """Return a condition that finds the text in JSON, whether or not it is escaped there."""
    has_escapes = _contains(views, sql, "\\")
    pair, replacement = views.literal("\\\\"), views.literal(ESCAPED_BACKSLASH)
    matches = views.regexp_sql.format(
        f"replace({sql}, {pair}, {replacement})", views.literal(json_pattern(text))
    )
    return f"({_contains(views, sql, text)} OR {has_escapes} AND {matches})"


def _check_text(name: str, text: object) -> None:
    # An empty text is an error, so that an unset shell variable does not select every job.
    if text is not None and not (isinstance(text, str) and 1 <= len(text) <= _MAX_CHARS):
        raise InvalidOption(
            f"invalid_option: {name} must be text of 1 to {_MAX_CHARS} characters, "
            f"not {short_repr(text)}"
        )
