"""Handlers that leave a write transaction open on their own SQLite connection."""

import gc
import sqlite3

from alkstore.tasks.core.execution.steps import label
from alkstore.worker.handlers import HandlerLookup, Route


def write(job):
    gc.set_threshold(0)  # an idle worker allocates too little to start a collection
    connection = sqlite3.connect(job.payload["path"])
    connection.execute("INSERT INTO account VALUES (1)")
    if job.payload.get("is_old"):
        gc.collect(1)
    if job.payload["raises"]:
        raise ValueError("before the commit")


async def write_async(job):
    write(job)


def _route(job):
    """Like a task's route, this one logs each attempt under a name."""
    return Route(write_async if job.payload["is_async"] else write)._named("write", label("write"))


LOOKUP = HandlerLookup(_route)
