"""Checks an installed alkstore on SQLite. `smoke.py` runs this file in its virtual environment.

    python -I tests/harness/smoke_checks.py core
    python -I tests/harness/smoke_checks.py crash_recovery file_copy

Each argument names a check or a group. The group `core` needs no dependencies, and `tasks` needs
that extra. The checks also run on macOS, on Windows and on overloaded machines, so they use only
the portable standard library and measure no speed.
"""

import asyncio
import os
import platform
import shutil
import signal
import sqlite3
import struct
import subprocess
import sys
import sysconfig
import tempfile
import threading
import time
import traceback
from collections.abc import Callable, Iterator
from contextlib import chdir, closing, contextmanager
from pathlib import Path
from queue import SimpleQueue

import alkstore

# This must stay below the default visibility timeout, or `crash_recovery` would prove nothing.
DEADLINE_S = 120
PYTHON = sys.executable
ALKSTORE = Path(sysconfig.get_path("scripts"), "alkstore")

HANDLERS = """
import asyncio, os, time, uuid
from pathlib import Path
import alkstore

def perform(action):
    is_first = not list(Path().glob(f"{action}.*.ran"))
    Path(f"{action}.{uuid.uuid4().hex}.ran").touch()  # appending is not atomic on Windows
    if action == "hang" and is_first:
        time.sleep(600)
    if action == "crash":
        os._exit(9)

def sync_handler(job):
    perform(job.payload)

async def async_handler(job):
    await asyncio.sleep(0)
    perform(job.payload)

def run(**options):
    with alkstore.open("app.db") as store:
        handlers = {"sync": sync_handler, "async": async_handler}
        alkstore.Worker(store, handlers, stop=alkstore.StopToken.on_signals(), **options).run()
"""

SHOP = """
import asyncio
from alkstore.tasks import App
from handlers import perform

app = App("app.db")

@app.task
def sync_task(action: str) -> None:
    perform(action)

@app.task
async def async_task(action: str) -> None:
    await asyncio.sleep(0)
    perform(action)
"""

# The handler is registered first, so that it runs after those of alkstore and weakref.
EXIT_HANDLER = """
import atexit

def enqueue():
    import alkstore

    with alkstore.open("app.db") as store:
        store.queue("reports").enqueue(1)

atexit.register(enqueue)
enqueue()
"""

EXPECT_JOBS = """
import sqlite3, sys

connection = sqlite3.connect("app.db")
[(count,)] = connection.execute("SELECT count(*) FROM alkstore_jobs")
connection.close()
if count != int(sys.argv[1]):
    sys.exit(f"expected {sys.argv[1]} jobs, but found {count}")
"""


class NotApplicable(Exception):
    """The check does not apply to this operating system."""


def expect(subject: str, actual: object, expected: object) -> None:
    if actual != expected:
        raise AssertionError(f"{subject}: expected {expected!r}, but got {actual!r}")


@contextmanager
def started(*command: str | Path) -> Iterator[subprocess.Popen[bytes]]:
    """Start a process, and kill it at the end of the block. Fail if it printed a traceback."""
    with tempfile.TemporaryFile("w+", errors="replace") as log:
        process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

        def kill_and_read() -> str:
            process.kill()
            process.wait()
            log.seek(0)
            return log.read()

        try:
            yield process
        except BaseException as error:
            error.add_note(f"The output of {command}:\n{kill_and_read()[-3000:]}")
            raise
        if "Traceback" in (output := kill_and_read()):
            raise AssertionError(f"{command} printed a traceback:\n{output}")


def run(*command: str | Path) -> None:
    with started(*command) as process:
        expect("The exit status", process.wait(DEADLINE_S), 0)


def wait_until(condition: Callable[[], object], process: subprocess.Popen[bytes]) -> None:
    deadline = time.monotonic() + DEADLINE_S
    while not condition():
        expect("The worker's exit status", process.poll(), None)
        if time.monotonic() > deadline:
            raise AssertionError(f"Timed out after {DEADLINE_S} s. Jobs that ran: {performed()}")
        time.sleep(0.05)


def performed() -> list[str]:
    return sorted(file.name.partition(".")[0] for file in Path().glob("*.ran"))


def count_jobs() -> int:
    with closing(sqlite3.connect("app.db", timeout=DEADLINE_S)) as connection:
        [(count,)] = connection.execute("SELECT count(*) FROM alkstore_jobs")
    return int(count)


def enqueue(queue: str, *actions: str) -> None:
    with alkstore.open("app.db") as store:
        for action in actions:
            store.queue(queue).enqueue(action, max_attempts=1)


