"""The manual's first examples, workers, the command line, the dashboard and Django on Windows."""

import re
import shutil
from urllib.parse import quote, urlsplit

import httpx2
import pytest

from tests.harness.wine import ROOT
from tests.python.helpers.manual import QUICKSTART, README, blocks
from tests.python.helpers.waiting import until
from tests.python.windows.conftest import Windows

WAITING_APP = """
import asyncio, os, time
from alkstore.tasks import App

app = App("app.db")

@app.task
def wait():
    print("sync task started")
    while not os.path.exists("go"):
        time.sleep(0.02)

@app.task
async def wait_async():
    print("async task started")
    while not os.path.exists("go"):
        await asyncio.sleep(0.02)

if __name__ == "__main__":
    wait.enqueue()
    wait_async.enqueue()
"""


def save_app(windows: Windows, url: str, code: str) -> None:
    (windows.folder / "shop.py").write_text(code.replace('"app.db"', repr(url)))
    if url != "app.db":
        windows.cmd(f"alkstore install {url}")


def test_the_readme_example_runs_a_task(windows: Windows, url: str) -> None:
    save_app(windows, url, blocks(README, "python")[-1])
    assert "welcome, account 8\n" in windows.cmd(blocks(README, "sh")[0])


def test_the_quickstart_runs_a_task_and_revives_a_failed_job(windows: Windows, url: str) -> None:
    save_app(windows, url, *blocks(QUICKSTART, "python"))
    _install, run, _fail, inspect = blocks(QUICKSTART, "sh")
    [fail] = blocks(QUICKSTART, "bat")
    output = windows.cmd(
        run + fail.replace("app.db", url) + inspect + "alkstore get emails 2 --json"
    )
    assert "sent to ada@example.com\n" in output
    assert "ValueError: 'ada' is not an email address" in output
    assert re.search(r'"condition": ?"ready"', output)


@pytest.mark.parametrize("option", ["--concurrency=2", "--processes=2"])
def test_a_worker_wakes_up_and_drains_on_ctrl_c(windows: Windows, url: str, option: str) -> None:
    save_app(windows, url, WAITING_APP)
    worker = windows.start_alkstore("worker", "shop:app", option, "--health=127.0.0.1:0")
    port = worker.wait_for(r"served on port (\d+)")[1]
    with httpx2.Client(base_url=f"http://127.0.0.1:{port}", trust_env=False, timeout=60) as client:
        until(lambda: client.get("/readyz").status_code == 200)
    windows.cmd("python shop.py")
    worker.wait_for(r"(?<!a)sync task started")
    worker.wait_for("async task started")
    worker.press_ctrl_c()
    worker.wait_for("shutting down")
    (windows.folder / "go").touch()
    assert "Traceback" not in worker.finish()
    assert "shop.wait" not in windows.cmd(f"alkstore jobs default --url {url} --json")


@pytest.mark.parametrize("option", ["--concurrency=2", "--processes=2 --worker-id=shared"])
def test_the_jobs_of_a_worker_restart_once_it_is_dead(windows: Windows, option: str) -> None:
    save_app(windows, "app.db", "import os\nprint(f'pid {os.getpid()}.')" + WAITING_APP)
    command = f"worker shop:app --recovery-dir=state {option}"
    windows.cmd("python shop.py")
    worker = windows.start_alkstore(*command.split())
    pid = worker.wait_for(r"pid (\d+)\.")[1]
    worker.wait_for(r"(?<!a)sync task started")
    worker.wait_for("async task started")
    assert "has died" not in windows.cmd(f"alkstore {command} --burst")
    windows.cmd(f'python -c "import os; os.kill({pid}, 9)"')
    worker.finish(9)
    (windows.folder / "go").touch()
    assert windows.cmd(f"alkstore {command} --burst").count("task started") == 2
    assert not any((windows.folder / "state/alkstore").iterdir())


def test_work_runs_a_command_with_the_payload(windows: Windows, url: str) -> None:
    windows.variables["ALKSTORE_URL"] = url
    (windows.folder / "job.json").write_text('{"to": "Zoë"}\r\n', encoding="utf-16")
    (windows.folder / "save.py").write_text("open('out', 'wb').write(open(0, 'rb').read())")
    windows.cmd(f"alkstore install {url}\nalkstore enqueue emails - < job.json")
    worker = windows.start_alkstore("work", "emails", "--exec", "python save.py")
    until((windows.folder / "out").exists)
    worker.press_ctrl_c()
    worker.finish()
    assert (windows.folder / "out").read_text().strip() == '{"to": "Zoë"}'


