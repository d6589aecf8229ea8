"""The application on alkstore's tasks."""

import alkstore
from alkstore.tasks import App
from bench.programs.applications.work import KIND, URL, Order, run

app = App(URL, name="bench")
job = app.task(run, name="job", keep_result=KIND == "result")
if KIND == "result":
    app.history(keep_s=3600)
if KIND == "limit":
    app.limit("default", concurrency=10)


@app.task(name="ship")
def ship(order: Order) -> None: ...


enqueue = ship.enqueue


def prepare(jobs: int) -> None:
    alkstore.install(URL)
    task = job.using(max_attempts=1) if KIND == "once" else job
    task.enqueue_batch(task.prepare(number) for number in range(jobs))


def call(number: int) -> None:
    assert job.wait(job.enqueue(number), timeout_s=30).result == number