def run_worker(*command: str | Path, expected: list[str]) -> None:
    """Run a worker until no job is left, and shut it down. On Windows, it is killed instead."""
    with started(*command) as worker:
        wait_until(lambda: len(performed()) >= len(expected) and not count_jobs(), worker)
        if sys.platform != "win32":
            worker.send_signal(signal.SIGTERM)
            expect("The exit status after SIGTERM", worker.wait(DEADLINE_S), 0)
    expect("The jobs that ran", performed(), expected)


@contextmanager
def environment(**variables: str) -> Iterator[None]:
    original = os.environ.copy()
    os.environ.update(variables)
    try:
        yield
    finally:
        os.environ.clear()
        os.environ.update(original)


def sync_store() -> None:
    with alkstore.open("app.db") as store:
        queue = store.queue("receipts")
        queue.enqueue({"order": 7})
        job = queue.claim_one("worker")
        expect("The payload and ack", job and (job.payload, job.ack()), ({"order": 7}, True))
        with closing(sqlite3.connect("app.db")) as connection:
            queue.enqueue(1, tx=connection, delay_s=20 * 366 * 86400)
            connection.commit()
        due = queue.next_due()
        expect(f"{due} is beyond a 32-bit time_t", due and due.year > 2038, True)
    expect("The number of jobs", count_jobs(), 1)


def async_store() -> None:
    async def run_job() -> None:
        async with alkstore.open_async("app.db") as store:
            queue = store.queue("receipts")
            await queue.enqueue(7)
            job = await queue.claim_one("worker")
            expect("The payload and ack", job and (job.payload, await job.ack()), (7, True))

    asyncio.run(run_job())
    expect("The number of jobs", count_jobs(), 0)


def wake_up() -> None:
    """An idle consumer gets another connection's jobs, although its next poll is a day away."""
    received: SimpleQueue[object] = SimpleQueue()
    stop = alkstore.StopToken()
    with alkstore.open("app.db") as store, alkstore.open("app.db") as producer:

        def consume() -> None:
            for job in store.queue("receipts").consume("worker", stop=stop, poll_s=86400):
                job.ack()
                received.put(job.payload)

        consumer = threading.Thread(target=consume, daemon=True)
        consumer.start()
        try:
            for number in range(5):
                time.sleep(0.2)  # lets the consumer become idle; the check also passes if it is not
                producer.queue("receipts").enqueue(number)
                expect("The payload", received.get(timeout=DEADLINE_S), number)
        finally:
            stop.set()
            consumer.join(DEADLINE_S)
        expect("The consumer is running", consumer.is_alive(), False)


def file_copy() -> None:
    """A copy releases SQLite's own locks, but another process must not delete the -wal file."""
    if sys.platform not in ("linux", "win32"):
        raise NotApplicable("only Linux and Windows can keep the locks")
    # Windows refuses to read the locked bytes of the -shm file.
    names = ["app.db"] if sys.platform == "win32" else ["app.db", "app.db-wal", "app.db-shm"]
    with alkstore.open("app.db") as store:
        store.queue("receipts").enqueue(1)
        for name in names:
            shutil.copyfile(name, f"copy-{name}")
        run(PYTHON, "-c", EXPECT_JOBS, "1")
        expect("The open store has a -wal file", Path("app.db-wal").exists(), True)
        store.queue("receipts").enqueue(2)
        run(PYTHON, "-c", EXPECT_JOBS, "2")
    expect("The closed store has a -wal file", Path("app.db-wal").exists(), False)


def exit_handler() -> None:
    """A store that an exit handler opens and closes leaves its jobs in the database file."""
    run(PYTHON, "-c", EXIT_HANDLER)
    expect("The closed store has a -wal file", Path("app.db-wal").exists(), False)
    expect("The number of jobs", count_jobs(), 2)


def handlers_in_threads() -> None:
    enqueue("sync", "a", "b")
    enqueue("async", "c")
    program = "import handlers; handlers.run(concurrency=2)"
    run_worker(PYTHON, "-c", program, expected=["a", "b", "c"])


def handlers_in_processes() -> None:
    """A child process that crashes is replaced, and affects no other job."""
    enqueue("sync", "a", "crash", "b")
    enqueue("async", "c")
    run(PYTHON, "-c", "import handlers; handlers.run(processes=1, burst=True)")
    expect("The jobs that ran", performed(), ["a", "b", "c", "crash"])


