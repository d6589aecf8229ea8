"""litequeue, which has no worker: a loop pops a message, handles it and marks it as done."""

import json
import time

from litequeue import LiteQueue

from .protocol import serve


def producer(url, _queue):
    queue = LiteQueue(url, timeout=30)

    def many(jobs):
        with queue.transaction(mode="IMMEDIATE"):
            for _ in range(jobs):
                queue.put('{"at": 0}')

    return lambda at: queue.put(json.dumps({"at": at})), many


def work(url, handle):
    queue = LiteQueue(url, timeout=30)
    while True:
        if message := queue.pop():
            handle(json.loads(message.data)["at"])
            queue.done(message.message_id, claim_id=message.claim_id)
        else:
            time.sleep(0.01)


serve(LiteQueue, producer, work)
