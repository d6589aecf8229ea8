"""What a worker sends to the database in one round, and what it gets back."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Any, NamedTuple, TypeAlias

Claim: TypeAlias = tuple[int, int]  # (job_id, attempt)
Settlement: TypeAlias = tuple[int, int, str, str | None, int | None]  # a row of settle_batch
Settlements: TypeAlias = Mapping[str, Sequence[Settlement]]  # by queue


class Round(NamedTuple):
    """The arguments of `settle_batch` and `claim_with_capacity`, for one transaction.

    The outcomes go first, because they can unblock jobs.
    """

    outcomes: Settlements
    wanted: Mapping[str, tuple[int, int]] = {}  # `n` and `capacity` for each queue
    worker_id: str = ""
    idle: bool = False
    instance: str | None = None
    request: int | None = None
    meanwhile: Callable[[], None] | None = None  # see `Call`; only PostgreSQL calls it


class RoundResult(NamedTuple):
    rows: Sequence[Sequence[Any]]  # the claimed jobs, as `Calls.claim` returns them
    stopped_by: Mapping[str, str]  # by queue
    unsettled: Mapping[Claim, str]  # "rejected" or "locked"; the other outcomes were accepted
