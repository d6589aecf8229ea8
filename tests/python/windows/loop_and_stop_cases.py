"""Event loops and graceful shutdowns. This runs in Windows Python, with PG_URL set."""

import os
import signal
import subprocess
import sys
import tempfile
import threading
import time
import unittest
from pathlib import Path

import alkstore

# The commands have no console under Wine, so a file stands for the key press.
MAIN = """
import os, pathlib, runpy, signal, sys, threading, time

def press(key=pathlib.Path("key")):
    while True:
        time.sleep(0.05)
        for file in key.glob("*"):
            file.rmdir()
            signal.raise_signal(int(file.name))

if __name__ == "__main__":
    if not os.environ.get("IS_CHILD"):
        os.environ["IS_CHILD"] = "1"
        threading.Thread(target=press, daemon=True).start()
    runpy.run_module(sys.argv.pop(1), run_name="__main__")
"""
COMMON = """
import asyncio, contextlib, os, socket, sys, time

async def query(place):
    import psycopg
    async with await psycopg.AsyncConnection.connect(os.environ["PG_URL"]) as connection:
        await connection.execute("SELECT 1")
    print(f"queried in {place}")

@contextlib.asynccontextmanager
async def middleware(context):
    await query("middleware")
    yield

@contextlib.asynccontextmanager
async def async_lifespan():
    await query("lifespan")
    yield

@contextlib.contextmanager
def lifespan():
    yield
    print("left the lifespan")
"""
TASKS = """
@task
def wait():
    print("waiting")
    while not os.path.exists("go"):
        time.sleep(0.02)

@task
async def select():
    await query("task")

@task
async def spawn():
    child = await asyncio.create_subprocess_exec(sys.executable, "-c", "exit(7)")
    print(f"exited with {await child.wait()}")

@task
async def listen():
    servers = [await asyncio.start_server(print, "127.0.0.1") for _ in range(600)]
    await query(f"{len(servers)} sockets")
"""
SETTINGS = """
INSTALLED_APPS = ["alkstore.django", "shop"]
TASKS = {"default": {"BACKEND": "alkstore.django.tasks.AlkstoreBackend"}}
DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "shop.db"}}
ALKSTORE_LIFESPANS = ["shop.tasks.lifespan"]
"""


