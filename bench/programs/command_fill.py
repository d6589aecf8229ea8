"""Enqueues the backlog of `python -m bench command`, with the version that is measured."""

import os
import sys

import alkstore

task, jobs, tenants = sys.argv[1], int(sys.argv[2]), int(sys.argv[3])
with alkstore.open(os.environ["BENCH_URL"], synchronous="normal") as store:
    queue = store.queue("default", backoff_base_s=3600)  # no failed task runs again
    if tenants:
        queue.set_history(3600)
    queues = [queue.tenant(str(number)) for number in range(tenants)] or [queue]
    for number, each in enumerate(queues):
        each.enqueue_batch([{"task": task, "args": [0.0]}] * len(range(number, jobs, len(queues))))
