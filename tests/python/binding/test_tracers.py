"""The package works while OpenTelemetry instruments its database drivers."""

import subprocess
import sys

import pytest

# The instrumentation replaces functions of the drivers, so it gets a process of its own.
PROGRAM = """
import logging, sys, threading
from contextlib import suppress
from opentelemetry.instrumentation.psycopg import PsycopgInstrumentor
from opentelemetry.instrumentation.sqlite3 import SQLite3Instrumentor
from opentelemetry.sdk.trace import TracerProvider

PsycopgInstrumentor().instrument(tracer_provider=TracerProvider(), enable_commenter=True)
SQLite3Instrumentor().instrument(tracer_provider=TracerProvider())

import alkstore
from alkstore.cli.main import main

logging.basicConfig()
target = sys.argv[1]
alkstore.install(target)
with alkstore.open(target, busy_timeout_s=60) as store:
    queue = store.queue("reports")
    queue.enqueue(1)
    job = queue.claim_one("worker")
    with suppress(KeyError), store.transaction() as tx:
        assert job.heartbeat(tx=tx)
        assert job.set_progress(1)  # joins the transaction, which has locked the job
        raise KeyError
    assert queue.get_status(job.id).progress is None
    assert job.ack()

    # Listening starts with the call, and the worker finds its job only through a wake-up.
    messages, stop = store.listen("prices"), alkstore.StopToken()
    store.notify("prices", 7)
    assert next(messages) == 7
    messages.close()

    def handle(job):
        if job.payload == "first":
            threading.Thread(target=queue.enqueue, args=["second"]).start()
        else:
            stop.set()

    queue.enqueue("first")
    alkstore.Worker(store, {"reports": handle}, stop=stop, poll_s=3600).run()
sys.exit(main(["--url", target, "doctor"]))
"""


@pytest.mark.slow
@pytest.mark.parametrize("database", ["sqlite_path", "empty_pg_url"])
def test_the_drivers_can_be_traced(database, request):
    command = [sys.executable, "-c", PROGRAM, str(request.getfixturevalue(database))]
    done = subprocess.run(command, capture_output=True, text=True, timeout=120)
    assert (done.returncode, done.stderr) == (0, "")