class Cases:
    """What both task APIs must do."""

    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory(ignore_cleanup_errors=True)))
        (self.root / "shop").mkdir()
        (self.root / "key").mkdir()
        self.append("main.py", MAIN)
        self.append("settings.py", SETTINGS)
        self.append("shop/__init__.py", "")
        self.append("shop/tasks.py", COMMON + self.prelude + TASKS)
        self.queue = self.enterContext(alkstore.open(self.root / "shop.db")).queue("default")

    def append(self, file, text):
        with (self.root / file).open("a") as opened:
            opened.write(text + "\n")

    def python(self, *arguments, **environment):
        self.process = process = subprocess.Popen(
            [sys.executable, *arguments],
            cwd=self.root,
            env=os.environ | {"DJANGO_SETTINGS_MODULE": "settings"} | environment,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )
        self.addCleanup(process.kill)
        self.output = ""

        def read():
            with process.stdout:
                for line in process.stdout:
                    self.output += line

        self.reader = threading.Thread(target=read, daemon=True)
        self.reader.start()

    def work(self, task, *options, **environment):
        self.job_id = self.queue.enqueue({"task": f"shop.tasks.{task}", "args": [], "kwargs": {}})
        self.python("main.py", *self.command, "--log-level=info", *options, **environment)

    def until(self, condition):
        deadline = time.monotonic() + 60
        while not condition():
            assert time.monotonic() < deadline, self.output
            time.sleep(0.05)

    def wait_for(self, text, count=1):
        self.until(lambda: self.output.count(text) >= count)

    def press(self, number):
        (self.root / f"key/{number}").mkdir()
        self.until(lambda: not os.listdir(self.root / "key") or self.process.poll() is not None)

    def expect(self, *texts, status=0):
        self.until(lambda: not self.reader.is_alive())  # every process has closed the pipe
        assert self.process.wait() == status, self.output
        assert all(text in self.output for text in texts), self.output

    def expect_drain(self):
        self.wait_for("shutting down")
        self.append("go", "")
        self.wait_for("left the lifespan")
        assert self.queue.get_job(self.job_id) is None

    def test_ctrl_break_drains(self):
        self.work("wait")
        self.wait_for("waiting")
        self.press(signal.SIGBREAK)
        self.expect_drain()
        self.expect()

    def test_reload_drains_after_an_edit_and_after_ctrl_c(self):
        self.work("wait", "--reload")
        self.wait_for("waiting")
        self.append("shop/tasks.py", "print('edited')")
        self.expect_drain()
        (self.root / "go").unlink()
        self.wait_for("edited")
        self.output = ""
        self.job_id = self.queue.enqueue({"task": "shop.tasks.wait", "args": [], "kwargs": {}})
        self.wait_for("waiting")
        self.press(signal.SIGINT)
        self.expect_drain()
        self.expect()

    def test_a_second_ctrl_c_releases_the_job_under_reload(self):
        self.work("wait", "--reload", "--drain-s=1h")
        self.wait_for("waiting")
        self.until(lambda: self.process.poll() is not None or self.press(signal.SIGINT))
        self.expect(status=130)
        assert self.queue.get_job(self.job_id).state == "pending"

    def test_the_worker_ends_when_the_supervisor_is_killed(self):
        self.work("wait", "--reload", "--drain-s=1h")
        self.wait_for("waiting")
        self.process.kill()
        self.expect(status=1)
        assert self.queue.get_job(self.job_id).state == "pending"

    def test_psycopg_works_beside_more_sockets_than_select_accepts(self):
        self.work("listen", "--burst")
        self.expect("queried in 600 sockets")

    def test_psycopg_works_in_lifespans_and_middleware(self):
        self.append(*self.hooks)
        self.work("select", "--burst")
        self.expect("queried in task", "queried in lifespan", "queried in middleware")

    def test_psycopg_works_in_a_child_process(self):
        self.work("select", "--burst", "--processes=1")
        self.expect("queried in task")

    def test_psycopg_works_without_a_worker(self):
        self.python("-c", self.without_worker)
        self.expect("queried in middleware")
        assert self.output.count("queried in task") == 3, self.output

    def test_the_variable_allows_subprocesses(self):
        self.work("spawn", "--burst", ALKSTORE_WINDOWS_LOOP="proactor")
        self.expect("exited with 7")

    def test_an_unknown_loop_stops_the_worker(self):
        self.work("select", ALKSTORE_WINDOWS_LOOP="fast")
        self.expect("must be 'selector' or 'proactor'", status=1)


class App(Cases, unittest.TestCase):
    command = ("alkstore", "worker", "shop.tasks:app")
    prelude = """
from alkstore.tasks import App
app = App("shop.db", name="shop")
app.lifespan(lambda: lifespan())
task = app.task
"""
    hooks = ("shop/tasks.py", "lifespan = async_lifespan; app.use(middleware)")
    without_worker = """
from alkstore.testing import drain
from shop.tasks import *
select.enqueue()
drain(app)
app.inline = True
select.enqueue()
app.use(middleware)
select.enqueue()
"""


class Django(Cases, unittest.TestCase):
    command = ("django", "alkstore_worker")
    prelude = "from django.tasks import task\n"
    hooks = (
        "settings.py",
        "ALKSTORE_LIFESPANS = ['shop.tasks.async_lifespan']\n"
        "ALKSTORE_MIDDLEWARE = ['shop.tasks.middleware']",
    )
    without_worker = """
import django
django.setup()
from alkstore.django.testing import run_tasks
from django.test import override_settings
from shop.tasks import select
select.enqueue()
run_tasks()
with override_settings(TASKS={"default": {"BACKEND": "alkstore.django.tasks.InlineBackend"}}):
    select.enqueue()
    with override_settings(ALKSTORE_MIDDLEWARE=["shop.tasks.middleware"]):
        select.enqueue()
"""


if __name__ == "__main__":
    unittest.main()
