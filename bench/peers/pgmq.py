"""pgmq, which has no worker: a loop reads 100 messages, handles them and deletes them.

It waits with `read_with_poll`, because notifications would add a trigger to every enqueue.
"""

from itertools import cycle

from pgmq import SyncPGMQueue, get_embedded_install_sql, install_pgmq_sql

from .protocol import PAYLOAD, QUEUES, RETRY_DELAY_S, serve


def client(url):
    return SyncPGMQueue(conn_string=url, init_extension=False)


def install(url):
    install_pgmq_sql(get_embedded_install_sql(), dsn=url)
    queue = client(url)
    for name in QUEUES:
        queue.create_queue(name)


def producer(url, name):
    queue = client(url)
    return (
        lambda at: queue.send(name, {"at": at}),
        lambda jobs, payload=PAYLOAD: queue.send_batch(name, [payload] * jobs),
    )


def work(url, handle):
    queue = client(url)
    for name in cycle(QUEUES):
        if len(QUEUES) == 1:
            messages = queue.read_with_poll(name, vt=300, qty=100)
        else:  # waiting for one queue would block the others
            messages = queue.read_batch(name, vt=300, batch_size=100)
        done, failed = [], []
        for message in messages or []:
            try:
                handle(message.message["at"])
                done.append(message.msg_id)
            except RuntimeError:
                failed.append(message.msg_id)
        if done:
            queue.delete_batch(name, done)
        if failed:
            queue.set_vt(name, failed, RETRY_DELAY_S)


serve(install, producer, work)
