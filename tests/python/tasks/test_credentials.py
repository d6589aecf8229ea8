"""An App follows a rotated password, on a server that checks passwords."""

import asyncio
import re
import subprocess
import sys
import threading
from contextlib import ExitStack, closing
from http.client import HTTPConnection
from itertools import count

import psycopg
import pytest

import alkstore
from alkstore._engines.target.postgres import location
from alkstore.tasks import App, credentials
from tests.harness.server import Server
from tests.python.helpers.manual import ROOT, blocks
from tests.python.helpers.waiting import until
from tests.python.helpers.worker_command import Project
from tests.python.helpers.workers import is_gone, warnings

SHOP = """
import sys
from pathlib import Path
import alkstore.cli.worker_process.run
from alkstore.tasks import App, current_job

sys.modules["alkstore.cli.worker_process.run"]._PROBE_INTERVAL_S = 0.05
sys.modules["alkstore.cli.worker_process.run"]._LOGINS_REFUSED_S = 0.2
app = App(lambda: Path("url").read_text(), name="shop")

@app.task(name="send")
def send():
    current_job().set_progress(1)  # in a child process, this uses another store than the app's
    app.store.queue("sent").enqueue(1)

if __name__ == "__main__":
    app.worker(processes=1, max_jobs_per_process=2).run()
"""


@pytest.fixture(scope="module")
def server():
    with Server() as server:
        rules = server.data / "pg_hba.conf"
        server.stop()
        rules.write_text("host all shop 127.0.0.1/32 scram-sha-256\n" + rules.read_text())
        server.start()
        alkstore.install(server.url)
        server.psql("CREATE ROLE shop LOGIN; SELECT alkstore.grant_operator('shop')")
        yield server


class Login:
    """The role `shop`, and a file with its current URL."""

    def __init__(self, server, file):
        self.server, self.file, self._numbers = server, file, count()
        self.rotate()

    def rotate(self, *, publish=True, disconnect=True):
        self.password = f"hunter{next(self._numbers)}"
        self.server.psql(f"ALTER ROLE shop LOGIN CONNECTION LIMIT -1 PASSWORD '{self.password}'")
        if publish:
            self.publish()
        if disconnect:
            self.disconnect()

    def publish(self):
        draft = self.file.with_suffix(".draft")
        draft.write_text(self.server.url.replace("postgres@", f"shop:{self.password}@"))
        draft.replace(self.file)

    def disconnect(self, name="%"):
        self.server.psql(
            "SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity "
            f"WHERE usename = 'shop' AND application_name LIKE '{name}'"
        )


@pytest.fixture
def login(server, tmp_path):
    return Login(server, tmp_path / "url")


@pytest.fixture
def project(login, tmp_path):
    with ExitStack() as stack:
        project = Project(tmp_path, login.server.url, stack)
        project.write(source=SHOP)
        yield project


def test_a_producer_follows_a_rotated_password(login):
    with closing(App(login.file.read_text)) as app:
        task = app.task(lambda: None, name="task", queue="unserved")
        first, old = task.enqueue(), login.file.read_text()
        login.rotate()
        with pytest.raises(psycopg.OperationalError, match="password authentication failed"):
            psycopg.connect(old)
        second = task.enqueue()
        login.rotate()
        assert first < second < asyncio.run(task.aenqueue())


def test_the_example_in_the_manual_follows_its_secret(login, tmp_path):
    secret, names = tmp_path / "secret", {"__name__": __name__}
    [example] = blocks((ROOT / "docs/operations/connections.md").read_text(), "python")
    example = example.replace("/run/secrets/db-password", str(secret))
    exec(example.replace("db.example.com/app", login.server.url.partition("@")[2]), names)  # noqa: S102
    with closing(names["app"]) as app:
        for _ in range(2):
            login.rotate()
            secret.write_text(f"{login.password}\n")
            assert app.store.queue("unserved").enqueue(1)


def test_a_password_file_is_read_for_each_connection(login, tmp_path):
    file = tmp_path / "pgpass"
    file.touch(0o600)
    file.write_text(f"*:*:*:shop:{login.password}")
    with alkstore.open(
        f"{login.server.url.replace('postgres@', 'shop@')}?passfile={file}"
    ) as store:
        login.rotate()
        file.write_text(f"*:*:*:shop:{login.password}")
        assert store.queue("unserved").enqueue(1)


def fail(url):
    raise KeyError(url)


@pytest.mark.parametrize(
    ("change", "problem"),
    [
        (fail, f"raised KeyError at {__file__}:"),
        (lambda url: None, "did not return a valid PostgreSQL URL"),
        (lambda url: "app.db", "did not return a valid PostgreSQL URL"),
        (lambda url: url + "2", "now names another server or database"),
    ],
    ids=["raises", "none", "file", "moved"],
)
def test_a_faulty_function_leaves_the_latest_url_in_use(login, caplog, change, problem):
    current = str
    with closing(App(lambda: current(login.file.read_text()))) as app:
        queue = app.store.queue("unserved")
        login.rotate()
        job_id = queue.enqueue(1)
        current = change
        for _ in range(2):
            login.disconnect()
            assert queue.get_job(job_id).payload == 1
        current = str
        login.rotate()
        assert queue.get_job(job_id).payload == 1
    [warning] = warnings(caplog)
    assert problem in warning
    assert "hunter" not in caplog.text


