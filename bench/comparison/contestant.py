"""A peer of `compare.py` at its exercises: each gives figures."""

from __future__ import annotations

import json
import os
import subprocess
import tempfile
import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from statistics import median
from threading import Timer
from typing import Any, NamedTuple

from bench.comparison.figures import BACKLOG, CPU, HELD, MANY, ONE, WAKE, WORK, Kind
from bench.harness.databases import Postgres, Sqlite, stat
from bench.peers import Peer, installing

PATIENCE_S = 300  # for any answer

# Of tables whose first column numbers the rows.
COPY = """
    WITH RECURSIVE number(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM number WHERE n < {rows})
    INSERT INTO {table} ({columns})
    SELECT {columns} FROM (SELECT * FROM {table} LIMIT 1) AS one, number"""
REPLACE = """
    WITH old AS (DELETE FROM {table} RETURNING *)
    INSERT INTO {table} ({columns}) SELECT {columns} FROM old"""


class Size(NamedTuple):
    seconds: float  # that a measurement takes
    jobs: int  # that wait for a worker
    backlog: int
    wakes: int


class Failed(RuntimeError):
    """A peer's program ended, or did not answer."""


class Program:
    """A peer in a process of its own; `peers/served.py` has the other end."""

    def __init__(self, peer: Peer, url: str) -> None:
        self._errors = tempfile.TemporaryFile("w+")  # noqa: SIM115
        self._process = subprocess.Popen(
            [*installing.command(peer), url],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=self._errors,
            cwd=installing.ROOT,
            env=installing.environment(),
            text=True,
        )

    def ask(self, *request: object) -> Any:
        assert self._process.stdin is not None
        assert self._process.stdout is not None
        timer = Timer(PATIENCE_S, self._process.kill)
        timer.start()
        with suppress(BrokenPipeError):
            print(json.dumps(request), file=self._process.stdin, flush=True)
        answer = self._process.stdout.readline()
        timer.cancel()
        if not answer:
            self._errors.seek(0)
            raise Failed(f"{request[0]}: {(self._errors.read() or 'no answer').splitlines()[-1]}")
        return json.loads(answer)

    def reach(self, jobs: int, seconds: float) -> tuple[float, int]:
        """Wait until its worker has reached so many, no longer than that: when, and how many."""
        until = time.monotonic() + seconds
        while True:
            at, reached = self.ask("reached")
            if reached >= jobs or at >= until:
                return at, reached
            time.sleep(0.02)

    def cpu_s(self) -> float:
        return sum(stat(Path(f"/proc/{self._process.pid}"))[1:3]) / os.sysconf("SC_CLK_TCK")

    def __enter__(self) -> Program:
        return self

    def __exit__(self, *_: object) -> None:
        self._process.kill()
        self._process.communicate()
        self._errors.close()


class Contestant:
    """A peer, and databases made for it once: with one job, with some, and with a long backlog."""

    def __init__(self, peer: Peer, database: Postgres | Sqlite, size: Size) -> None:
        self.peer, self._database, self._size = peer, database, size
        self._one, self._some, self._backlog, self._now = (
            f"{peer.package}_{name}" for name in ("one", "some", "backlog", "now")
        )
        database.create(self._one)
        with self._program(self._one) as program:
            program.ask("install")
            program.ask("produce")
            program.ask("now and then", 1, 0)
        for name, jobs in ((self._some, size.jobs), (self._backlog, size.backlog)):
            database.create(name, self._one)
            self._add(name, jobs)

    def _program(self, name: str) -> Program:
        return Program(self.peer, self._database.url(name))

    def _add(self, name: str, jobs: int) -> None:
        if self.peer.table:
            self._change(name, COPY, jobs)
        else:
            with self._program(name) as program:
                program.ask("produce")
                program.ask("fill", jobs)
        self._database.vacuum(name)

    def _change(self, name: str, sql: str, rows: int = 0) -> None:
        table = self.peer.table
        with self._database.connect(name) as connection:
            found = connection.execute(self._database.COLUMNS.format(table)).fetchall()
            columns = ", ".join(f'"{column}"' for (column,) in found)
            connection.execute(sql.format(table=table, columns=columns, rows=rows))

    # -- the exercises ----------------------------------------------------------------------------

    def enqueue(self) -> Iterator[tuple[Kind, float]]:
        self._database.create(self._now, self._one)
        with self._program(self._now) as program:
            can_many = program.ask("produce")
            jobs, seconds = program.ask("one", self._size.seconds)
            yield ONE, jobs / seconds
            if can_many:
                jobs, seconds = program.ask("many", self._size.seconds)
                yield MANY, jobs / seconds

    def work(self) -> Iterator[tuple[Kind, float]]:
        self._database.create(self._now, self._some)
        rate, cpu_us = self._work(self._now)
        yield WORK, rate
        yield CPU, cpu_us

    def work_off_backlog(self) -> Iterator[tuple[Kind, float]]:
        yield BACKLOG, self._work(self._backlog)[0]

    def work_under_snapshot(self) -> Iterator[tuple[Kind, float]]:
        """As many jobs are done already since another session took a snapshot, and keeps it."""
        if isinstance(self._database, Sqlite):
            return  # it keeps no old versions of rows
        self._database.create(self._now, self._some)
        with self._database.connect(self._now) as holder:
            holder.execute("BEGIN ISOLATION LEVEL REPEATABLE READ")
            holder.execute("SELECT 1")
            if self.peer.table:
                self._change(self._now, REPLACE)
                self._database.vacuum(self._now)
                yield HELD, self._work(self._now)[0]
            else:  # only its worker leaves behind what a finished job does, for ten seconds
                self._add(self._now, self._size.jobs)
                yield HELD, self._work(self._now, done=self._size.jobs)[0]

    def _work(self, name: str, done: int = 0) -> tuple[float, float]:
        """Jobs a second, and microseconds of processor time for each, after so many."""
        jobs = self._size.jobs
        with self._program(name) as worker:
            worker.ask("work")
            worker.reach(1, PATIENCE_S)
            worker.reach(done, 10)
            worker.reach(done + jobs // 10, self._size.seconds / 3)
            cpu_s = worker.cpu_s() + self._database.cpu_s()
            began, first = worker.reach(0, 0)
            ended, last = worker.reach(done + jobs * 9 // 10, self._size.seconds)
            cpu_s = worker.cpu_s() + self._database.cpu_s() - cpu_s
        if first == last:
            raise Failed(f"work: nothing done in {ended - began:.1f} s")
        return (last - first) / (ended - began), 1e6 * cpu_s / (last - first)

    def wake(self) -> Iterator[tuple[Kind, float]]:
        """From the call that enqueues to the handler."""
        wakes = self._size.wakes
        self._database.create(self._now, self._one)
        with self._program(self._now) as worker, self._program(self._now) as producer:
            worker.ask("work")
            producer.ask("produce")
            worker.reach(1, PATIENCE_S)
            producer.ask("now and then", 1 + wakes, 0.2)
            worker.reach(2 + wakes, PATIENCE_S)
            yield WAKE, 1000 * median(worker.ask("delays")[-wakes:])
