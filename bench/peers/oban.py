"""Oban for Python on uvloop, as its own command runs it, with 100 concurrent jobs per queue."""

import asyncio

import uvloop
from oban import Oban, worker
from oban.schema import install as install_schema

from .protocol import HANDLERS, QUEUES, WAIT_S, serve

handlers = []


@worker(queue="q")
class Job:
    async def process(self, job):
        if WAIT_S:
            await asyncio.sleep(WAIT_S)
        handlers[0](job.args["at"])


async def install(url):
    await install_schema(await Oban.create_pool(url))


async def producer(url, queue):
    client = Oban(pool=await Oban.create_pool(url))
    return (
        lambda at: client.enqueue(Job.new({"at": at}, queue=queue)),
        lambda jobs: client.enqueue_many(*[Job.new({"at": 0}, queue=queue) for _ in range(jobs)]),
    )


async def work(url, handle):
    handlers.append(handle)
    queues = dict.fromkeys(QUEUES, HANDLERS or 100)
    async with Oban(pool=await Oban.create_pool(url), queues=queues):
        await asyncio.Event().wait()


serve(install, producer, work, run=uvloop.run)
