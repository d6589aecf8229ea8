"""Workers with --processes. This runs in Windows Python, in a virtual environment."""

import _winapi
import os
import subprocess
import sys
import tempfile
import time
import unittest
from pathlib import Path

import alkstore

TASKS = """
import asyncio, ctypes, faulthandler, logging, os, signal, subprocess, sys, threading, time
from alkstore.worker import JobInterrupted

SLEEPER = "import os, time; print(os.getpid(), flush=True); time.sleep(300)"

def watch_keyboard():
    # Wine sends a console event to only one process group, and cannot send Ctrl-Break.
    while not (keys := {"ctrl-c", "ctrl-break"} & set(os.listdir())):
        time.sleep(0.1)
    if "ctrl-c" in keys:
        os.kill(0, signal.CTRL_C_EVENT)
    else:
        signal.raise_signal(signal.SIGBREAK)
    print("pressed")

threading.Thread(target=watch_keyboard, daemon=True).start()  # in the worker and in each child

def start_descendants():
    launcher = subprocess.Popen(
        [sys.executable, "-c", SLEEPER],
        stdout=subprocess.PIPE,
        creationflags=subprocess.DETACHED_PROCESS,
    )
    print(f"tree {os.getppid()} {os.getpid()} {launcher.pid} {int(launcher.stdout.readline())} .")
    while not os.path.exists("go"):
        time.sleep(0.02)

@task
def succeed(text=""):
    print(f"got {len(text)} in {sys.prefix}")

@task
def sleep():
    try:
        print("sleeping")
        time.sleep(300)
    except JobInterrupted as interruption:
        print("cleanup after " + interruption.reason)
        raise

@task
async def async_sleep():
    try:
        print("sleeping")
        await asyncio.sleep(300)
    finally:
        print("async cleanup")

@task
def deadlock():
    threading.Event().wait()

@task
def hold_gil(has_descendants=False):
    if has_descendants:
        start_descendants()
    print("holding")
    ctypes.PyDLL("kernel32").Sleep(300_000)

@task
def crash():
    start_descendants()
    logging.getLogger("shop").warning("last words")
    faulthandler._read_null()

@task
def leak(kept=[]):
    kept.append(b"x" * 300 * 2**20)

@task
def press(key):
    os.mkdir(key)
    while not os.path.exists("go"):
        time.sleep(0.02)
"""
SETTINGS = """
INSTALLED_APPS = ["alkstore.django", "shop"]
TASKS = {"default": {"BACKEND": "alkstore.django.tasks.AlkstoreBackend"}}
DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "shop.db"}}
"""
DIES_WHILE_STARTING_CHILDREN = """
import os, threading
from alkstore.worker.executors.processes import process, system

started = threading.Semaphore(0)

def start():
    while True:
        process.ChildProcess(system.socket_pair()[0])
        started.release()

for _ in range(4):
    threading.Thread(target=start).start()
for _ in range(6):
    started.acquire()
os.kill(os.getpid(), 9)
"""


class Cases:
    """What both task APIs must do."""

    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory(ignore_cleanup_errors=True)))
        (self.root / "shop").mkdir()
        (self.root / "shop/__init__.py").touch()
        (self.root / "shop/tasks.py").write_text(self.prelude + TASKS)
        (self.root / "settings.py").write_text(SETTINGS)
        store = self.enterContext(alkstore.open(self.root / "shop.db"))
        self.queue = store.queue("default", max_attempts=1)

    def enqueue(self, task, *args):
        return self.queue.enqueue({"task": f"shop.tasks.{task}", "args": args, "kwargs": {}})

    def work(self, *options, processes=1):
        options = f"--processes={processes}", "--log-level=info", *options
        with (self.root / "log").open("w") as log:
            self.worker = subprocess.Popen(
                [sys.executable, "-m", *self.command, *options],
                cwd=self.root,
                env=os.environ | {"DJANGO_SETTINGS_MODULE": "settings"},
                stdout=log,
                stderr=log,
                creationflags=subprocess.CREATE_NO_WINDOW,  # a console of its own
            )
        self.addCleanup(self.worker.wait)
        self.addCleanup(self.worker.kill)

    def output(self):
        return (self.root / "log").read_text()

    def until(self, condition):
        deadline = time.monotonic() + 120
        while not (result := condition()):
            assert time.monotonic() < deadline, self.output()
            time.sleep(0.02)
        return result

    def wait_for(self, text):
        self.until(lambda: text in self.output())

    def expect_exit(self):
        self.until(lambda: self.worker.poll() is not None)
        assert self.worker.returncode == 0, self.output()

    def error_of(self, job_id):
        return self.until(lambda: self.queue.get_job(job_id).last_error)

    def open_tree(self):
        """Return handles of the worker, its child and two descendants, and let the task go on."""
        self.wait_for(" .\n")
        pids = self.output().partition("tree ")[2].split()[:4]
        handles = [_winapi.OpenProcess(_winapi.PROCESS_ALL_ACCESS, False, int(pid)) for pid in pids]
        assert all(map(is_alive, handles))
        (self.root / "go").touch()
        return handles

    def test_a_timeout_interrupts_a_sync_task(self):
        job_id, _ = self.enqueue("sleep"), self.enqueue("succeed")
        self.work("--timeout-s=2", "--cleanup-s=60")
        assert "TimeoutError" in self.error_of(job_id)
        self.wait_for("cleanup after timeout")
        self.wait_for("got 0")

    def test_a_crash_fails_one_job_and_ends_its_descendants(self):
        other, job_id, _ = self.enqueue("sleep"), self.enqueue("crash"), self.enqueue("succeed")
        self.work(processes=2)
        _, *tree = self.open_tree()
        assert "exited with status 0xC0000005" in self.error_of(job_id)
        assert not any(map(is_alive, tree))
        self.wait_for("last words")
        self.wait_for("got 0")
        assert self.queue.get_job(other).last_error is None

    def expect_drain(self, key):
        job_id = self.enqueue("press", key)
        self.work(processes=2)
        self.wait_for("shutting down")
        self.until(lambda: self.output().count("pressed") == 3)
        (self.root / "go").touch()
        self.expect_exit()
        assert self.queue.get_job(job_id) is None
        assert "child process" not in self.output().partition("shutting down")[2], self.output()

    def test_ctrl_c_drains(self):
        self.expect_drain("ctrl-c")


