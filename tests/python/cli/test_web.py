"""The web command's login link and shutdown. The pages are tested in tests/python/web."""

import re
import signal
import socket
import subprocess
import sys
from contextlib import closing
from http.client import HTTPConnection
from pathlib import Path
from urllib.parse import urlsplit

import pytest

import alkstore
from tests.python.helpers.commands import Command, failure


@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "page"),
    [
        ([], r"http://127.0.0.1:\d+/\?token=.+\n"),
        (["--behind-login"], r"http://127.0.0.1:\d+/\n"),
        (["--behind-login", "--host", "::1"], r"http://\[::1]:\d+/\n"),
    ],
)
def test_web_prints_a_link_and_exits_on_ctrl_c(
    sqlite_path: Path, options: list[str], page: str
) -> None:
    if "::1" in options:
        try:
            socket.create_server(("::1", 0), family=socket.AF_INET6).close()
        except OSError as error:
            pytest.skip(f"this machine has no IPv6: {error}")
    alkstore.install(sqlite_path)
    command = [sys.executable, "-m", "alkstore", "web", sqlite_path, "--port=0", *options]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        assert process.stdout is not None
        link = process.stdout.readline()
        assert re.fullmatch(page, link)
        with closing(HTTPConnection(urlsplit(link).netloc)) as browser:
            browser.request("HEAD", "/")  # wait for startup, since an import may swallow a Ctrl-C
            browser.getresponse().close()
        process.send_signal(signal.SIGINT)
        assert (process.wait(60), process.stdout.read()) == (0, "")


@pytest.mark.parametrize("engine", ["sqlite"], indirect=True)
def test_a_public_address_requires_behind_login(command: Command, store: alkstore.Store) -> None:
    status, output, error = command("web", "--host", "0.0.0.0")
    assert (status, output) == (2, "")
    assert "proxy that authenticates users, and pass --behind-login" in error


@pytest.mark.parametrize("port", ["65536", "-1", "http"])
def test_an_invalid_port_is_a_usage_error(command: Command, port: str) -> None:
    status, _, error = command("web", f"--port={port}")
    assert (status, error.splitlines()[-1]) == (
        2,
        f"alkstore web: error: argument --port: invalid port {port!r}: "
        "expected a number from 0 to 65535",
    )


def test_a_port_that_is_in_use_is_reported(
    capsys: pytest.CaptureFixture[str], sqlite_path: Path
) -> None:
    alkstore.install(sqlite_path)
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = str(taken.getsockname()[1])
        says = failure(capsys, "web", "--url", str(sqlite_path), "--port", port)
    assert f"cannot listen on 127.0.0.1, port {port}: " in says


def test_missing_packages_are_reported_with_the_pip_command(sqlite_path: Path) -> None:
    """Importing the dashboard again in this process would leave later tests with two copies."""
    alkstore.install(sqlite_path)
    program = (
        "import runpy, sys; sys.modules['uvicorn'] = None; "
        "runpy.run_module('alkstore', run_name='__main__')"
    )
    command = [sys.executable, "-c", program, "web", "--url", sqlite_path]
    result = subprocess.run(command, capture_output=True, text=True)
    assert result.returncode == 1
    assert "needs more packages: pip install jinja2 starlette uvicorn" in result.stderr
