"""The application on Dramatiq and Redis."""

import dramatiq
from dramatiq.brokers.redis import RedisBroker

from bench.programs.applications.work import REDIS, run

dramatiq.set_broker(RedisBroker(url=REDIS))


def job(number: int) -> None:
    run(number)  # Dramatiq logs a warning for a result that it does not store


actor = dramatiq.actor(job)


def prepare(jobs: int) -> None:
    for number in range(jobs):
        actor.send(number)