@contextmanager
def no_temporary_directory() -> Iterator[None]:
    """Imitate a read-only root file system in every Python that the block starts."""
    if sys.platform != "linux":
        raise NotApplicable("only Linux can do without a temporary directory")
    # TMPDIR would have no effect, because tempfile falls back to /tmp and the current directory.
    site = Path("site").resolve()
    site.mkdir()
    customization = f"import tempfile; tempfile.tempdir = {str(site / 'missing')!r}"
    (site / "sitecustomize.py").write_text(customization, encoding="utf-8")
    with environment(PYTHONPATH=str(site)):
        run(PYTHON, "-c", "import os, tempfile; assert not os.path.exists(tempfile.gettempdir())")
        yield


def processes_without_tmp() -> None:
    with no_temporary_directory():
        enqueue("sync", "a")
        run(PYTHON, "-c", "import handlers; handlers.run(processes=1, burst=True)")
    expect("The jobs that ran", performed(), ["a"])


def work_without_tmp() -> None:
    with no_temporary_directory():
        enqueue("shell", "a")
        with started(ALKSTORE, "work", "shell", "--url", "app.db", "--exec", "cat > in") as worker:
            wait_until(lambda: not count_jobs(), worker)
    expect("The command's input", Path("in").read_text(encoding="utf-8"), '"a"')


def commands() -> None:
    enqueue("receipts", "a")
    run(PYTHON, "-m", "alkstore", "--url", "app.db", "enqueue", "receipts", "2")
    run(PYTHON, "-m", "alkstore", "--url", "app.db", "doctor")
    expect("The number of jobs", count_jobs(), 2)


def enqueue_tasks() -> None:
    run(PYTHON, "-c", "import shop; shop.sync_task.enqueue('a'); shop.async_task.enqueue('b')")


def tasks_in_threads() -> None:
    enqueue_tasks()
    run_worker(ALKSTORE, "worker", "shop:app", "--concurrency", "2", expected=["a", "b"])


def tasks_in_processes() -> None:
    enqueue_tasks()
    run_worker(ALKSTORE, "worker", "shop:app", "--processes", "2", expected=["a", "b"])


def burst() -> None:
    enqueue_tasks()
    run(PYTHON, "-m", "alkstore", "worker", "shop:app", "--burst", "--recovery-dir", "locks")
    expect("The jobs that ran", performed(), ["a", "b"])
    expect("The number of jobs", count_jobs(), 0)


def crash_recovery() -> None:
    """The job of a killed worker restarts before its visibility timeout of 300 seconds."""
    run(PYTHON, "-c", "import shop; shop.sync_task.enqueue('hang')")
    command = PYTHON, "-m", "alkstore", "worker", "shop:app"
    with started(*command) as worker:
        wait_until(performed, worker)
    run_worker(*command, expected=["hang", "hang"])


GROUPS = {
    "core": [
        sync_store,
        async_store,
        wake_up,
        file_copy,
        exit_handler,
        handlers_in_threads,
        handlers_in_processes,
        processes_without_tmp,
        work_without_tmp,
        commands,
    ],
    "tasks": [tasks_in_threads, tasks_in_processes, burst, crash_recovery],
}


def run_check(check: Callable[[], None]) -> bool:
    """Run a check in a new directory, print its result, and return False if it failed."""
    started_at, result, has_passed = time.monotonic(), "ok", True
    with (
        tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as folder,
        chdir(folder),
        environment(XDG_STATE_HOME=folder, LOCALAPPDATA=folder),  # for the workers' lock files
    ):
        Path("handlers.py").write_text(HANDLERS, encoding="utf-8")
        Path("shop.py").write_text(SHOP, encoding="utf-8")
        try:
            check()
        except NotApplicable as reason:
            result = f"skipped: {reason}"
        except Exception:
            result, has_passed = f"FAILED\n{traceback.format_exc()}", False
    print(f"{check.__name__:22} {time.monotonic() - started_at:5.1f} s  {result}", flush=True)
    return has_passed


def main(names: list[str]) -> int:
    choices = GROUPS | {check.__name__: [check] for group in GROUPS.values() for check in group}
    if not names or not choices.keys() >= set(names):
        raise SystemExit(f"{__doc__}\nThe names are: {', '.join(choices)}")
    if not Path(alkstore.__file__).resolve().is_relative_to(Path(sys.prefix).resolve()):
        raise SystemExit(f"{alkstore.__file__} is outside {sys.prefix}: install a wheel there.")
    print(
        f"alkstore {alkstore.__version__}, {platform.python_implementation()}",
        f"{platform.python_version()}, {8 * struct.calcsize('P')} bits, {sys.platform},",
        f"SQLite {sqlite3.sqlite_version}",
        flush=True,
    )
    results = [run_check(check) for name in names for check in choices[name]]
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
