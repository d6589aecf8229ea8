"""Finds the jobs that match a filter, one page at a time.

A search is a series of steps. Each step examines a bounded number of jobs in a snapshot of its own,
so a long search neither exceeds a statement_timeout nor holds back vacuum or WAL checkpoints.
"""

from __future__ import annotations

import hashlib
import json
import math
import sys
import time
from base64 import urlsafe_b64decode, urlsafe_b64encode
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field
from functools import partial
from typing import Any, NamedTuple, TypeAlias

from ..calls.arguments import at_least, integer_or_none, short_repr, split_tenant
from ..errors import InvalidOption
from .job_batches import has_batches, scan_parents
from .views import (
    COUNTS,
    ESCAPED_BACKSLASH,
    TASK_CHARS,
    Row,
    StepTimeout,
    Views,
    is_in_queue,
    json_pattern,
)

CONDITIONS = (*COUNTS, "live")
_MAX_CHARS = 1000

_MAX_FOUND = 1000  # the most jobs that a step returns
_MAX_EXAMINED = 10_000  # the most jobs that a step examines
_ALL = 2**62
# A router reads all jobs for every query, so it gets larger steps and pages.
_MAX_FOUND_ON_ROUTER = 20_000
_QUICK_STEP_S = 0.05  # the next step is larger if a step takes less than this
_STEP_TIMEOUT_S = 0.5  # under a time limit, a slower step is repeated with fewer jobs
_RETRIES = 3  # for a step that times out although it cannot be made smaller

_CHECKSUM_BYTES = 6

_MAX_MERGED = 1000  # the most overdue jobs that are sorted into the claim order
_MAX_TIED = 5000  # the most jobs with the same time that are sorted
_TIMES = range(-210_866_803_200, 9_224_318_016_000)  # PostgreSQL's timestamps, in Unix seconds
_INTEGERS = range(-(2**63), 2**63)

Key: TypeAlias = tuple[int | str, ...]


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

    def __post_init__(self) -> None:
        if self.condition is not None and self.condition not in CONDITIONS:
            raise InvalidOption(
                f"invalid_option: condition must be one of {', '.join(CONDITIONS)}, "
                f"not {short_repr(self.condition)}"
            )
        integer_or_none("job_id", self.job_id)
        for name in ("queue", "tenant", "task", "key", "payload", "error"):
            _check_text(name, getattr(self, name))

    def matches_task(self, name: str | None) -> bool:
        is_end = self.short_task and name is not None and name.endswith(f".{self.task}")
        return is_end or self.task in (None, name)


def text_criteria(views: Views, filter: JobFilter) -> list[str]:
    """Return the tenant, task, key, payload and error criteria as SQL conditions on the jobs view.

    The condition for the task only finds its name somewhere in the payload, because the JSON
    functions of both engines fail on some valid payloads. The caller compares the row's `task`.
    """
    criteria = [] if filter.tenant is None else [views.of_tenant(filter.tenant)]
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


Matches: TypeAlias = list[tuple["Position", Row]]


class JobPage(NamedTuple):
    now: int
    jobs: list[Row]
    next: str | None  # the cursor of the next page, or None after the last page
    stopped_early: bool  # the time limit ended the search before the page was full


def find_jobs(
    views: Views,
    filter: JobFilter,
    *,
    after: str | None = None,
    limit: int,
    whole: bool = False,
    time_limit_s: float | None,
) -> JobPage:
    """Return up to `limit` matching jobs that follow the cursor `after`, as rows of Views.jobs.

    Live jobs come first, queue by queue: claimable jobs in claim order, delayed and running jobs by
    the time they become due, waiting jobs by serial key, and expired jobs. The waiting parents of
    all queues follow by ID, and then dead jobs, most recent first. A job that does not change
    appears on exactly one page.

    The time limit is checked after each step, so every call makes progress. Raises InvalidOption
    for a cursor that a search with this filter did not return.
    """
    at_least(1, "limit", limit)
    deadline = time.monotonic() + (math.inf if time_limit_s is None else time_limit_s)
    order, search = JobOrder(views, filter), f"{views.is_postgres} {filter!a}"
    if filter.tenant is not None:  # it is not in the repr, so that older cursors stay valid
        search += ascii(filter.tenant)
    position = None if after is None else decode(after, search)
    if position is not None and not order.is_valid(position):
        raise invalid_cursor(after)
    if filter.job_id is not None:
        where = " AND ".join(["TRUE", *text_criteria(views, filter)])
        jobs = views.jobs([filter.job_id], where, whole=whole)
        return JobPage(views.now(), [job for job in jobs if _matches(filter, job)], None, False)

    # One job more than the limit shows whether there is a next page.
    found: Matches = []
    wanted = min(limit + 1, _MAX_FOUND_ON_ROUTER if views.is_router else _MAX_FOUND)
    step = partial(_step, views, filter, order, wanted, whole)
    pace = Pace(views, wanted, is_timed=time_limit_s is not None)
    while True:
        matches, position = pace.run(partial(step, position))
        found += matches
        if len(found) > limit:
            position = found[limit - 1][0]
        if position is None or len(found) > limit or time.monotonic() >= deadline:
            break
    cursor = None if position is None else encode(position, search)
    jobs = [job for _, job in found[:limit]]
    return JobPage(views.now(), jobs, cursor, cursor is not None and len(jobs) < limit)


