"""Handlers whose heartbeats a test controls, even in a child process."""

import asyncio
from contextlib import suppress
from multiprocessing.connection import Client


def heartbeat_on_request(job):
    """Send a heartbeat for each `extend_s` that arrives on the socket in the payload."""
    with Client(tuple(job.payload)) as test, suppress(EOFError):
        while True:
            test.send(job.heartbeat(test.recv()))


async def async_heartbeat_on_request(job):
    with Client(tuple(job.payload)) as test, suppress(EOFError):
        while True:
            test.send(await job.heartbeat(await asyncio.to_thread(test.recv)))
