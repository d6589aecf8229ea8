"""Checks that a package from before 0.8.0 obeys a limit that is set while its store is open.

    python tests/releases/obeys_limit.py URL

The script claims two jobs and waits for a line of input. Meanwhile, test_releases.py upgrades the
schema and limits the queue to three claims.
"""

from __future__ import annotations

import sys

import alkstore

with alkstore.open(sys.argv[1]) as store:
    queue = store.queue("q", visibility_timeout_s=600)
    queue.enqueue_batch(range(10))
    first, second = queue.claim_batch("old", 2)
    for _ in range(7):  # psycopg prepares the statement, and PostgreSQL caches its plan
        assert [job.release() for job in queue.claim_batch("old", 1)] == [True]
    print(alkstore.__version__, "holds 2 claims", flush=True)
    input()

    (third,) = queue.claim_batch("old", 10)
    assert queue.claim_one("old") is None
    assert first.heartbeat(600)
    assert first.ack()
    assert third.release()
    assert queue.ack_batch(queue.claim_batch("old", 10)) == 2

    # With two claims held, the worker has one slot for its four threads.
    last = queue.claim_one("old")
    assert last is not None
    stop, started = alkstore.StopToken(), list[int]()

    def handle(job: alkstore.JobHandle) -> None:
        assert queue.claim_one("old") is None
        started.append(job.payload)
        if len(started) == 5:
            stop.set()

    alkstore.Worker(store, {queue: handle}, concurrency=4, stop=stop).run()
    assert started == [5, 6, 7, 8, 9]
    assert queue.ack_batch([second, last]) == 2
    print("done")