def find_pages(
    views: Views,
    filter: JobFilter,
    *,
    page_size: int,
    after: str | None = None,
    limit: int = sys.maxsize,
    whole: bool = False,
    time_limit_s: float | None = None,
) -> Iterator[JobPage]:
    """Yield the pages of `find_jobs` until the list ends, or `limit` jobs or the time is reached.

    The last page has a cursor if more jobs may match. A job that changes may be yielded twice.
    """
    if views.is_router:
        page_size = _MAX_FOUND_ON_ROUTER
    started_at, left_s = time.monotonic(), time_limit_s
    while True:
        size = min(limit, page_size)
        page = find_jobs(views, filter, after=after, limit=size, whole=whole, time_limit_s=left_s)
        yield page
        after, limit = page.next, limit - len(page.jobs)
        if time_limit_s is not None:
            left_s = started_at + time_limit_s - time.monotonic()
        if after is None or not limit or (left_s is not None and left_s <= 0):
            return


def _step(
    views: Views,
    filter: JobFilter,
    order: JobOrder,
    wanted: int,
    whole: bool,
    position: Position | None,
    size: int,
) -> tuple[Matches, Reading]:
    """Examine up to `size` jobs after the position, or from the start if that is None."""
    position = position or order.first()
    if position is None:
        return [], Reading([], None)
    reading = order.read(position, size, wanted)
    if not reading.candidates:
        return [], reading
    by_id = {int(candidate.key[-1]): candidate for candidate in reading.candidates}
    rows = views.jobs([*by_id], order.state_sql(position), whole=whole)
    jobs = {
        job["job_id"]: job for job in rows if _matches(filter, job) and order.lists(position, job)
    }
    return [(at, jobs[job_id]) for job_id, at in by_id.items() if job_id in jobs], reading


def _matches(filter: JobFilter, job: Row) -> bool:
    """Apply the criteria that the queries only approximate."""
    conditions = (job["condition"], "dead" if job["state"] == "dead" else "live")
    return (
        is_in_queue(job["queue"], filter.queue)
        and filter.matches_task(job["task"])
        and filter.condition in (None, *conditions)
    )


