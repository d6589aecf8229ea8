"""Each application in examples/ works and passes its own tests when copied out of the checkout."""

import json
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from threading import Thread
from typing import Any

import httpx2
import pytest

import alkstore
from tests.harness.server import URL_VARIABLE, free_port
from tests.python.helpers.roles import Roles
from tests.python.helpers.waiting import until

pytestmark = pytest.mark.slow

EXAMPLES = Path(__file__).parents[3] / "examples"


@pytest.fixture(autouse=True)
def environment(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("PGDATABASE", raising=False)  # the Django example would migrate it
    monkeypatch.delenv("ALKSTORE_TEST_URL", raising=False)
    monkeypatch.setenv("PATH", str(Path(sys.executable).parent), prepend=":")
    monkeypatch.setenv("no_proxy", "127.0.0.1")


@pytest.fixture
def service(tmp_path: Path) -> Path:
    return shutil.copytree(EXAMPLES / "service", tmp_path / "service")


@pytest.fixture
def webhooks(monkeypatch: pytest.MonkeyPatch) -> Iterator[list[Any]]:
    """The events that the service has sent to a receiver on this machine."""
    events = []

    class Receiver(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            events.append(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))
            self.send_response(204)
            self.end_headers()

    with HTTPServer(("127.0.0.1", 0), Receiver) as server:
        monkeypatch.setenv("WEBHOOK_URL", f"http://127.0.0.1:{server.server_port}")
        Thread(target=server.serve_forever, args=(0.01,)).start()
        yield events
        server.shutdown()


@contextmanager
def running(folder: Path, *lines: str) -> Iterator[httpx2.Client]:
    """Run a Procfile. After the block, wait for `lines`, and check that the worker stops well."""
    port, log = free_port(), folder / "honcho.log"
    command = ["honcho", "start", "--port", str(port)]
    with (
        log.open("w") as output,
        subprocess.Popen(command, cwd=folder, stdout=output) as process,
        httpx2.Client(base_url=f"http://127.0.0.1:{port}", timeout=60) as client,
    ):

        def listening() -> bool:
            assert process.poll() is None
            with suppress(httpx2.TransportError):
                return bool(client.get("/"))
            return False

        try:
            until(listening)
            yield client
            until(lambda: all(f"| {line}\n" in log.read_text() for line in lines))
        finally:
            process.terminate()
            print(log.read_text())
    assert "worker.1 stopped (rc=0)" in log.read_text()


@pytest.fixture
def roles(empty_pg_url: str) -> Iterator[Roles]:
    with closing(Roles(empty_pg_url)) as roles:
        yield roles


def use_the_named_grants(service: Path, roles: Roles) -> None:
    """Make each process of the Procfile log in with the grants that the example names for it."""
    header = (service / "service.py").read_text().split('"""')[1]
    procfile = (service / "Procfile").read_text()
    for process, subject in (("web", "web server"), ("worker", "worker")):
        [sentence] = re.findall(rf"The {subject} needs [^.]*", header)
        url = roles.create(*re.findall(r"grant_(\w+)", sentence))
        procfile = procfile.replace(f"{process}: ", f"{process}: ALKSTORE_URL='{url}' ")
    (service / "Procfile").write_text(procfile)
    roles.owner.execute("GRANT ALL ON tenant, contact, tenant_id_seq, contact_id_seq TO PUBLIC")


def test_the_service_passes_its_own_tests(engine: str, service: Path) -> None:
    server = {} if engine == "sqlite" else {"ALKSTORE_TEST_URL": os.environ[URL_VARIABLE]}
    command = [sys.executable, "-m", "pytest", "-Werror"]
    subprocess.run(command, cwd=service, env=os.environ | server, check=True)


def test_the_service_runs_with_a_real_worker(
    engine: str,
    service: Path,
    webhooks: list[Any],
    request: pytest.FixtureRequest,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    is_sqlite = engine == "sqlite"
    url = f"sqlite:///{service}/app.db" if is_sqlite else request.getfixturevalue("empty_pg_url")
    monkeypatch.setenv("ALKSTORE_URL", url)
    subprocess.run([sys.executable, "service.py"], cwd=service, check=True)
    lines = (
        "Sending welcome email to ada@example.com",
        "Indexing for tenant 1: bob@example.com kim@example.com",
        "Sending report to ada@example.com: 2 contacts",
    )
    if not is_sqlite:
        use_the_named_grants(service, request.getfixturevalue("roles"))
    with running(service, *lines) as client, alkstore.open(url) as store:
        key = client.post("/signup", json={"email": "ada@example.com"}).json()["key"]
        client.headers["Authorization"] = f"Bearer {key}"
        emails = ["bob@example.com", "eve", "kim@example.com"]
        job_id = client.post("/imports", json=emails).json()["id"]
        result = until(lambda: client.get(f"/imports/{job_id}?wait_s=10").json()["result"])
        assert result == {"imported": 2, "failed": 1}
        assert until(lambda: webhooks) == [
            {"tenant": 1, "import": job_id, "imported": 2, "failed": 1}
        ]
        limit = store.queue("webhooks").get_limit(per_tenant=True)
        assert (limit.concurrency, limit.rate) == (2, 5)
        until(lambda: store.trigger_schedule("service:service.report"))
        alert = "service.import_contact of tenant 1 is dead: 'eve' is not an email address"
        until(lambda: alert in (service / "honcho.log").read_text())


def test_the_django_site_enqueues_a_job_that_its_worker_runs(
    tmp_path: Path, empty_pg_url: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("DATABASE_URL", empty_pg_url)
    monkeypatch.setenv("ALKSTORE_URL", empty_pg_url)
    folder = shutil.copytree(EXAMPLES / "django", tmp_path / "django")
    with running(folder, "Sending confirmation to ada@example.com") as client:
        assert not client.post("/order", data={"email": "ada@example.com"}).is_error
