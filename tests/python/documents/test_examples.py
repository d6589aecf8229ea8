"""Each application in examples/ works and passes its own tests when copied out of the checkout."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
from contextlib import suppress
from pathlib import Path
from urllib.error import URLError
from urllib.request import urlopen

import pytest

from tests.harness.server import URL_VARIABLE, free_port
from tests.python.helpers.waiting import until

EXAMPLES = Path(__file__).parents[3] / "examples"


@pytest.fixture
def folder(name: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.delenv("PGDATABASE", raising=False)  # the Django example would migrate it
    return shutil.copytree(EXAMPLES / name, tmp_path / name)


@pytest.mark.parametrize("name", ["fastapi", "flask", "photos"])
def test_an_example_passes_its_own_tests(name: str, folder: Path) -> None:
    server = {"ALKSTORE_TEST_URL": os.environ[URL_VARIABLE]} if name == "fastapi" else {}
    pytest_ = [sys.executable, "-m", "pytest"]
    subprocess.run(pytest_, cwd=folder, env=os.environ | server, check=True)


@pytest.mark.parametrize(
    ("name", "path", "form", "line"),
    [
        ("django", "/order", "email=ada@example.com", "Sending confirmation to ada@example.com"),
        ("fastapi", "/orders?email=ada@example.com", "", "Sending confirmation to ada@example.com"),
        ("flask", "/", "email=ada@example.com", "Sending welcome email to ada@example.com"),
    ],
)
def test_an_example_site_enqueues_a_job_that_its_worker_runs(
    path: str, form: str, line: str, folder: Path, empty_pg_url: str
) -> None:
    port = free_port()
    programs = f"{Path(sys.executable).parent}:{os.environ['PATH']}"
    database = dict.fromkeys(("DATABASE_URL", "ALKSTORE_URL"), empty_pg_url)
    with subprocess.Popen(
        [sys.executable, "-m", "honcho", "start", "--port", str(port)],
        cwd=folder,
        env=os.environ | {"PATH": programs} | database,
        stdout=subprocess.PIPE,
        text=True,
    ) as process:

        def posted() -> bool:
            with suppress(URLError), urlopen(f"http://127.0.0.1:{port}{path}", form.encode()):
                return True
            return False

        try:
            until(posted)
            assert process.stdout
            assert any(told.endswith(f"| {line}\n") for told in process.stdout)
        finally:
            process.terminate()
        output, _ = process.communicate()
    assert "worker.1 stopped (rc=0)" in output
