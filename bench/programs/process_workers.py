"""One measurement for `bench/processes.py`: enqueue jobs, then run them until SIGTERM.

    python -m bench.programs.process_workers alkstore|huey URL PROCESSES JOBS CPU_S

Two of the jobs print the time at which they end: the last of the warm-up, and the last of all.
"""

import sys
import time

WARM_UP = 0.2  # the share of additional jobs that run while the processes may still be starting


def work(cpu_s, is_timed):
    if cpu_s:
        end = time.process_time() + cpu_s
        while time.process_time() < end:
            sum(range(2000))
    if is_timed:
        print(time.time(), flush=True)


def handle(job):
    work(*job.payload)


def run_alkstore(url, processes, payloads):
    import alkstore

    alkstore.install(url)
    with alkstore.open(url, synchronous="normal") as store:
        with store.transaction() as tx:
            for payload in payloads:
                store.queue("q").enqueue(payload, tx=tx)
        stop = alkstore.StopToken.on_signals()
        alkstore.Worker(store, {"q": handle}, processes=processes, stop=stop).run()


def run_huey(url, processes, payloads):
    import multiprocessing

    import huey
    from huey.storage import PostgresStorage, SqliteStorage

    class Storage(SqliteStorage):
        """Has the same durability as alkstore has here."""

        def _create_connection(self):
            connection = super()._create_connection()
            connection.execute("PRAGMA synchronous = NORMAL")
            return connection

    multiprocessing.set_start_method("fork")  # Huey's process workers cannot be pickled
    if url.startswith("postgresql:"):
        queue = huey.Huey("q", results=False, storage_class=PostgresStorage, dsn=url)
    else:
        queue = huey.Huey("q", results=False, storage_class=Storage, filename=url, timeout=30)
    task = queue.task()(work)
    for payload in payloads:
        task(*payload)
    queue.storage.close()  # the workers must not share this connection
    queue.create_consumer(workers=processes, worker_type="process", periodic=False).run()


if __name__ == "__main__":
    package, url, processes, jobs, cpu_s = sys.argv[1:]
    first = int(int(jobs) * WARM_UP)
    last = first + int(jobs)
    payloads = [(float(cpu_s), number in (first, last)) for number in range(last + 1)]
    {"alkstore": run_alkstore, "huey": run_huey}[package](url, int(processes), payloads)
