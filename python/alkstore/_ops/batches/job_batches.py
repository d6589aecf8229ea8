"""Reads the parents and children of batches. SQL: batches, child_jobs."""

from collections.abc import Sequence

from ..jobs.dead_jobs import retrying
from ..views import Row, Views, is_in_queue

BATCH_COUNTS = ("total", "remaining", "succeeded", "dead", "cancelled")
# The lists of batches, with their SQL conditions.
BATCH_LISTS = {
    "unfinished": "ended_at IS NULL AND state <> 'dead'",
    "dead": "ended_at IS NULL AND state = 'dead'",
    "finished": "ended_at IS NOT NULL",
}
_COLUMNS = ("job_id", "queue", "state", *BATCH_COUNTS, "created_at", "ended_at")
_OUTCOMES = {"remaining": "IS NULL", "dead": "= 'dead'", "cancelled": "= 'cancelled'"}


def has_batches(views: Views) -> bool:
    return not views.is_router


def has_children(views: Views) -> bool:
    """True if any job is a child that was not acked."""
    sql = "SELECT 1 FROM alkstore.child_jobs LIMIT 1"
    return has_batches(views) and bool([*retrying(views.rows)(sql, ())])


def scan_parents(
    views: Views, queue: str | None, after: int, size: int, criteria: Sequence[str] = ()
) -> tuple[list[int], int | None]:
    """Examine up to `size` parents of all queues, in ID order after the ID `after`.

    Returns those that are waiting in the queue and meet the SQL conditions, and the last ID that
    was examined if there may be more. No index lists parents, so the query takes one step through
    the index of children for each parent, however many children it has.
    """
    following = "(SELECT min(parent_id) FROM alkstore.child_jobs WHERE parent_id > {})".format
    sql = f"""
        WITH RECURSIVE parents (id, n) AS (
          SELECT {following(f"{after:d}")}, 1
          UNION ALL
          SELECT {following("p.id")}, n + 1 FROM parents p WHERE id IS NOT NULL AND n < {size})
        SELECT id FROM parents WHERE id IS NOT NULL"""
    examined = [job_id for (job_id,) in views.rows(sql, ())]
    if not examined:
        return [], None
    tests = [f"job_id IN ({sql_ids(examined)})", "condition = 'waiting'", *criteria]
    tests.append(views.in_queue(queue))
    rows = views.rows(f"SELECT job_id FROM alkstore.jobs WHERE {' AND '.join(tests)}", ())
    return sorted(job_id for (job_id,) in rows), max(examined) if len(examined) == size else None


def parents_among(views: Views, job_ids: Sequence[int]) -> list[int]:
    """Return those of the jobs that have a child that was not acked."""
    sql = f"""
        SELECT j.job_id FROM alkstore.jobs j
        WHERE j.job_id IN ({sql_ids(job_ids)}) AND j.job_id = (
          SELECT min(c.parent_id) FROM alkstore.child_jobs c WHERE c.parent_id >= j.job_id)"""
    with views.search_step(None):
        return [job_id for (job_id,) in views.rows(sql, ())]


def find_batch(views: Views, queue: str | None, job_id: int) -> Row | None:
    """Return the batch of which a job is the parent. With history, it outlives the job."""
    if not has_batches(views):
        return None
    _, rows = views._select(_COLUMNS, f"alkstore.batches WHERE job_id = {job_id:d}")
    return rows[0] if rows and is_in_queue(rows[0]["queue"], queue) else None


def list_batches(
    views: Views, state: str, queue: str | None, tenant: str | None, after: int | None, limit: int
) -> list[Row]:
    """Return a page of one of BATCH_LISTS. `after` is the last ID of the previous page.

    Unfinished batches are listed oldest first, so that stuck ones lead. The others are reversed.
    """
    follows, order = (">", "ASC") if state == "unfinished" else ("<", "DESC")
    tests = [BATCH_LISTS[state], views.in_queue(queue), views.of_tenant(tenant)]
    if after is not None:
        tests.append(f"job_id {follows} {after:d}")
    source = f"alkstore.batches WHERE {' AND '.join(tests)} ORDER BY job_id {order} LIMIT {limit:d}"
    return views._select(_COLUMNS, source)[1]


def describe_batch(views: Views, job_id: int, batch: Row | None) -> Row:
    """Return a job's `parent_id`, its `batch_state` and the counts of its `children`.

    `batch` is the result of `find_batch`. An acked child leaves no row, so its parent is None.
    """
    sql = f"SELECT parent_id FROM alkstore.child_jobs WHERE job_id = {job_id:d}"
    parent_ids = [parent_id for (parent_id,) in views.rows(sql, ())] if has_batches(views) else []
    # On PostgreSQL, a child's row can outlast a cancelled parent.
    parents = views.jobs(parent_ids, "TRUE", whole=False)
    return {
        "parent_id": parents[0]["job_id"] if parents else None,
        "batch_state": batch and batch["state"],
        "children": batch and {name: batch[name] for name in BATCH_COUNTS},
    }


def list_children(views: Views, batch: Row | None, limit: int) -> dict[str, list[Row]]:
    """Return the `job_id` and `queue` of the oldest remaining, dead and cancelled children.

    `job` is the child's row of Views.jobs, or None if the child has been deleted. `is_recorded` is
    true if the history has an attempt of the child. A finished batch keeps only its counts.
    """
    if batch is None or batch["ended_at"] is not None:
        return {}
    groups = (group for group in _OUTCOMES if batch[group])
    return {group: _list_group(views, batch["job_id"], group, limit) for group in groups}


def _list_group(views: Views, parent_id: int, group: str, limit: int) -> list[Row]:
    # The addition keeps the planner from scanning the children of all parents in ID order.
    sql = f"""
        SELECT job_id, queue FROM alkstore.child_jobs
        WHERE parent_id = {parent_id:d} AND outcome {_OUTCOMES[group]}
        ORDER BY job_id + 0 LIMIT {limit}"""
    queues = dict(views.rows(sql, ()))
    jobs = {job["job_id"]: job for job in views.jobs([*queues], "TRUE", whole=False)}
    recorded = set()
    if deleted := [*queues.keys() - jobs]:
        sql = f"SELECT job_id FROM alkstore.job_history WHERE job_id IN ({sql_ids(deleted)})"
        recorded = {job_id for (job_id,) in views.rows(sql, ())}
    return [
        {"job_id": child, "queue": queue, "job": jobs.get(child), "is_recorded": child in recorded}
        for child, queue in queues.items()
    ]


def sql_ids(job_ids: Sequence[int]) -> str:
    return ", ".join(f"{job_id:d}" for job_id in job_ids) or "NULL"
