"""Declares the tasks of a batch, and lists their jobs."""

import sqlite3
from contextlib import closing
from types import SimpleNamespace

import psycopg
import pytest

from alkstore import Fail
from alkstore.tasks import current_job
from alkstore.testing import enqueued

both_modes = pytest.mark.parametrize("is_async", [False, True], ids=["sync", "async"])


def declare(app):
    log = []

    @app.task(name="finish", queue="reports")
    def finish(label: str = "finish"):
        log.append((label, current_job().children()))

    @app.task(name="part", queue="parts")
    def part(n: int):
        if n < 0:
            raise Fail("negative")
        log.append(n)

    return SimpleNamespace(app=app, log=log, finish=finish, part=part)


def pending(shop):
    return len(enqueued(shop.finish)), len(enqueued(shop.part))


def connect(target, autocommit):
    if target.startswith("postgresql:"):
        return closing(psycopg.connect(target, autocommit=autocommit))
    return closing(sqlite3.connect(target, isolation_level=None if autocommit else ""))
