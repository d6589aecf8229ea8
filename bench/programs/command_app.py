"""The app of `python -m bench command`."""

import os
import time
from itertools import count

from alkstore.tasks import App
from bench.programs.command_marks import count_task

app = App(os.environ["BENCH_URL"], name="bench")
calls = count(1)

# Only the rows with tenants have limits and a history.
if shared_limit := os.environ.get("BENCH_SHARED_LIMIT"):
    app.limit("default", concurrency=2, per_tenant=True)
    app.limit("default", concurrency=int(shared_limit), shared=True)


@app.task(name="job")
def job(at: float) -> None:
    count_task()


@app.task(name="fail")
def fail(at: float) -> None:
    count_task()
    if next(calls) % 10 == 0:
        email_of({})


def email_of(user: dict[str, str]) -> str:
    return user["email"]


@app.task(name="wait")
def wait(at: float) -> None:
    time.sleep(0.005)
    count_task()


@app.task(name="result", keep_result=bool(shared_limit))
def result(at: float) -> float:
    count_task()
    return at
