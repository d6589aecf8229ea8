"""Handlers with `at_most_once`, and ones that break the worker's report. Children import this."""

import asyncio
import os
import threading
from functools import partial

import alkstore
from alkstore.worker import HandlerLookup, Route
from tests.python.helpers.process_handlers import note, notes

may_return = threading.Event()


def _begin(job):
    """Do what the payload says, and return the result of the job's method if that is called."""
    is_first_run = job.payload not in notes("started")
    note("started", job.payload)
    match job.payload:
        case "raise":
            raise ConnectionError("reset")
        case "Retry":
            raise alkstore.Retry("later", 0)
        case "Snooze" if is_first_run:
            raise alkstore.Snooze(0)
        case "release(0)" if is_first_run:
            return job.release(0)
        case "release()":
            return job.release()
        case "retry()":
            return job.retry("again", 0)
        case "crash":
            os._exit(9)
        case "break the report":
            job._state.retry_on = ConnectionError  # the worker expects a tuple
            raise ConnectionError
    return None


def run(job):
    _begin(job)
    if job.payload == "hang":
        may_return.wait()


async def arun(job):
    if (call := _begin(job)) is not None:
        await call
    if job.payload == "hang":
        await asyncio.Event().wait()


def _constant(route, job):
    return route


def lookup(handler, **options):
    return HandlerLookup(partial(_constant, Route(handler, **options)))


EXECUTORS = {
    "thread": (run, {}),
    "coroutine": (arun, {}),
    "process": (run, {"processes": 1}),
    "coroutine in a process": (arun, {"processes": 1}),
}
