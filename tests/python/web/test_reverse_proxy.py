"""The dashboard behind real nginx, configured with the snippet in the manual."""

import re
import socket
import subprocess
import sys
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from threading import Thread

import httpx2
import pytest
import uvicorn
from starlette.applications import Starlette

import alkstore
from alkstore import web
from tests.harness.server import free_port
from tests.harness.unpacked_programs import program
from tests.python.helpers.waiting import until

pytestmark = pytest.mark.slow

PAGE = (Path(__file__).parents[3] / "docs/operations/dashboard.md").read_text()
[SNIPPET] = re.findall(r"```nginx\n(.*?)```", PAGE, re.DOTALL)
KEEP_PREFIX = SNIPPET.replace(":8760/;", ":8760;")
HOST_LINE = "proxy_set_header Host $http_host;"
OTHER_HOST_LINES = ["proxy_set_header Host $host;", ""]

CONFIGURATION = """
daemon off;
master_process off;
pid nginx.pid;
events {}
http {
    access_log off;
    client_body_temp_path body;
    proxy_temp_path proxy;
    fastcgi_temp_path fastcgi;
    uwsgi_temp_path uwsgi;
    scgi_temp_path scgi;
    server {
        listen 127.0.0.1:%d;
        %s
    }
}
"""


def is_listening(port):
    with suppress(ConnectionRefusedError), socket.create_connection(("127.0.0.1", port)):
        return True
    return False


@contextmanager
def listening(command, port):
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        try:
            until(lambda: is_listening(port) or process.poll() is not None)
            assert process.poll() is None
            yield process
        finally:
            process.kill()


@contextmanager
def nginx(folder, snippet, upstream, port=None, host="127.0.0.1"):
    """Run nginx, and yield a client that sends the headers of a browser on plain HTTP."""
    port = port or free_port()
    (folder / "alkstore.htpasswd").write_text("ada:{PLAIN}secret\n")
    snippet = snippet.replace("/etc/nginx", str(folder)).replace("8760", str(upstream))
    (folder / "nginx.conf").write_text(CONFIGURATION % (port, snippet))
    command = [program("nginx"), "-p", folder, "-c", "nginx.conf", "-e", "stderr"]
    with (
        listening(command, port),
        httpx2.Client(
            base_url=f"http://127.0.0.1:{port}",
            headers={"host": f"{host}:{port}", "origin": f"http://{host}:{port}"},
            auth=("ada", "secret"),
            follow_redirects=True,
            trust_env=False,
            verify=False,  # skips loading certificates, which plain HTTP does not need
            timeout=60,
        ) as browser,
    ):
        yield browser


@pytest.fixture
def alkstore_web(sqlite_path):
    """A function that starts `alkstore web`, and returns its port and the link that it prints."""
    alkstore.install(sqlite_path)

    def start(*options):
        port = free_port()
        command = [sys.executable, "-m", "alkstore", "web", "--url", sqlite_path, "--write"]
        process = stack.enter_context(listening([*command, f"--port={port}", *options], port))
        return port, process.stdout.readline().strip()

    with ExitStack() as stack:
        yield start


@pytest.fixture
def site_port(sqlite_path):
    """The port of an application that mounts the dashboard at /jobs."""
    alkstore.install(sqlite_path)
    site = Starlette()
    site.mount("/jobs", web.app(sqlite_path, behind_login=True, write=True))
    server = uvicorn.Server(uvicorn.Config(site, log_config=None, lifespan="off", ws="none"))
    with socket.create_server(("127.0.0.1", 0)) as listener:
        thread = Thread(target=server.run, args=([listener],))
        thread.start()
        yield listener.getsockname()[1]
        server.should_exit = True
        thread.join()


def assert_works(browser, prefix="/jobs"):
    def destination(response):
        assert response.status_code == 200, response.text
        return str(response.url).removeprefix(str(browser.base_url).rstrip("/"))

    overview = browser.get(f"{prefix}/")
    files = re.findall(r'"(static/[^"]+)"', overview.text)
    assert files
    for file in files:
        assert destination(browser.get(overview.url.join(file))) == f"{prefix}/{file}"
    assert destination(browser.get(f"{prefix}/workers/")) == f"{prefix}/workers"
    assert destination(browser.get(f"{prefix}/queue/?queue=a%26b")) == f"{prefix}/queue?queue=a%26b"
    assert browser.get(f"{prefix}/static").url.path == f"{prefix}/static/"
    for action in ("pause", "resume"):
        result = destination(browser.post(f"{prefix}/{action}?queue=q", data={"back": "workers"}))
        assert result == f"{prefix}/workers?did={action}&took=1&subject=q"
    other_site = {"origin": "http://other.example"}
    assert browser.post(f"{prefix}/pause?queue=q", headers=other_site).status_code == 403


def test_the_documented_configuration(alkstore_web, tmp_path):
    upstream, _ = alkstore_web("--behind-login")
    with nginx(tmp_path, SNIPPET, upstream) as browser:
        assert browser.get("/jobs/", auth=None).status_code == 401
        assert browser.get("/jobs").url.path == "/jobs/"
        assert_works(browser)
    for line in OTHER_HOST_LINES:
        with nginx(tmp_path, SNIPPET.replace(HOST_LINE, line), upstream) as browser:
            refused = browser.post("/jobs/pause?queue=q")
            assert (refused.status_code, refused.text.endswith(HOST_LINE)) == (403, True)
            browser.headers["sec-fetch-site"] = "same-origin"  # as browsers do over HTTPS
            assert browser.post("/jobs/resume?queue=q").status_code == 200


def test_a_mounted_dashboard(site_port, tmp_path):
    with nginx(tmp_path, KEEP_PREFIX, site_port) as browser:
        assert_works(browser)
    with nginx(tmp_path, SNIPPET.replace("/jobs/", "/shop/"), site_port) as browser:
        assert_works(browser, "/shop/jobs")


def test_the_login_link_with_a_public_url(alkstore_web, tmp_path):
    port, host = free_port(), "dashboard.example"  # only sent in headers, never resolved
    upstream, link = alkstore_web("--public-url", f"http://{host}:{port}/jobs/")
    assert link.startswith(f"http://{host}:{port}/jobs/?token=")
    link = link.removeprefix(f"http://{host}:{port}")
    with nginx(tmp_path, SNIPPET, upstream, port, host) as browser:
        assert browser.get("/jobs/").status_code == 401
        other_site = {"host": "other.example", "origin": "http://other.example"}
        assert browser.get("/jobs/", headers=other_site).status_code == 400
        assert browser.get(link).headers["refresh"] == "0; url=./"
        assert [cookie.path for cookie in browser.cookies.jar] == ["/jobs"]
        assert browser.get(link).url.raw_path == b"/jobs/"
        cookies = browser.cookies
    for snippet in (SNIPPET, KEEP_PREFIX):
        for line in (HOST_LINE, *OTHER_HOST_LINES):
            with nginx(tmp_path, snippet.replace(HOST_LINE, line), upstream, port, host) as browser:
                browser.cookies = cookies
                assert_works(browser)


@pytest.mark.parametrize("engine", ["sqlite"])
@pytest.mark.parametrize("url", ["/jobs", "ftp://a/", "http://a/?b", "http://a:b/", "http://*/"])
def test_an_invalid_public_url(command, url):
    status, _, error = command("web", "--public-url", url)
    assert status == 2
    assert "--public-url: expected an HTTP or HTTPS URL" in error
