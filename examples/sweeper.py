"""Sweep queues at an interval, using one schedule and one worker.

    python examples/sweeper.py app.db emails reports
    python examples/sweeper.py postgresql:///app emails reports --every 5m

The database never sweeps on its own. This program schedules a periodic job in the `maintenance`
queue whose payload lists the queues to sweep. A sweep moves jobs past their `expires_at` to the
dead-letter queue, and deletes dead jobs that are older than their `dead_letter_retention_s`.

You can run several copies. All of them sweep, but only the leader runs the scheduler, and another
copy takes over if the leader stops or crashes. Stop the program with SIGTERM or Ctrl-C.
"""

from __future__ import annotations

import argparse
from concurrent.futures import ThreadPoolExecutor

import alkstore
from alkstore import JobHandle, LeadershipLost, StopToken, Store, Worker

MAINTENANCE = "maintenance"


def run_scheduler(store: Store, stop: StopToken) -> None:
    """Run the scheduler until shutdown, standing by while another process is the leader."""
    while not stop.is_set():
        try:
            store.run_schedules(stop)
        except LeadershipLost as error:
            print(error, flush=True)


def run_worker(store: Store, stop: StopToken) -> None:
    """Process the maintenance jobs until shutdown."""

    def sweep_queues(job: JobHandle) -> None:
        for queue in job.payload:
            expired, pruned = store.queue(queue).sweep_expired()
            if expired or pruned:
                print(f"{queue}: {expired} expired, {pruned} deleted", flush=True)

    Worker(store, {MAINTENANCE: sweep_queues}, stop=stop).run()


def main() -> None:
    parser = argparse.ArgumentParser(description="Sweep queues at an interval.")
    parser.add_argument("target", help="path of a SQLite file, or a PostgreSQL URL")
    parser.add_argument("queues", nargs="+", help="the queues to sweep")
    parser.add_argument("--every", default="5m", help="interval, such as 30s or 1h (default: 5m)")
    options = parser.parse_args()

    stop = StopToken.on_signals()
    with alkstore.open(options.target) as store, ThreadPoolExecutor(1) as pool:
        # The maintenance queue needs sweeping too.
        queues = [*options.queues, MAINTENANCE]
        store.schedule("sweep", f"@every {options.every}", MAINTENANCE, queues)
        scheduler = pool.submit(run_scheduler, store, stop)
        try:
            run_worker(store, stop)
        finally:
            stop.set()
            scheduler.result()


if __name__ == "__main__":
    main()
