"""Fills a database with typical mixes of jobs, and measures what it costs to list them.

The cost is the number of pages on PostgreSQL, and of virtual machine steps on SQLite.
"""

from collections.abc import Callable, Iterator, Sequence
from typing import Any

from alkstore import Store
from alkstore._ops.jobs.job_filter import JobFilter
from alkstore._ops.jobs.job_search import JobPage, find_jobs, find_pages
from alkstore._ops.views import Row, Views

PAGE = 50
FEW = 120  # enough for a second page
_DAY = 86400

# For each mix, the kind of job that is numerous and its queue. The queue "q" also has four running
# jobs, and FEW of each other kind.
MIXES = {
    "ready": ("ready", "q"),
    "ready in another queue": ("ready", "other"),
    "dead": ("dead", "q"),
    "dead in another queue": ("dead", "other"),
    "delayed": ("delayed", "q"),
    "delayed to one second": ("crowded", "q"),
    "waiting": ("waiting", "q"),
    "expired": ("expired", "q"),
}
# The conditions whose last page must read all of a mix's numerous jobs.
UNBOUNDED = {"ready": "lapsed", "delayed": "processing", "crowded": "processing"}


def fill(store: Store, views: Views, mix: str, count: int) -> None:
    """Replace all jobs. They are written directly, which is much faster than the calls."""
    many, queue = MIXES[mix]
    now, is_postgres = views.now(), views.is_postgres
    live, dead, keyed = (
        ("alkstore._job", "alkstore._dead_job", "alkstore._keyed_job")
        if is_postgres
        else ("__alkstore_job_2", "__alkstore_dead_job", "__alkstore_key")
    )
    yes, no, blocked = ("true", "false", "NULL") if is_postgres else ("1", "0", "2")
    claim = {"attempts": "1", "worker_id": "'w'", "claimed_at": "0", "claim_expires_at": "3600"}
    # Times are in seconds from now, and n is the job's ID.
    kinds = {
        "ready": {"ready": yes, "due_at": "0", "run_at": "n / 1000 - 9000"},
        "processing": {"ready": no, "due_at": "3601", **claim},
        "delayed": {"ready": no, "due_at": f"{_DAY} + n / 10", "run_at": f"{_DAY} + n / 10"},
        "crowded": {"ready": no, "due_at": f"{_DAY}", "run_at": f"{_DAY}"},
        "expired": {"ready": blocked if is_postgres else "-1", "due_at": "0", "expires_at": "-9"},
        "waiting": {"ready": blocked, "due_at": "0"}
        | ({"serial_key": "'k'"} if is_postgres else {}),
        "dead": {"last_error": "'boom'", "died_at": "n / 1000 - 9000"},
    }
    groups = [("processing", "q", 4), (many, queue, count)]
    groups += [(kind, "q", FEW) for kind in ("ready", "delayed", "expired", "waiting", "dead")]
    statements = [
        f"{'TRUNCATE' if is_postgres else 'DELETE FROM'} {t}" for t in (live, dead, keyed)
    ]
    last = 0
    for kind, name, size in groups:
        first, last = last + 1, last + size
        numbers = f"""WITH RECURSIVE ids (n) AS (
            SELECT {first} UNION ALL SELECT n + 1 FROM ids WHERE n < {last})"""
        row = {
            "id": "n",
            "queue": f"'{name}'",
            "payload": """'{"task": "send", "args": [1]}'""",
            **dict.fromkeys(("priority", "attempts", "released", "created_at", "run_at"), "0"),
            **dict.fromkeys(("max_attempts", "visibility_timeout_s", "backoff_base_s"), "5"),
            **kinds[kind],
        }
        values = (
            views.from_unix_sql % f"{now} + {value}" if column.endswith("_at") else value
            for column, value in row.items()
        )
        statements.append(
            f"""{numbers} INSERT INTO {dead if kind == "dead" else live} ({", ".join(row)})
            SELECT {", ".join(values)} FROM ids"""
        )
        if kind == "waiting":
            columns, turn = ("job_id, turn", ", 2") if is_postgres else ("id", "")
            statements.append(
                f"""{numbers} INSERT INTO {keyed} (queue, serial_key, {columns})
                SELECT '{name}', 'k', n{turn} FROM ids"""
            )
    with store.transaction() as tx:
        for statement in statements:
            tx.connection.execute(statement)


def filters(mix: str) -> Iterator[JobFilter]:
    """Yield the filters whose pages have a bounded cost in the mix."""
    many, numerous_queue = MIXES[mix]
    conditions = ("ready", "delayed", "waiting", "processing", "lapsed", "expired", "dead", "live")
    for queue in ("q", None):
        for condition in (*conditions, None):
            if queue not in (None, numerous_queue) or condition != UNBOUNDED.get(many, ""):
                yield JobFilter(queue=queue, condition=condition)


def add_history(store: Store, views: Views, first: int, last: int) -> None:
    """Record completed jobs in two queues, all in the same second, and failures in a third."""
    table = "alkstore._attempt" if views.is_postgres else "__alkstore_attempt"
    times = ", ".join([views.from_unix_sql % 1_000_000] * 4)
    with store.transaction() as tx:
        tx.connection.execute(f"""
            WITH RECURSIVE ids (n) AS (
              SELECT {first} UNION ALL SELECT n + 1 FROM ids WHERE n < {last})
            INSERT INTO {table} (
              job_id, attempt, worker_id, payload, run_at, claimed_at, ended_at, prune_at,
              queue, outcome)
            SELECT n, 1, 'w', '{{"task": "t"}}', {times},
              substr('pqr', n - n / 3 * 3 + 1, 1),
              CASE n WHEN n / 3 * 3 THEN 'retried' ELSE 'done' END
            FROM ids""")


def pages(views: Views, filter: JobFilter) -> Iterator[Callable[[], JobPage]]:
    """Yield a function that reads the first page, and one for the second page if there is one."""

    def read(after: str | None = None) -> JobPage:
        return find_jobs(views, filter, after=after, limit=PAGE, time_limit_s=None)

    yield read
    if cursor := read().next:
        yield lambda: read(cursor)


def deep_page(views: Views, mix: str, skipped: int) -> Callable[[], JobPage]:
    """Return a function that reads a page far into the numerous jobs of a mix."""
    kind, queue = MIXES[mix]
    filter = JobFilter(queue=queue, condition="delayed" if kind == "crowded" else kind)
    after = find_jobs(views, filter, limit=skipped, time_limit_s=None).next
    return lambda: find_jobs(views, filter, after=after, limit=PAGE, time_limit_s=None)


def all_jobs(views: Views, queue: str, condition: str) -> list[Row]:
    found = find_pages(views, JobFilter(queue, condition), page_size=PAGE, whole=True)
    return [job for page in found for job in page.jobs]


def cost(views: Views, read: Callable[[], object]) -> int:
    """Return the cost of the queries that a function runs on the views."""
    total = 0
    rows = views.rows

    def count_step() -> None:
        nonlocal total
        total += 10

    def explained(sql: str, values: Sequence[Any]) -> Iterator[tuple[Any, ...]]:
        nonlocal total
        [([plan],)] = rows(f"EXPLAIN (ANALYZE, TIMING OFF, BUFFERS, FORMAT JSON) {sql}", values)
        total += plan["Plan"]["Shared Hit Blocks"] + plan["Plan"]["Shared Read Blocks"]
        return rows(sql, values)

    if views.is_postgres:
        vars(views)["rows"] = explained
        read()
        del vars(views)["rows"]
    else:
        views.connection.set_progress_handler(count_step, 10)
        read()
        views.connection.set_progress_handler(None, 0)
    return total
