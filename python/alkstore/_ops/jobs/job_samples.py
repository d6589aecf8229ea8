"""Counts jobs and collects queue and task names, at a cost that does not grow with the backlog.

Each query reads only the start of an index (SQL: ops/job_order.sql), so a count may be a lower
bound. A router has no indexes, and its counts come from queue_stats.
"""

from collections import Counter
from collections.abc import Iterator
from typing import NamedTuple

from ..batches.job_batches import has_batches, scan_parents
from ..text.json_text import task_name
from ..views import COUNTS, IS_RETRYING, PREVIEW_CHARS, SHOWN_COUNTS, Views, base_queue, is_in_queue
from .completed_jobs import COMPLETED, IS_COMPLETED, queues_in

MAX_COUNT = 1000
_MAX_QUEUES = 100  # that are read from each index
_MAX_SAMPLED_QUEUES = 20
_COUNTED_PER_QUEUE = 200
_TASKS_PER_INDEX = 200  # the jobs whose task name is read
_TIMEOUT_S = 1.0
_PAYLOADS = f"SELECT substr(CAST(payload AS text), 1, {PREVIEW_CHARS}) FROM"


class Count(NamedTuple):
    jobs: int
    is_exact: bool  # otherwise there may be more


class _Index(NamedTuple):
    source: str
    order: str
    conditions: tuple[str, ...]  # that its jobs can have
    condition_sql: str  # NULL for a job that is counted in another index


_CLAIMABLE = "WHEN claimed THEN 'lapsed' ELSE 'ready' END"
# On PostgreSQL, a waiting parent is in the ready or due index until a claim has checked it.
_UNLESS_ELSEWHERE = "CASE WHEN expires_at < {now} OR job_id IN ({parents}) THEN NULL"
_CLAIM = _Index(
    "alkstore._jobs_by_claim", "queue", ("ready", "lapsed"), f"{_UNLESS_ELSEWHERE} {_CLAIMABLE}"
)
_DUE = _Index(
    "alkstore._jobs_by_due i",
    "queue, due_at",
    ("ready", "lapsed", "delayed", "retrying", "processing"),
    # A parent that a claim has postponed keeps its run_at, and is ready. run_jobs outlasts a lease.
    f"""{_UNLESS_ELSEWHERE} WHEN due_at > {{now}} AND claimed THEN 'processing'
        WHEN claimed THEN (SELECT condition FROM alkstore.jobs j WHERE j.job_id = i.job_id LIMIT 1)
        WHEN due_at > {{now}} AND run_at > {{now}} THEN 'delayed' ELSE 'ready' END""",
)
_KEYED = _Index(
    "alkstore._jobs_by_serial_key",
    "queue, serial_key",
    ("waiting",),
    "CASE WHEN expires_at < {now} THEN NULL WHEN blocked THEN 'waiting' END",
)
_EXPIRY = _Index(
    "alkstore._jobs_by_expiry",
    "queue",
    ("expired",),
    "CASE WHEN expires_at < {now} THEN 'expired' END",
)
_DEAD = _Index("alkstore._jobs_by_queue_death", "queue, died_at", ("dead",), "'dead'")
_COMPLETED = _Index(COMPLETED, "queue, ended_at", ("completed",), "'completed'")
_INDEXES = (_CLAIM, _DUE, _KEYED, _EXPIRY, _DEAD, _COMPLETED)


def count_jobs(views: Views, queue: str | None) -> dict[str, Count]:
    """Count the jobs of a queue, or of all queues, by condition. Raises StepTimeout.

    There is also a count of "completed" jobs.
    """
    found: Counter[str] = Counter()
    inexact: set[str] = set()
    with views.search_step(None if views.is_router else _TIMEOUT_S):
        now = views.now()
        if views.is_router:
            sql = f"SELECT {', '.join(COUNTS)} FROM alkstore.queue_stats"
            sql += f" WHERE {views.in_queue(queue)}"
            for row in views.rows(sql, ()):
                found.update(dict(zip(COUNTS, row, strict=True)))
        parents: list[int] = []
        if has_batches(views):
            parents, last = scan_parents(views, queue, 0, MAX_COUNT + 1)
            found["waiting"] = len(parents)
            if last is not None:
                inexact.add("waiting")
        for index in [_COMPLETED] if views.is_router else _INDEXES:
            counted = _count(views, index, _in(views, queue), now, parents, MAX_COUNT + 1)
            if queue is not None and (size := MAX_COUNT + 1 - counted.total()):
                counted += _count(views, index, views.in_tenants(queue), now, parents, size)
            if counted.total() > MAX_COUNT:
                inexact.update(index.conditions)
                if index is _DUE and queue is None:
                    # One queue's delayed jobs would hide the running jobs of the queues after it.
                    each: Counter[str] = Counter()
                    for name in queues_in(views, index.source, index.order, _MAX_SAMPLED_QUEUES):
                        where = _in(views, name)
                        each += _count(views, index, where, now, parents, _COUNTED_PER_QUEUE)
                    counted |= each
            found += counted
        if found["delayed"]:
            found["retrying"] = _count_retrying(views, queue)
    return {
        c: Count(min(found[c], MAX_COUNT), c not in inexact and found[c] <= MAX_COUNT)
        for c in (*SHOWN_COUNTS, "completed")
    }


