"""Handlers that are stopped or that grow. They report like those of `process_handlers`."""

import asyncio
import logging
import os
import subprocess
import time
from contextlib import contextmanager, suppress

import alkstore
from alkstore.worker import HandlerLookup, JobInterrupted, Route
from tests.python.helpers import process_handlers
from tests.python.helpers.process_handlers import LONG_S, note, wait_for

leaked = []


def route(job):
    name = job.payload["do"]
    handler = globals().get(name) or getattr(process_handlers, name)
    found = Route(handler, job.payload.get("timeout_s"))
    found._on_killed = lambda job, error, _: note("kills", [job.id, repr(error)])
    return found


HANDLERS = {"q": HandlerLookup(route)}


@contextmanager
def lifespan():
    yield
    note("left", os.getpid())


def clean_up(job):
    try:
        note("trees", [os.getpid(), subprocess.Popen(["sleep", str(LONG_S)]).pid])
        wait_for("never")
    except JobInterrupted as interruption:
        note("cleanups", [interruption.reason, job.set_progress("stopped")])
        wait_for("go")


async def clean_up_async(job):
    import asyncio

    try:
        note("trees", [os.getpid()])
        await asyncio.sleep(LONG_S)
    finally:
        note("cleanups", ["async", await job.set_progress("stopped")])


def fail_to_clean_up(job):
    try:
        note("trees", [os.getpid()])
        wait_for("never")
    finally:
        raise alkstore.Fail("no such row")


def run_long_query(job):
    import psycopg

    note("pids", os.getpid())
    with psycopg.connect(job.payload["target"], autocommit=True) as connection:
        try:
            note("backends", connection.info.backend_pid)
            connection.execute("SELECT pg_sleep(600)")
        finally:
            note("cleanups", connection.execute("SELECT 1").fetchone())


async def await_long_query(job):
    import psycopg

    note("pids", os.getpid())
    connection = await psycopg.AsyncConnection.connect(job.payload["target"], autocommit=True)
    async with connection:
        try:
            note("backends", connection.info.backend_pid)
            await connection.execute("SELECT pg_sleep(600)")
        finally:
            note("cleanups", await (await connection.execute("SELECT 1")).fetchone())


def run_long_query_on_own_loop(job):
    asyncio.run(await_long_query(job))


def swallow(job):
    while True:
        with suppress(BaseException):
            note("trees", [os.getpid()])
            time.sleep(LONG_S)


def stay_in_c(job):
    os.system(job.payload["command"])


def log_forever(job):
    while True:
        logging.getLogger("shop").warning("%s", "x", extra={"data": "x" * 2_000_000})


def sleep(job):
    time.sleep(job.payload["seconds"])


def allocate(job):
    note("pids", os.getpid())
    data = b"x" * (100 * 2**20)
    if job.payload["leak"]:
        leaked.append(data)
