"""mypy and pyright check the arguments, results and states of tasks."""

import pytest

from tests.python.helpers.type_checkers import CHECKERS, type_errors

pytestmark = pytest.mark.slow

PROGRAM = """
import sqlite3
from collections.abc import Coroutine, Iterator
from contextlib import contextmanager
from typing import Any, Literal, assert_type
from uuid import UUID

from alkstore import AsyncJobHandle, JobHandle
from alkstore.tasks import App, Daily, Task, TaskContext, current_job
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
    job: JobHandle = current_job()
    assert_type(job.ack(), bool)


@app.task(keep_result=True)
async def count(limit: int) -> int:
    job: AsyncJobHandle = current_job()
    assert_type(await job.set_progress(1), bool)
    job.ack()  # wrong
    return len(await current_job().children())


@app.task
def label(number: int) -> str:
    return str(number)


@app.task(unique_key="index {number}", serial_key="{number}")
def index(number: int) -> None: ...


assert_type(index.enqueue(1), int | None)
assert_type(index.enqueue_batch([index.prepare(1)]), list[int | None])
annotated: Task[[int], str] = label
with_key: Task[[int], str, int | None] = label.using(unique_key="k")
annotated_async: Task[[int], Coroutine[Any, Any, int]] = count
other_result: Task[[int], int] = label  # wrong
State = Literal["waiting", "running", "succeeded", "dead", "cancelled", "unknown"]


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
    assert_type(await count(1), int)
    assert_type(count.get_status(1).result, int | None)
    assert_type((await count.using(tenant=7).aget_status(1)).result, int | None)
    assert_type(count.wait(1, timeout_s=5).result, int | None)
    assert_type((await count.await_job(1, timeout_s=5)).result, int | None)
    assert_type(count.get_status(1).state, State)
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
    app.store.queue("emails").live_jobs(state="done")  # wrong
    app.task(max_attempts="5")  # wrong
"""

# django-tasks has the same API as django.tasks, which has no annotations.
DJANGO_PROGRAM = """
from typing import Any, assert_type

from django_tasks import TaskResult, task

from alkstore.django import store
from alkstore.django.tasks import current_job, task_options


@task_options()
@task
async def count(limit: int) -> int:
    await current_job().set_progress(1)
    return limit


result = count.enqueue(1)
assert_type(result.task.cancel(result.id), bool)
assert_type(store.queue("default").workers()[0].busy, int)
number: int = result.return_value
one: TaskResult[Any] = result
many: list[TaskResult[Any]] = count.enqueue_batch([count.prepare(1)])
count.enqueue("1")  # wrong
result.task.cancel()  # wrong
"""


@pytest.mark.parametrize("checker", CHECKERS)
def test_type_checkers_report_exactly_the_wrong_calls(checker, tmp_path):
    programs = {"program.py": PROGRAM, "django_program.py": DJANGO_PROGRAM}
    for name, program in programs.items():
        (tmp_path / name).write_text(program)
    errors = type_errors(checker, tmp_path, strict_mypy=True)
    assert {(file.name, number) for file, number, _ in errors} == {
        (name, number)
        for name, program in programs.items()
        for number, line in enumerate(program.splitlines(), 1)
        if line.endswith("# wrong")
    }, "\n".join(map(str, errors))
