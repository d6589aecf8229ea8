"""Using the binding loads neither the worker runtime nor an integration."""

import subprocess
import sys

PROGRAM = """
import sys
import alkstore

with alkstore.open(sys.argv[1]) as store:
    store.outbox("mail").enqueue(1)
    store.stream("orders").publish(1)
    queue = store.queue("q")
    queue.enqueue_batch([1, 2])
    assert queue.claim_one("w").ack()
    assert next(queue.consume("w")).ack()
print(*{name.split(".")[1] for name in sys.modules if name.startswith("alkstore.")})
"""


def output(*arguments):
    command = [sys.executable, "-c", *arguments]
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout.split()


def test_enqueue_claim_and_ack_load_only_the_binding(target):
    loaded = set(output(PROGRAM, target))
    assert {"store", "queue", "consume"} <= loaded
    assert loaded & {"worker", "ops", "cli", "web", "django", "awaited"} == set()


def test_the_worker_is_loaded_on_first_use():
    program = """
import alkstore
print("Worker" in dir(alkstore), alkstore.worker.Worker is alkstore.Worker)
from alkstore import Fail, Retry
print(alkstore.worker.outcomes.Retry is Retry, alkstore.worker.outcomes.Fail is Fail)
"""
    assert output(program) == ["True"] * 4
