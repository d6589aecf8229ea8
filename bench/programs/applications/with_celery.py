"""The application on Celery and Redis."""

from celery import Celery

from bench.programs.applications.work import KIND, REDIS, Order, run

app = Celery("bench", broker=REDIS, backend=REDIS if KIND == "result" else None)
job = app.task(name="job")(run)


def prepare(jobs: int) -> None:
    for number in range(jobs):
        job.delay(number)


def enqueue(order: Order) -> None:
    job.delay(order.model_dump(mode="json"))


def call(number: int) -> None:
    assert job.delay(number).get(30) == number
