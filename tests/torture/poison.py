"""Check that poison jobs, which kill their worker, do not take healthy jobs with them.

    python -m tests.torture.poison sqlite|postgres [--jobs 4000] [--poison 3] [--processes 1]

Workers are restarted whenever they die, until the queue is empty. All poison jobs, and no others,
should end up in the dead-letter queue.
"""

import argparse
import random
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack

import alkstore
from tests.harness.server import Server

WORKER_SCRIPT = """
import os, signal, sys, time
import alkstore

def handle(job):
    time.sleep(0.02)
    if job.payload == "poison":
        os.kill(os.getpid(), signal.SIGKILL)

with alkstore.open(sys.argv[1], busy_timeout_s=30) as store:
    alkstore.Worker(store, {"q": handle}, concurrency=8, prefetch=100).run()
"""


def survivors(url: str, jobs: int, poison: int, processes: int, visibility_timeout_s: int) -> str:
    """Run the scenario and return a summary such as "3 of 3 poison jobs dead, 0 others"."""
    with alkstore.open(url) as store, ExitStack() as stack:
        queue = store.queue("q", visibility_timeout_s=visibility_timeout_s)
        payloads = [*["poison"] * poison, *["harmless"] * (jobs - poison)]
        random.shuffle(payloads)
        ids = queue.enqueue_batch(payloads)
        running: list[subprocess.Popen[bytes]] = []
        while queue.next_due() is not None:
            running = [process for process in running if process.poll() is None]
            while len(running) < processes:
                running.append(subprocess.Popen([sys.executable, "-c", WORKER_SCRIPT, url]))
                stack.callback(running[-1].wait)
                stack.callback(running[-1].kill)
            time.sleep(0.05)
        dead = [job.payload for id in ids if (job := queue.get_job(id)) is not None]
    return f"{dead.count('poison')} of {poison} poison jobs dead, {dead.count('harmless')} others"


def main() -> None:
    parser = argparse.ArgumentParser(description=(__doc__ or "").splitlines()[0])
    parser.add_argument("engine", choices=["sqlite", "postgres"])
    parser.add_argument("--jobs", type=int, default=4000)
    parser.add_argument("--poison", type=int, default=3)
    parser.add_argument("--processes", type=int, default=1)
    options = parser.parse_args()
    with ExitStack() as stack:
        url = f"{stack.enter_context(tempfile.TemporaryDirectory())}/app.db"
        if options.engine == "postgres":
            url = stack.enter_context(Server()).url
            alkstore.install(url)
        print(survivors(url, options.jobs, options.poison, options.processes, 2))


if __name__ == "__main__":
    main()