def test_the_dashboard_shows_jobs_and_pauses_a_queue(windows: Windows, url: str) -> None:
    windows.variables["ALKSTORE_URL"] = url
    windows.cmd(f"alkstore install {url}\nalkstore enqueue emails [31337]")
    server = windows.start_alkstore("web", "--port=0", "--write")
    link = server.wait_for(r"(http://127\.0\.0\.1:\d+)\S+")
    with httpx2.Client(
        base_url=link[1], follow_redirects=True, trust_env=False, timeout=60
    ) as client:
        assert client.get("/").status_code == 401
        client.get(link[0])
        overview = client.get("/").text
        assert "emails" in overview
        for path in set(re.findall(r'(?:href|src)="([^":#]+)"', overview)):
            assert client.get(path.replace("&amp;", "&")).status_code == 200, path
        assert "31337" in client.get("/jobs?queue=emails").text
        client.post("/pause?queue=emails", headers={"Origin": link[1]})
    server.press_ctrl_c()
    assert "Traceback" not in server.finish()
    assert "paused" in windows.cmd("alkstore stats")


def test_the_django_example_runs_a_task_and_passes_its_tests(windows: Windows, url: str) -> None:
    ignored = shutil.ignore_patterns("*.db*", "__pycache__")
    shutil.copytree(ROOT / "examples/django", windows.folder, ignore=ignored, dirs_exist_ok=True)
    if (server := urlsplit(url)).scheme:
        windows.variables |= {
            "PGHOST": server.hostname,
            "PGPORT": str(server.port or 5432),
            "PGUSER": server.username or "",
            "PGPASSWORD": server.password or "",
            "PGDATABASE": server.path[1:],
        }
    order = "Client(SERVER_NAME='localhost').post('/order', {'email': 'ada@example.org'})"
    output = windows.cmd(
        "python manage.py migrate\n"
        f'python manage.py shell -c "from django.test import Client; {order}"\n'
        "python manage.py alkstore_worker --burst"
    )
    assert "Sending confirmation to ada@example.org\n" in output
    assert re.search(r"Ran [1-9]", windows.cmd("python manage.py test"))


def test_a_payload_can_be_quoted_or_piped_in_cmd(windows: Windows) -> None:
    windows.variables["ALKSTORE_URL"] = "app.db"
    quoted = r'"{\"to\": 7}"'
    windows.cmd("alkstore install app.db")
    (windows.folder / "job.json").write_text('{"to": 7}')
    script = f"alkstore enqueue q {quoted}\ntype job.json | alkstore enqueue q -\nalkstore jobs q"
    assert windows.cmd(script).count('{"to": 7}') == 2


def test_a_file_with_a_drive_letter_is_not_taken_for_a_module(windows: Windows) -> None:
    for reference in [
        windows.path / "shop.py",
        f"{windows.path.as_posix()}/shop/tasks.py:jobs",
        r"D:\app\shop.py",
    ]:
        output = windows.start("alkstore", "worker", str(reference)).finish(status=2)
        assert "expected MODULE:NAME" in output
    assert "no module named 'c'" in windows.cmd("alkstore worker c:app", status=1)


def test_every_form_of_an_absolute_path_opens_the_same_file(windows: Windows) -> None:
    file = windows.path / "app.db"
    path = quote(file.as_posix(), safe=":/")
    targets = [str(file), f"sqlite:///{file}", f"sqlite:///{path}"]
    targets += [f"sqlite:///file:{at}{path}?uri=true" for at in ("", "/", "///", "//localhost/")]
    code = f"import alkstore\nfor t in {targets}: print(alkstore.open(t).queue('q').enqueue(0))"
    assert windows.start("python", "-c", code).finish().split() == [*"1234567"]


def test_the_http_server_does_not_ask_to_share_its_port(windows: Windows) -> None:
    # Wine 8.0 refuses a second listener even with SO_REUSEADDR, but Windows accepts it.
    code = """
import socket, sys
from alkstore.cli.http_server import serving

def report(event, arguments):
    if event == "socket.bind":
        print(arguments[0].getsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR))

sys.addaudithook(report)
with serving(("127.0.0.1", 0), print):
    pass
"""
    assert windows.start("python", "-c", code).finish() == "0\n"
