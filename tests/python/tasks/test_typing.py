"""mypy checks the arguments of a task wherever it is called or enqueued."""

import re
import subprocess
import sys

PROGRAM = """
import sqlite3
from collections.abc import Iterator
from contextlib import contextmanager
from typing import assert_type
from uuid import UUID

from alkstore.tasks import App, Daily, TaskContext, current_job
from alkstore.testing import drain, enqueued

app = App("app.db", pool_size=2)


@app.task(queue="emails", max_attempts=5, timeout_s=30)
def welcome(user: UUID, *, tx: str = "") -> str:
    return tx


@app.task
async def ping(times: int) -> None:
    await current_job().ack()


@app.task(schedule=Daily("03:00", "Europe/Berlin"))
def report() -> None:
    current_job().ack()


@app.use
@contextmanager
def middleware(context: TaskContext) -> Iterator[None]:
    yield


async def main(user: UUID, connection: sqlite3.Connection) -> None:
    assert_type(welcome(user), str)
    await ping(1)
    assert_type(welcome.enqueue(user, tx="x"), int)
    assert_type(await welcome.using(tx=connection, delay_s=60).aenqueue(user), int)
    assert_type(ping.using(unique_key="k").using(priority=1).enqueue(times=1), int | None)
    assert_type(ping.enqueue_batch(ping.prepare(n) for n in range(3)), list[int])
    batch = welcome.after(ping.prepare(n) for n in range(3))
    assert_type(batch.enqueue(user), int)
    assert_type(await ping.using(tx=connection).after([batch.prepare(user)]).aenqueue(1), int)
    assert_type(welcome.get_progress(1).remaining, int)
    assert_type(await app.acontinue_with([ping.prepare(1)]), list[int])
    assert_type(welcome.wait(1, timeout_s=5).result, str | None)
    assert_type((await ping.aget_status(1)).result, None)
    assert_type(welcome.get_counts().ready, int)
    assert_type(drain(app), int)
    enqueued(welcome)[0]["user"]
    app.worker(concurrency=2).run()

    welcome.enqueue("7")  # wrong
    welcome.enqueue()  # wrong
    welcome.enqueue(user, delay_s=60)  # wrong
    await ping.aenqueue("1")  # wrong
    ping.aenqueue(1)  # wrong
    ping.using(delay_s=60).enqueue(user)  # wrong
    ping.using(delay=60)  # wrong
    ping.using(priority="high")  # wrong
    ping.cancel(ping.using(unique_key="k").enqueue(1))  # wrong
    ping.prepare("1")  # wrong
    ping.enqueue_batch([1])  # wrong
    batch.enqueue("7")  # wrong
    batch.prepare()  # wrong
    batch.aenqueue(user)  # wrong
    welcome.after([ping.enqueue(1)])  # wrong
    app.continue_with([batch])  # wrong
    app.task(max_attempts="5")  # wrong
"""


def test_mypy_reports_exactly_the_wrong_calls(tmp_path):
    (tmp_path / "program.py").write_text(PROGRAM)
    # Skipping the libraries behind the package's internals saves most of the run time.
    (tmp_path / "mypy.ini").write_text(
        "[mypy]\nstrict = True\n[mypy-pydantic.*,psycopg.*]\nfollow_imports = skip\n"
    )
    command = [sys.executable, "-m", "mypy", "program.py"]
    done = subprocess.run(command, text=True, capture_output=True, timeout=300, cwd=tmp_path)
    found = {int(number) for number in re.findall(r"program\.py:(\d+): error", done.stdout)}
    lines = enumerate(PROGRAM.splitlines(), 1)
    assert found == {n for n, line in lines if line.endswith("# wrong")}, done.stdout + done.stderr
