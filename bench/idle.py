"""How many statements an idle worker sends to PostgreSQL in a minute, from the server's log.

    python -m bench idle    # about 50 seconds

The workers run side by side with default options, each on its own database.
"""

import re
import subprocess
import sys
import time
from collections import Counter
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory

import alkstore
from bench.harness import options, report
from tests.harness.server import Server

SETTLE_S = 11.5  # a worker lists tenants more often in its first ten seconds
APP = """
from alkstore.tasks import App, Cron
app = App({url!r})
@app.task
def work(): pass
"""
FEATURES = """
@app.task(queue="emails")
def send(): pass
@app.task(schedule=Cron("0 0 1 * *"))
def report(): pass
@app.on_dead
def alert(dead): pass
"""
DJANGO = """
from urllib.parse import urlsplit
url = urlsplit({url!r})
SECRET_KEY = "idle"
INSTALLED_APPS = ["alkstore.django"]
DATABASES = dict(default=dict(
    ENGINE="django.db.backends.postgresql", NAME=url.path[1:], HOST=url.hostname, PORT=url.port,
    USER=url.username, PASSWORD=url.password))
TASKS = dict(default=dict(BACKEND="alkstore.django.tasks.AlkstoreBackend"))
"""
APP_COMMAND = "alkstore worker shop:app"
CASES = {
    "app": ("An `App`", APP, APP_COMMAND),
    "features": ("With two queues, a periodic task and `on_dead`", APP + FEATURES, APP_COMMAND),
    "django": ("Django", DJANGO, "django alkstore_worker --settings shop"),
}


@contextmanager
def worker(source: str, command: str) -> Iterator[subprocess.Popen[bytes]]:
    with TemporaryDirectory() as folder:
        Path(folder, "shop.py").write_text(source)
        with subprocess.Popen([sys.executable, "-m", *command.split()], cwd=folder) as process:
            try:
                yield process
            finally:
                process.terminate()


def statements(log: str, database: str) -> Counter[str]:
    """Count a database's statements by the alkstore objects that they use. A ping is empty."""
    entry = rf"^{database} LOG:  (?:statement|execute [^:]*): (.*(?:\n\t.*)*)"
    return Counter(
        ", ".join(dict.fromkeys(re.findall(r'alkstore"?\.(\w+)', sql))) or sql.strip()
        for sql in re.findall(entry, log, re.MULTILINE)
    )


def main() -> None:
    options.parser(__doc__).parse_args()
    # Autovacuum would add the WAL of cleaning up after the installations.
    settings = {"log_statement": "all", "log_line_prefix": "%d ", "autovacuum": "off"}
    with Server(settings=settings) as server, ExitStack() as stack:
        for name in CASES:
            server.psql(f"CREATE DATABASE {name}")
            alkstore.install(server.database_url(name))
        processes = [
            stack.enter_context(worker(source.format(url=server.database_url(name)), command))
            for name, (_, source, command) in CASES.items()
        ]
        for name, process in zip(CASES, processes, strict=True):
            while not server.psql("SELECT 1 FROM alkstore.workers", database=name).strip():
                if process.poll() is not None:
                    sys.exit(f"The worker of {name!r} has exited.")
                time.sleep(0.2)
        time.sleep(SETTLE_S)
        before = server.log()
        position = server.psql("SELECT pg_current_wal_insert_lsn()")
        time.sleep(30)  # a multiple of every interval but that of sweeps, which is a minute
        log = server.log()[len(before) :]
        wal_bytes = int(server.psql(f"SELECT pg_current_wal_insert_lsn() - '{position}'"))
    rows = []
    for name, (title, _, _) in CASES.items():
        counts = statements(2 * log, name)
        counts["sweep_expired"] = statements(before, name)["sweep_expired"]
        pings = counts.pop("", 0)
        report.progress(f"{name}: {counts.most_common()}")
        rows.append([title, counts.total(), pings])
    print(report.table(["Idle worker", "Statements a minute", "Empty pings"], rows))
    hourly_mb = report.short(120 * wal_bytes / len(CASES) / 1e6)
    print(f"\nMean WAL of a worker, without checkpoints: {hourly_mb} MB an hour")