def _count_retrying(views: Views, queue: str | None) -> int:
    if views.is_router:
        return sum(jobs for name, jobs in views.retrying().items() if is_in_queue(name, queue))
    windows = " UNION ALL ".join(
        f"""SELECT * FROM (SELECT job_id FROM {_DUE.source} WHERE {where}
              ORDER BY {_DUE.order} LIMIT {MAX_COUNT}) w"""
        for where in (_in(views, queue), views.in_tenants(queue or ""))
    )
    source = f"alkstore.jobs WHERE job_id {views.in_query_sql.format(windows)}"
    return len([*views.rows(f"SELECT 1 FROM {source} AND state <> 'dead' AND {IS_RETRYING}", ())])


def suggest_names(views: Views, queue: str | None, tasks: bool) -> tuple[set[str], set[str]]:
    """Return names of queues and, with `tasks`, of tasks in the queue. Raises StepTimeout."""
    if views.is_router:
        return _suggest_on_router(views, queue, tasks)
    queues: set[str] = set()
    names: set[str] = set()
    with views.search_step(_TIMEOUT_S):
        for index in _INDEXES:
            found = queues_in(views, index.source, index.order, _MAX_QUEUES)
            queues.update(map(base_queue, found))
            if tasks and found and index not in (_KEYED, _EXPIRY):
                sampled = found[:_MAX_SAMPLED_QUEUES]
                if queue is not None:
                    sampled = [*{queue, *(name for name in found if is_in_queue(name, queue))}]
                names.update(_task_names(views, index, sampled))
        if has_batches(views):
            parents, _ = scan_parents(views, None, 0, _TASKS_PER_INDEX)
            for job in views.jobs(parents, "TRUE", whole=False):
                queues.add(base_queue(job["queue"]))
                if tasks and job["task"] and is_in_queue(job["queue"], queue):
                    names.add(job["task"])
    return queues, names


def _suggest_on_router(views: Views, queue: str | None, tasks: bool) -> tuple[set[str], set[str]]:
    """Use as few queries as possible, because each one reads all rows of a view."""
    queues = {name for (name,) in views.rows("SELECT queue FROM alkstore.queue_stats", ())}
    names: set[str] = set()
    queues.update(views.settings())
    if tasks:
        sql = f"{_PAYLOADS} alkstore.jobs WHERE {views.in_queue(queue)} LIMIT {_TASKS_PER_INDEX}"
        names.update(_tasks_in(views, sql))
    return set(map(base_queue, queues)), names


def _in(views: Views, queue: str | None) -> str:
    return "TRUE" if queue is None else f"queue = {views.literal(queue)}"


def _count(
    views: Views, index: _Index, where: str, now: int, parents: list[int], size: int
) -> Counter[str]:
    """Count the first `size` jobs of an index by condition, except for the waiting parents."""
    condition = index.condition_sql.format(
        now=views.from_unix_sql % now, parents=", ".join(map(str, parents)) or "NULL"
    )
    sql = f"""
        SELECT condition, count(*) FROM (
          SELECT {condition} AS condition FROM {index.source}
          WHERE {where} ORDER BY {index.order} LIMIT {size}
        ) examined GROUP BY condition"""
    return Counter(dict(views.rows(sql, ())))


def _task_names(views: Views, index: _Index, queues: list[str]) -> Iterator[str]:
    """Yield the tasks of the next jobs to run, or of those that ended most recently."""
    order = f"{index.order} DESC" if index in (_DEAD, _COMPLETED) else index.order
    windows = " UNION ALL ".join(
        f"""SELECT * FROM (
              SELECT job_id FROM {index.source} WHERE {_in(views, queue)}
              ORDER BY {order} LIMIT {_TASKS_PER_INDEX // len(queues)}) w"""
        for queue in queues
    )
    job_ids = ", ".join(str(job_id) for (job_id,) in views.rows(windows, ()))
    source = f"job_history WHERE {IS_COMPLETED} AND" if index is _COMPLETED else "jobs WHERE"
    if job_ids:
        yield from _tasks_in(views, f"{_PAYLOADS} alkstore.{source} job_id IN ({job_ids})")


def _tasks_in(views: Views, sql: str) -> Iterator[str]:
    return filter(None, (task_name(payload) for (payload,) in views.rows(sql, ())))
