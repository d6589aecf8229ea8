"""The App of the router scenario. Its task journals each run, and returns its token."""

import os
import time
from functools import cache
from pathlib import Path
from typing import Any

from alkstore.tasks import App
from tests.torture.journal import Journal

QUEUE = "emails"
# A starved worker may lose any number of short leases, which must not make a job dead.
TASK_OPTIONS: dict[str, Any] = {"visibility_timeout_s": 6, "max_attempts": 1000}


@cache
def journal() -> Journal:
    return Journal(Path(os.environ["TORTURE_FOLDER"]), os.environ["TORTURE_WORKER"])


def echo(token: int, gate: str | None) -> int:
    """Run for as long as the file `gate` exists."""
    with journal().call("run", token=token) as outcome:
        while gate and os.path.exists(gate):
            time.sleep(0.1)
        outcome["result"] = None
    return token


def declare(app: App) -> Any:
    """Declare the settings and the task, and return the task."""
    app.history(QUEUE, keep_s=86_400)
    app.limit(QUEUE, concurrency=4, per_tenant=True)
    return app.task(echo, queue=QUEUE, keep_result=True, **TASK_OPTIONS)


def worker_app() -> App:
    journal()  # Opened before there are threads, which could each open one.
    declare(app := App(name="torture"))
    return app