def test_the_function_may_need_a_lock_that_its_first_caller_holds(login, caplog, monkeypatch):
    def url():
        with lock:
            return login.file.read_text()

    monkeypatch.setattr(credentials, "_OPENING_S", 600)
    with closing(App(url)) as app, ExitStack() as stack:
        stack.enter_context(lock := threading.RLock())  # as during an import
        assert app.store.queue("unserved").enqueue(1)
    assert warnings(caplog) == []


def test_a_hung_function_is_left_behind(login, caplog, monkeypatch):
    def url():
        if hangs:
            calls.append(1)
            release.wait()
        return login.file.read_text()

    hangs, calls, release = False, [], threading.Event()
    with closing(App(url)) as app, ExitStack() as stack:
        stack.callback(release.set)
        queue, hangs = app.store.queue("unserved"), True
        monkeypatch.setattr(credentials, "_OPENING_S", 0)
        monkeypatch.setattr(credentials, "_TIMEOUT_S", 0.05)
        for _ in range(2):
            login.disconnect()
            assert queue.enqueue(1)
        until(lambda: calls == [1])
        hangs = False
        monkeypatch.setattr(credentials, "_TIMEOUT_S", 60)
        monkeypatch.setattr(credentials, "_HUNG_S", 0)
        login.rotate()
        assert queue.enqueue(1)
    assert warnings(caplog) == [
        "the App's database function has not returned in 0.05 s; using its previous URL"
    ]


@pytest.mark.parametrize(
    ("first", "second", "is_same"),
    [
        ("a:1@db/app", "b:2@db/app?sslcert=new", True),
        ("/app?host=db&user=a", "/app?user=b&host=db", True),
        ("db/app", "other/app", False),
        ("/app?port=1", "/app?port=2", False),
        ("db/app", "db/app?dbname=other", False),
        ("a:1@db", "a:2@db", True),
        ("a@db", "b@db", False),
    ],
)
def test_credentials_are_not_part_of_a_location(first, second, is_same, monkeypatch):
    monkeypatch.delenv("PGDATABASE", raising=False)
    assert (location(f"postgresql://{first}") == location(f"postgresql://{second}")) == is_same


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["threads", "processes", "program"])
def test_a_worker_and_its_children_follow_a_rotated_password(project, login, kind):
    children = ["--processes", "1", "--max-jobs-per-process", "2"]
    with ExitStack() as stack:
        if kind == "program":
            program = subprocess.Popen([sys.executable, "shop.py"], cwd=project.directory)
            stack.callback(stack.enter_context(program).kill)
        else:
            project.start(*children * (kind == "processes"))
        for number in range(3):
            if number:
                login.rotate()
            job_id = project.enqueue("send")
            until(lambda job_id=job_id: is_gone(project.store.queue("default"), job_id))
            assert project.store.queue("sent").claim_one("test").ack()
        # Only the listener holds a shared advisory lock while it is idle.
        until(lambda: login.server.psql("SELECT 1 FROM pg_locks WHERE locktype = 'advisory'"))


@pytest.mark.slow
def test_refused_logins_are_unhealthy_but_an_outage_is_not(project, login):
    def get(path):
        with closing(HTTPConnection("127.0.0.1", int(port), timeout=60)) as connection:
            connection.request("GET", path)
            response = connection.getresponse()
            return response.status, response.read().decode().strip()

    refused = (503, "the database refuses the worker's credentials")
    worker = project.start("--health", "127.0.0.1:0", "--worker-id", "w")
    worker.wait_for("health checks are served")
    [port] = re.findall(r"served on port (\d+)", worker.log)
    until(lambda: get("/readyz")[0] == 200)

    login.rotate(publish=False, disconnect=False)
    login.disconnect("alkstore w")  # the probe keeps its own connection
    until(lambda: get("/healthz") == refused)
    login.publish()
    until(lambda: get("/healthz")[0] == 200)

    login.rotate(publish=False)
    until(lambda: get("/healthz") == refused)
    until(lambda: "password authentication failed" in worker.log)  # errors are throttled
    login.server.stop()
    try:
        until(lambda: (get("/healthz")[0], get("/readyz")[0]) == (200, 503))
    finally:
        login.server.start()
    assert "hunter" not in worker.log


@pytest.mark.parametrize(
    ("change", "is_refusal"),
    [("PASSWORD 'other'", True), ("NOLOGIN", True), ("CONNECTION LIMIT 0", False)],
)
def test_a_full_server_is_not_a_refused_login(login, change, is_refusal):
    with alkstore.open(login.file.read_text()) as store:
        login.server.psql(f"ALTER ROLE shop {change}")
        with pytest.raises(alkstore.Unavailable):
            store.payload_limit()
        assert (store._engine.logins_refused_since is not None) == is_refusal
