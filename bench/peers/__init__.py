"""The queues that are compared. Each has a program in this folder, which `protocol.py` describes.

Each is configured for speed as its documentation advises, and claims 100 jobs at once if it can.
The workloads "defaults" and "defaults-…" turn that off.
"""

from typing import NamedTuple

CONCURRENCY = 10  # of alkstore's workers, whose other options keep their defaults


class Peer(NamedTuple):
    name: str
    program: str
    engine: str
    holds: str  # how many jobs a worker is configured to hold
    # The table with one row for each job, if its first column is a generated ID. SQL then creates
    # a backlog in seconds. Other peers enqueue theirs.
    table: str | None = None
    claimed: str | None = None  # what follows FROM in a query for the claimed jobs
    workloads: tuple[str, ...] = ("queues", "retries", "waiting")  # supported besides "plain"
    slow: bool = False  # repeats most exercises only where it is one of the best rivals
    large_backlog: bool = False
    max_jobs: int | None = None  # a smaller backlog, for peers that enqueue it one job at a time
    min_handlers: int = 1  # the lowest limit that a worker accepts for its running jobs
    django: bool = False  # a backend for Django's tasks, which is compared only with the other one
    redis: bool = False  # keeps its jobs in Redis, and is listed with the peers on `engine`
    requirements: tuple[str, ...] = ()  # for pip, if the package name is not enough
    version: str = ""  # a Python expression, if the package's version is not the one to report

    @property
    def package(self) -> str:
        return self.name.split()[0]

    def __str__(self) -> str:
        return self.name if self.redis else f"{self.name} on {self.engine}"


ALKSTORE = Peer(
    "alkstore",
    "alkstore.py",
    "PostgreSQL",
    f"{CONCURRENCY} running and {{prefetch}} prefetched, plus unsent acks and the next claim",
    table="alkstore._job",
    claimed="alkstore._job WHERE claim_expires_at IS NOT NULL",
    large_backlog=True,
    requirements=("--editable", ".[postgres,tasks]"),
    version="__import__('alkstore').__version__",  # an editable install's metadata gets outdated
)
ALKSTORE_SQLITE = ALKSTORE._replace(
    engine="SQLite",
    holds=f"{CONCURRENCY} running and {{prefetch}} prefetched, plus unsent acks",
    table=None,
    claimed="__alkstore_job_2 WHERE claim_expires_at IS NOT NULL",
)
TASKS = {
    "name": "alkstore tasks",
    "program": "alkstore_tasks.py",
    "large_backlog": False,
}
# Only `python -m bench nodejs` and `python -m bench defaults` measure it.
ALKSTORE_NODE = ALKSTORE._replace(
    name="alkstore Node.js",
    program="alkstore.js",
    holds=f"{CONCURRENCY} running and 200 prefetched, plus unsent acks",
    large_backlog=False,
)
HUEY = Peer(
    "huey",
    "huey.py",
    "PostgreSQL",
    "10 running; a claim deletes the job",
    table="huey_task",
    workloads=("retries", "waiting"),
    slow=True,
    requirements=("huey", "psycopg[binary]"),
)
DJANGO = {"workloads": (), "max_jobs": 10_000, "django": True}
DJANGO_BACKENDS = [
    Peer(
        "alkstore Django",
        "alkstore_django.py",
        "PostgreSQL",
        "1 running and {prefetch} prefetched, plus unsent acks",
        requirements=("--editable", ".[postgres,django]"),
        version=f"__import__('django') and {ALKSTORE.version}",
        **DJANGO,
    ),
    Peer(
        "django-tasks-db",
        "django_tasks_db.py",
        "PostgreSQL",
        "1 running",
        requirements=("django-tasks-db", "psycopg[binary]"),
        **DJANGO,
    ),
]

PEERS = [
    ALKSTORE,
    ALKSTORE._replace(**TASKS),
    Peer(
        "pgmq",
        "pgmq.py",
        "PostgreSQL",
        "one batch of 100",
        table="pgmq.q_q",
        claimed="pgmq.q_q WHERE read_ct > 0",
        workloads=("queues", "retries"),
        large_backlog=True,
        version="__import__('pgmq').get_embedded_sql_version()",
    ),
    Peer(
        "procrastinate",
        "procrastinate.py",
        "PostgreSQL",
        "100 running",
        table="procrastinate_jobs",
        claimed="procrastinate_jobs WHERE status = 'doing'",
        slow=True,
    ),
    Peer(
        "pgqueuer",
        "pgqueuer.py",
        "PostgreSQL",
        "batches of 100 without a limit, plus unsent acks",
        table="pgqueuer",
        claimed="pgqueuer WHERE status = 'picked'",
        large_backlog=True,
        min_handlers=2,
        requirements=("pgqueuer", "asyncpg", "uvloop"),
    ),
    Peer("awa-pg", "awa.py", "PostgreSQL", "100 running, plus unsent acks", slow=True),
    Peer(
        "oban",
        "oban.py",
        "PostgreSQL",
        "100 running, plus unsent acks",
        table="oban_jobs",
        claimed="oban_jobs WHERE state = 'executing'",
        slow=True,
    ),
    Peer(
        "graphile-worker",
        "graphile-worker.js",
        "PostgreSQL",
        "24 running and a local queue of 100, plus unsent acks",
        table="graphile_worker._private_jobs",
        claimed="graphile_worker._private_jobs WHERE locked_at IS NOT NULL",
        large_backlog=True,
    ),
    Peer(
        "pg-boss",
        "pg-boss.js",
        "PostgreSQL",
        "one batch of 100",
        table="pgboss.job_common",
        claimed="pgboss.job_common WHERE state = 'active'",
        large_backlog=True,
    ),
    HUEY,
    Peer(
        "celery",
        "celery.py",
        "PostgreSQL",
        "100, of which 1 is running",
        slow=True,
        max_jobs=10_000,
        redis=True,
        requirements=("celery[redis]",),
    ),
    *DJANGO_BACKENDS,
    ALKSTORE_SQLITE,
    ALKSTORE_SQLITE._replace(**TASKS),
    Peer(
        "honker",
        "honker.py",
        "SQLite",
        "one batch of 100",
        table="_honker_live",
        workloads=(),
        large_backlog=True,
    ),
    HUEY._replace(engine="SQLite", table="task"),
    Peer(
        "litequeue",
        "litequeue.py",
        "SQLite",
        "1 running",
        claimed="Queue WHERE status = 1",
        workloads=(),
        slow=True,
    ),
    *(peer._replace(engine="SQLite") for peer in DJANGO_BACKENDS),
]


def named(name: str, engine: str = "PostgreSQL") -> Peer:
    return next(peer for peer in PEERS if (peer.name, peer.engine) == (name, engine))