class Django(Cases, unittest.TestCase):
    prelude = "from django.tasks import task"
    command = ("django", "alkstore_worker")


class App(Cases, unittest.TestCase):
    prelude = "from alkstore.tasks import App; app = App('shop.db'); task = app.task"
    command = ("alkstore", "worker", "shop.tasks:app")

    def test_ctrl_break_drains(self):
        self.expect_drain("ctrl-break")

    def test_the_end_of_the_drain_interrupts_a_task_and_releases_its_job(self):
        job_id = self.queue.enqueue({"task": "shop.tasks.sleep"}, max_attempts=2)
        self.work("--drain-s=0", "--cleanup-s=60", processes=2)
        self.wait_for("sleeping")
        self.enqueue("press", "ctrl-c")
        self.wait_for("cleanup after shutdown")
        self.expect_exit()
        assert self.queue.get_job(job_id).state == "pending"

    def test_a_timeout_kills_tasks_that_cannot_be_interrupted(self):
        waiting, holding = self.enqueue("deadlock"), self.enqueue("hold_gil")
        self.work("--timeout-s=1", "--cleanup-s=1", processes=2)
        assert "TimeoutError" in self.error_of(waiting)
        assert "TimeoutError" in self.error_of(holding)
        assert "in deadlock" in self.error_of(waiting), self.error_of(waiting)

    def test_cancellation_stops_each_kind_of_task(self):
        jobs = self.enqueue("sleep"), self.enqueue("async_sleep"), self.enqueue("hold_gil", True)
        self.work(processes=3)
        _, *tree = self.open_tree()
        self.wait_for("holding")
        self.until(lambda: self.output().count("sleeping") == 2)
        assert all(map(self.queue.cancel, jobs))
        self.wait_for("cleanup after cancelled")
        self.wait_for("async cleanup")
        self.until(lambda: not any(map(is_alive, tree)))

    def expect_no_survivors(self, kill):
        self.enqueue("hold_gil", True)
        self.work()
        tree = self.open_tree()
        self.wait_for("holding")
        kill(tree[0])
        self.until(lambda: not any(map(is_alive, tree)))

    def test_nothing_survives_a_killed_worker(self):
        self.expect_no_survivors(lambda worker: _winapi.TerminateProcess(worker, 1))

    def test_nothing_survives_a_killed_launcher(self):
        self.expect_no_survivors(lambda _: self.worker.kill())

    def test_no_child_survives_a_worker_that_is_killed_while_creating_it(self):
        for _ in range(3):
            command = [sys.executable, "-c", DIES_WHILE_STARTING_CHILDREN]
            worker = subprocess.Popen(command, stdout=subprocess.PIPE)
            worker.communicate(timeout=30)  # a survivor would keep the pipe open
            assert worker.returncode == 9

    def test_a_child_is_replaced_above_the_memory_limit(self):
        self.enqueue("leak")
        self.enqueue("succeed")
        self.work("--max-memory-mb=250", "--burst")
        self.expect_exit()
        assert self.output().count("has grown to") == 1, self.output()

    def test_a_child_uses_the_virtual_environment_and_receives_a_large_payload(self):
        assert sys.prefix != sys.base_prefix
        self.enqueue("succeed", "x" * 900_000)
        self.work("--burst")
        self.expect_exit()
        self.wait_for(f"got 900000 in {sys.prefix}")


def is_alive(handle):
    return _winapi.WaitForSingleObject(handle, 0) == _winapi.WAIT_TIMEOUT


if __name__ == "__main__":
    unittest.main()
