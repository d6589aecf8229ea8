"""The queues that are compared. `protocol.py` describes the programs in this folder.

In the workload "plain", each is configured for speed as its documentation advises, and claims 100
jobs at once if it can. The workloads "defaults" and "defaults-…" turn that off.
"""

from typing import NamedTuple


class Peer(NamedTuple):
    name: str
    program: str = ""  # none if the benchmark runs the queue's own worker command
    engine: str = "PostgreSQL"
    # The table with one row for each job, if its first column is a generated ID. SQL then creates
    # a backlog in seconds. Other peers enqueue theirs.
    table: str | None = None
    redis: bool = False  # keeps its jobs in Redis
    requirements: tuple[str, ...] = ()  # for pip, if the package name is not enough
    version: str = ""  # a Python expression, if the package's version is not the one to report

    @property
    def package(self) -> str:
        return self.name.split()[0]

    def __str__(self) -> str:
        return f"{self.name} on {self.engine}"


ALKSTORE = Peer(
    "alkstore tasks",
    "alkstore_tasks.py",
    table="alkstore._job",
    requirements=("--editable", ".[postgres,tasks]"),
    version="__import__('alkstore').__version__",  # an editable install's metadata gets outdated
)
ALKSTORE_NODE = ALKSTORE._replace(name="alkstore Node.js", program="alkstore.js")
ALKSTORE_DJANGO = Peer(
    "alkstore Django",
    requirements=("--editable", ".[postgres,django]"),
    version=f"__import__('django') and {ALKSTORE.version}",
)
GRAPHILE = Peer("graphile-worker", "graphile-worker.js", table="graphile_worker._private_jobs")
HUEY = Peer("huey", "huey.py", table="huey_task", requirements=("huey", "psycopg[binary]"))
PG_BOSS = Peer("pg-boss", "pg-boss.js", table="pgboss.job_common")
PGQUEUER = Peer(
    "pgqueuer", "pgqueuer.py", table="pgqueuer", requirements=("pgqueuer", "asyncpg", "uvloop")
)
PROCRASTINATE = Peer("procrastinate", "procrastinate.py", table="procrastinate_jobs")
