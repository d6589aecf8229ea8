"""Runs `alkstore worker` as a real process, on a small application in a temporary directory."""

import os
import signal
import subprocess
import sys
from collections.abc import Sequence
from contextlib import ExitStack
from pathlib import Path

import alkstore
from tests.python.helpers.waiting import until

SHOP = """\
import asyncio, atexit, logging, os, subprocess, threading, time
from concurrent.futures import ThreadPoolExecutor
from alkstore.tasks import App, Daily

app = App(name="shop")
atexit.register(print, "atexit ran")

def block():
    print("blocked in", os.getpid())
    threading.Event().wait()

@app.task(name="greet", queue="emails")
def greet(name: str):
    print("hello", name, "from", os.getpid())
    logging.getLogger("shop").info("greeted %s", name)

@app.task(name="fail", max_attempts=1)
def fail():
    raise ValueError("no such address")

@app.task(name="wait_for")
def wait_for(file: str):
    print("waiting")
    while not os.path.exists(file):
        time.sleep(0.01)

@app.task(name="run", max_attempts=1)
def run(script: str):
    subprocess.run(script, shell=True, check=True)

@app.task(name="pool")
def pool():
    threading.Thread(target=threading.Event().wait, daemon=False).start()
    with ThreadPoolExecutor(1) as executor:
        executor.submit(block)

@app.task(name="to_thread")
async def to_thread():
    await asyncio.to_thread(block)
"""


class WorkerProcess:
    """A running command. Its output goes to files, which Python buffers just like pipes."""

    def __init__(
        self, directory: Path, target: str, *arguments: str, prefix: Sequence[str] = ()
    ) -> None:
        self._files = [directory / "stdout.txt", directory / "stderr.txt"]
        environment = os.environ | {"ALKSTORE_URL": target}
        for file in self._files:
            file.write_text("")
        # Without O_APPEND, `cat` uses copy_file_range, which can overwrite a simultaneous write.
        with self._files[0].open("a") as stdout, self._files[1].open("a") as stderr:
            self.process = subprocess.Popen(
                # Unlike `python -m`, the console script does not search the current directory.
                [*prefix, Path(sys.executable).with_name("alkstore"), "worker", *arguments],
                cwd=directory,
                env=environment,
                stdout=stdout,
                stderr=stderr,
                start_new_session=True,
            )

    @property
    def output(self) -> str:
        return self._files[0].read_text()

    @property
    def log(self) -> str:
        return self._files[1].read_text()

    def wait_for(self, text: str, count: int = 1) -> None:
        def appeared() -> bool:
            has_exited = self.process.poll() is not None
            found = (self.output + self.log).count(text) >= count
            assert found or not has_exited, self.log
            return found

        until(appeared)

    def ctrl_c(self) -> None:
        """Signal the whole process group, as a terminal does."""
        os.killpg(self.process.pid, signal.SIGINT)

    def force_exit(self) -> None:
        """Press Ctrl-C until it no longer counts as a duplicate of the first signal."""
        until(lambda: self.process.poll() is not None or self.ctrl_c())

    def status(self) -> int:
        return self.process.wait(60)

    def kill(self) -> None:
        if self.process.poll() is None:
            os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()


class Project:
    """A directory with the module `shop`, and a store for its database."""

    def __init__(self, directory: Path, target: str, stack: ExitStack) -> None:
        self.directory = directory
        self.target = target
        self.store = stack.enter_context(alkstore.open(target))
        self._stack = stack
        self.write()

    def write(self, extra: str = "", source: str = SHOP) -> None:
        draft = self.directory / "shop.draft"
        draft.write_text(source + extra)
        draft.replace(self.directory / "shop.py")

    def enqueue(self, task: str, *args: object, queue: str = "default", **options: object) -> int:
        payload = {"task": task, "args": args, "kwargs": {}}
        return self.store.queue(queue).enqueue(payload, **options)

    def start(
        self, *options: str, target: str | None = None, prefix: Sequence[str] = ()
    ) -> WorkerProcess:
        worker = WorkerProcess(
            self.directory, target or self.target, "shop:app", *options, prefix=prefix
        )
        self._stack.callback(worker.kill)
        return worker
