"""The examples of docs/guides/workers.md do what the page says."""

from __future__ import annotations

import asyncio
import shlex
import subprocess
import sys
from typing import Any

import pytest

import alkstore
from alkstore.cli import main as cli
from tests.python.documents.guides import (
    read,
    stop_after_first_job,
)
from tests.python.documents.test_readme import (
    blocks,
    run_python,
)
from tests.python.helpers.waiting import until

PAGE = read("guides/workers", "python", "sh")
THREADS, PROCESSES, ASYNCIO, LIFESPAN, CONSUME = blocks(PAGE, "python")


def test_each_program_runs_and_acks_its_job(
    store: alkstore.Store, target: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    stop_after_first_job(monkeypatch)
    for example in (THREADS, ASYNCIO, CONSUME):
        run_python(example, target)
        assert store.queue("emails").next_due() is None


def test_the_program_with_processes_runs_and_acks_its_job(tmp_path) -> None:
    (tmp_path / "sums.py").write_text(PROCESSES)
    command = [sys.executable, "sums.py"]
    with subprocess.Popen(command, cwd=tmp_path, stdout=subprocess.PIPE, text=True) as worker:
        printed = worker.stdout.readline()
        worker.terminate()
    assert (printed, worker.returncode) == ("sum: 499500\n", 0)
    with alkstore.open(tmp_path / "app.db") as store:
        assert store.queue("sums").next_due() is None


def test_the_lifespan_runs_a_worker(store: alkstore.Store, target: str) -> None:
    names: dict[str, Any] = {}
    run_python(LIFESPAN, target, names)

    async def serve() -> None:
        async with names["lifespan"](None) as state:
            job_id = await state["emails"].enqueue({"to": 7})
            await asyncio.to_thread(until, lambda: store.queue("emails").get_job(job_id) is None)

    asyncio.run(serve())


def test_the_command_is_valid() -> None:
    [command] = blocks(PAGE, "sh")
    assert cli.parser().parse_args(shlex.split(command)[1:]).concurrency == 8