class Pace:
    """Sizes a search's steps, which grow while they find too little and shrink at a timeout."""

    def __init__(self, views: Views, size: int, *, is_timed: bool) -> None:
        self._views, self._size, self._is_timed = views, size, is_timed

    def run(
        self, step: Callable[[int], tuple[Matches, Reading]]
    ) -> tuple[Matches, Position | None]:
        if self._views.is_router:  # a query costs the same there, however few jobs it asks for
            matches, reading = step(_ALL)
            return matches, reading.next
        retries = _RETRIES
        while True:
            started_at = time.monotonic()
            timeout_s = _STEP_TIMEOUT_S if self._is_timed and self._size > 1 else None
            try:
                with self._views.search_step(timeout_s):
                    matches, reading = step(self._size)
            except StepTimeout:  # the payloads may be large, or the statement_timeout short
                if self._size == 1 and (retries := retries - 1) < 0:
                    raise
                self._size = max(1, self._size // 16)
                continue
            if reading.is_too_small and time.monotonic() - started_at < _QUICK_STEP_S:
                self._size = min(self._size * 2, _MAX_EXAMINED)
            return matches, reading.next


class Position(NamedTuple):
    """How far a search has come. The comment below explains the terms."""

    as_of: int  # the time of the first page
    queue: str
    stage: int
    merged: bool = False  # the queue's overdue jobs are listed in claim order
    crowded_at: int | None = None  # from this time on, the stage is listed by ID
    key: tuple[int | str, ...] = ()  # all jobs whose sort key starts with this have been read


def encode(position: Position, search: str) -> str:
    """Return a cursor that is valid only for the search that `search` describes."""
    body = json.dumps(position, separators=(",", ":")).encode()
    checksum = hashlib.sha256(search.encode() + body).digest()[:_CHECKSUM_BYTES]
    # The body comes first, so that a cursor never starts with a dash, like a command-line option.
    return urlsafe_b64encode(body + checksum).decode().rstrip("=")


def decode(cursor: str, search: str) -> Position:
    """Return a cursor's position. The checksum detects mistakes; it is not a signature."""
    try:
        body = urlsafe_b64decode(cursor + "==")[:-_CHECKSUM_BYTES]
        as_of, queue, stage, merged, crowded_at, key = json.loads(body)
        position = Position(as_of, queue, stage, merged, crowded_at, tuple(key))
        if encode(position, search) == cursor:
            return position
    except (ValueError, TypeError, RecursionError):
        pass
    raise invalid_cursor(cursor)


def invalid_cursor(cursor: object) -> InvalidOption:
    return InvalidOption(
        f"invalid_option: the cursor {short_repr(cursor)} is damaged or belongs to a search with "
        "other filters. Start again from the first page."
    )


# Reads job IDs in list order, a bounded number at a time. SQL: ops/job_order.sql.
#
# No single index contains all jobs, so a list is a series of stages, each of which follows one
# index. The stages of live jobs are repeated for each queue. The waiting parents of all queues
# follow, and dead jobs come last. Times are compared with `as_of`, the time of the first page, so
# that a job keeps its place while the clock advances.
#
# These cases need more than a scan of an index:
#
# - Overdue jobs have become claimable, but stay in the due index until a claim moves them. They are
#   sorted into the claim order if there are few, and otherwise have a stage of their own.
# - PostgreSQL's due and expiry indexes do not contain the ID, so jobs with the same time are
#   sorted. If a second is too crowded for that, the rest of the stage is read in ID order.
# - On PostgreSQL, a waiting parent is in the ready or due index until a claim has checked it. Those
#   stages leave it out. A claim can also postpone a parent by a second, during which the parent
#   may become ready (queue/children.sql).


class Reading(NamedTuple):
    candidates: list[Position]  # the last part of each key is the job's ID
    next: Position | None  # where to continue, or None at the end of the list
    is_too_small: bool = False  # examining more jobs might have found more


class _Stage(NamedTuple):
    view: str
    order: tuple[str, ...]  # the terms of an ORDER BY that follows the view's index
    bound: str = "TRUE"  # a condition on the first column of the order that limits the scan
    keep: str = "TRUE"  # selects the scanned jobs that belong to the stage
    part: str = "TRUE"  # fixes an index column between the queue and the order

    @property
    def columns(self) -> list[str]:
        return [term.removesuffix(" DESC") for term in self.order]


_PARENTS = _Stage("parent", ("job_id",))  # read by scan_parents


def _live_stages(condition: str | None, views: Views) -> list[_Stage]:
    is_postgres = views.is_postgres
    keep = unexpired = "coalesce(expires_at >= {as_of}, TRUE)"
    if condition in ("ready", "delayed"):
        keep += " AND NOT claimed"
    elif condition in ("lapsed", "processing"):
        keep += " AND claimed"
    priority, turn = ("rank", ("turn",)) if is_postgres else ("priority DESC", ())
    overdue = _Stage("due", ("due_at", "job_id"), "due_at <= {as_of}", keep)
    claim = _Stage("claim", (priority, "run_at", "job_id"), keep=keep)
    future = overdue._replace(bound="due_at > {as_of}")
    next_second = future._replace(part="due_at <= {as_of} + interval '1 s'")
    postponed = [next_second] if is_postgres and not views.is_router else []
    waiting = _Stage("serial_key", ("serial_key", *turn, "job_id"), keep=f"blocked AND {unexpired}")
    expiry = _Stage("expiry", ("expires_at", "job_id"), "expires_at < {as_of}")
    # On SQLite, claims move expired jobs only toward the end of this list, so none is skipped.
    parts = ["TRUE"] if is_postgres else ["ready = 2", "ready = 0", "ready = 1", "ready = -1"]
    expired = [expiry._replace(part=part) for part in parts]
    stages: dict[str | None, list[_Stage]] = {
        "ready": [overdue, claim, *postponed],
        "lapsed": [overdue, claim],
        "delayed": [future],
        "processing": [future],
        "waiting": [waiting],
        "expired": expired,
        "dead": [],
    }
    return stages.get(condition, [overdue, claim, future, waiting, *expired])


class JobOrder:
    """The order of the jobs that a filter selects. Call its methods inside a search step."""

    def __init__(self, views: Views, filter: JobFilter) -> None:
        self._views, self._queue, self._tenant = views, filter.queue, filter.tenant
        self._tenants = views.in_tenants(filter.queue or "")
        self._criteria = text_criteria(views, filter)
        self._live = _live_stages(filter.condition, views)
        self._stages = [*self._live]
        if filter.condition in (None, "live", "waiting") and has_batches(views):
            self._stages.append(_PARENTS)
        if filter.condition in (None, "dead"):
            view = "death" if filter.queue is None else "queue_death"
            self._stages.append(_Stage(view, ("died_at DESC", "job_id DESC")))

    def first(self) -> Position | None:
        """Return the position before the first job, or None if there are no jobs."""
        return self._next_queue(self._views.now(), "")

    def state_sql(self, position: Position) -> str:
        """Return a condition on the jobs view that selects the table of the position's stage."""
        is_dead = self._stages[position.stage].view.endswith("death")
        return "state = 'dead'" if is_dead else "state <> 'dead'"

    def lists(self, position: Position, job: Row) -> bool:
        """Return whether a job that the position's stage has found belongs to that stage."""
        is_parent = job["condition"] == "waiting" and job["serial_key"] is None
        return _PARENTS not in self._stages or is_parent == (
            self._stages[position.stage] is _PARENTS
        )

    def is_valid(self, position: Position) -> bool:
        """Check a position that comes from a user."""
        if not (
            fits("due_at", position.as_of)
            and fits("queue", position.queue)
            and is_in_queue(position.queue, self._queue)
            and type(position.stage) is int
            and position.stage in range(len(self._stages))
        ):
            return False
        stage = self._stages[position.stage]
        columns = stage.columns
        if position.crowded_at is not None:
            if not (self._sorts_ties(stage) and fits("crowded_at", position.crowded_at)):
                return False
            columns = ["job_id"]
        return len(position.key) <= len(columns) and all(map(fits, columns, position.key))

    def read(self, position: Position, size: int, limit: int) -> Reading:
        """Examine up to `size` jobs after the position, and return up to `limit` likely matches."""
        stage = self._stages[position.stage]
        if stage is _PARENTS:
            return self._read_parents(position, size, limit)
        if stage.view == "queue_death" and _first_queue(self._views, [stage.view], self._tenants):
            stage = stage._replace(view="death")  # no index orders the tenants' jobs together
        # Given two conditions on a column, a scan might start at the less selective one.
        has_equality = len(position.key) > 1 and not self._views.is_postgres
        if has_equality or (position.key and ">" in stage.bound):
            stage = stage._replace(bound="TRUE")
        where = [self._range(stage, position)]
        after_window = None
        if position.crowded_at is not None:
            since = self._compare(stage.columns[0], ">=", position.crowded_at)
            stage = _Stage("id", ("job_id",), keep=f"{where.pop()} AND {since} AND {stage.keep}")
        elif self._sorts_ties(stage):
            end, after_window = self._end_of_ties(stage, position, size)
            where.append(end)
        where.append(self._beyond(stage, position.key))
        keys, last = self._window(stage, position, " AND ".join(where), size, limit)
        found = [position._replace(key=key) for key in keys]
        if len(found) == limit:
            return Reading(found, found[-1])
        if last is not None:
            return Reading(found, position._replace(key=last), is_too_small=True)
        if has_equality:
            return Reading(found, position._replace(key=position.key[:-1]))  # see _beyond
        return Reading(found, after_window or self._next_stage(position))

    def _read_parents(self, position: Position, size: int, limit: int) -> Reading:
        after = int(position.key[0]) if position.key else 0
        job_ids, last = scan_parents(self._views, self._queue, after, size, self._criteria)
        found = [position._replace(key=(job_id,)) for job_id in job_ids[:limit]]
        if len(found) == limit:
            return Reading(found, found[-1])
        if last is not None:
            return Reading(found, position._replace(key=(last,)), is_too_small=True)
        return Reading(found, self._next_stage(position))

    def _window(
        self, stage: _Stage, position: Position, where: str, size: int, limit: int
    ) -> tuple[list[Key], Key | None]:
        """Return the keys of the matches among `size` jobs, and the last key of a full window."""
        views, order = self._views, ", ".join(stage.order)
        keep = stage.keep.replace("{as_of}", self._constant("due_at", position.as_of))
        select = f"SELECT {', '.join(stage.columns)}, {keep} AS keep FROM alkstore._jobs_by_"
        window = f"{select}{stage.view} WHERE {where} ORDER BY {order} LIMIT {size}"
        if position.merged and stage.view == "claim":
            overdue = f"{select}due WHERE {where} AND {self._range(self._live[0], position)}"
            window = f"SELECT * FROM ({window}) c UNION ALL {overdue} ORDER BY {order} LIMIT {size}"
        matches = "keep"
        in_queue = [views.in_queue(self._queue)] if stage.view == "death" and self._queue else []
        if self._criteria or in_queue:
            criteria = [self.state_sql(position), *in_queue, *self._criteria]
            if not views.is_router:
                ids = views.in_query_sql.format("SELECT job_id FROM examined WHERE keep")
                criteria.insert(0, f"job_id {ids}")
            # IS TRUE makes PostgreSQL hash the subquery, instead of planning a join.
            matches += f""" AND (
                job_id IN (SELECT job_id FROM alkstore.jobs WHERE {" AND ".join(criteria)})
                ) IS TRUE"""
        sql = f"""
            WITH examined AS MATERIALIZED ({window})
            SELECT is_match, {", ".join(map(self._selected, stage.columns))} FROM (
              SELECT * FROM (
                SELECT 1 AS is_match, * FROM examined WHERE {matches} ORDER BY {order} LIMIT {limit}
              ) matches
              UNION ALL
              SELECT * FROM (
                SELECT 0, * FROM examined ORDER BY {order} LIMIT 1 OFFSET {size - 1}
              ) last
            ) page ORDER BY {order}"""
        rows = [*views.rows(sql, ())]
        last = next((row[1:] for row in rows if not row[0]), None)
        return [row[1:] for row in rows if row[0]], last

    def _beyond(self, stage: _Stage, key: Key) -> str:
        """Return a condition that starts a scan of the stage's index after a key.

        SQLite cannot seek with a row comparison that includes the ID or mixes directions. There the
        condition selects only the jobs that differ in the key's last part, and `read` shortens the
        key when they run out.
        """
        if not key:
            return "TRUE"
        columns = stage.columns[: len(key)]
        operator = "<" if stage.order[len(key) - 1].endswith(" DESC") else ">"
        if self._views.is_postgres:
            values = map(self._constant, columns, key)
            return f"({', '.join(columns)}) {operator} ({', '.join(values)})"
        return " AND ".join(map(self._compare, columns, ["="] * (len(key) - 1) + [operator], key))

    def _sorts_ties(self, stage: _Stage) -> bool:
        return self._views.is_postgres and stage.view in ("due", "expiry")

    def _end_of_ties(
        self, stage: _Stage, position: Position, size: int
    ) -> tuple[str, Position | None]:
        """Return an upper bound that keeps the sort small, and the position after that bound."""
        time = stage.columns[0]
        source = f"alkstore._jobs_by_{stage.view} WHERE {self._range(stage, position)}"
        last = self._value(f"""
            SELECT {self._selected(time)} FROM {source} AND {self._beyond(stage, position.key[:1])}
            ORDER BY {time} LIMIT 1 OFFSET {size - 1}""")
        if last is None:
            return "TRUE", None
        if self._has_more(f"{source} AND {self._compare(time, '=', last)}", _MAX_TIED):
            return self._compare(time, "<", last), position._replace(crowded_at=last, key=())
        return self._compare(time, "<=", last), position._replace(key=(last,))

    def _next_stage(self, position: Position) -> Position | None:
        if position.stage + 1 == len(self._live):
            return self._next_queue(position.as_of, position.queue)
        if position.stage + 1 < len(self._stages):
            return position._replace(stage=position.stage + 1, crowded_at=None, key=())
        return None

    def _next_queue(self, as_of: int, previous: str) -> Position | None:
        """Return the start of the next queue's live jobs, or else that of the stage after them."""
        if not self._live:
            queue = None
        elif self._queue is not None and not previous:
            queue = self._queue
        elif self._queue is None and self._tenant is not None:
            queue = self._next_of_tenant(self._tenant, previous)
        else:
            later = self._compare("queue", ">", previous)
            if self._queue is not None:
                after = None if previous == self._queue else previous
                later = self._views.in_tenants(self._queue, after=after)
            queue = _first_queue(self._views, {stage.view for stage in self._live}, later)
        if queue is None:
            rest = Position(as_of, self._queue or "", len(self._live))
            return rest if rest.stage < len(self._stages) else None
        start = Position(as_of, queue, 0)
        if any(stage.view == "claim" for stage in self._live):
            overdue = f"alkstore._jobs_by_due WHERE {self._range(self._live[0], start)}"
            if not self._has_more(overdue, _MAX_MERGED):
                return start._replace(stage=1, merged=True)
        return start

    def _next_of_tenant(self, tenant: str, previous: str) -> str | None:
        """Return the tenant's next queue that has live jobs, without visiting the other tenants."""
        first = partial(_first_queue, self._views, {stage.view for stage in self._live})
        later = self._compare("queue", ">", previous)
        if self._views.is_router:
            return first(f"{later} AND {self._views.of_tenant(tenant)}")
        while (name := first(later)) is not None:
            base, other = split_tenant(name)
            if other is not None:
                own = f"{base}/tenant={tenant}"
                if own != previous and first(self._compare("queue", "=", own)):
                    return own
                name = f"{base}/tenant>"  # sorts after all tenants of the queue
            later = self._compare("queue", ">", name)
        return None

    def _range(self, stage: _Stage, position: Position) -> str:
        if stage.view == "death":
            return "TRUE"
        as_of = self._constant("due_at", position.as_of)
        bounds = f"{stage.part} AND {stage.bound}".format(as_of=as_of)
        return f"{self._compare('queue', '=', position.queue)} AND {bounds}"

    def _compare(self, column: str, operator: str, value: int | str) -> str:
        return f"{column} {operator} {self._constant(column, value)}"

    def _constant(self, column: str, value: int | str) -> str:
        if isinstance(value, str):
            return self._views.literal(value)
        return self._views.from_unix_sql % value if column.endswith("_at") else str(value)

    def _selected(self, column: str) -> str:
        return self._views.to_unix_sql.format(column) if column.endswith("_at") else column

    def _has_more(self, source: str, count: int) -> bool:
        return self._value(f"SELECT 1 FROM {source} LIMIT 1 OFFSET {count}") is not None

    def _value(self, sql: str) -> Any:
        rows = [*self._views.rows(sql, ())]
        return rows[0][0] if rows else None


def has_tenants(views: Views, queue: str) -> bool:
    """Return whether a tenant of the queue has a live or dead job, other than a waiting parent."""
    indexes = ("claim", "due", "serial_key", "expiry", "queue_death")
    with views.search_step(None):
        return _first_queue(views, indexes, views.in_tenants(queue)) is not None


def _first_queue(views: Views, indexes: Iterable[str], where: str) -> str | None:
    """Return the first queue in these _jobs_by_* views that meets an SQL condition."""
    if where == "FALSE":
        return None
    firsts = " UNION ALL ".join(
        f"""SELECT * FROM (
              SELECT queue FROM alkstore._jobs_by_{view} WHERE {where} ORDER BY queue LIMIT 1) f"""
        for view in sorted(indexes)
    )
    [(queue,)] = views.rows(f"SELECT min(queue) FROM ({firsts}) firsts", ())
    return None if queue is None else str(queue)


def fits(column: str, value: object) -> bool:
    """Return whether a value from a cursor is valid for the column."""
    if column in ("queue", "serial_key"):
        return isinstance(value, str)
    return type(value) is int and value in (_TIMES if column.endswith("_at") else _INTEGERS)
