"""Peak memory of a worker with one handler and jobs of 1 MB, on both engines.

    python -m bench worker-memory

The worker runs in a process of its own. Small jobs come first, so that it is prefetching as much as
it can when it reaches the large ones.
"""

import subprocess
import sys

import alkstore
from bench.harness import options
from bench.harness.databases import temporary_databases

LARGE_JOBS = 200
PAYLOADS = {"letters": "x" * 1_000_000, "quotes": '"' * 500_000}


def measure(engine: str, target: str) -> None:
    alkstore.install(target)
    for name, payload in PAYLOADS.items():
        for small_jobs in (1, 2000):
            with alkstore.open(target, synchronous="normal") as store:
                queue = store.queue("q")
                queue.enqueue_batch(range(small_jobs))
                for _ in range(LARGE_JOBS):
                    queue.enqueue(payload)
                queue.enqueue("last")
            command = [sys.executable, "-m", "bench.programs.memory_worker", target]
            peak = int(subprocess.check_output(command))
            print(f"{engine}: {LARGE_JOBS} jobs of {name} behind {small_jobs} small: {peak} MB")


def main() -> None:
    args = options.parser(__doc__, engine=True).parse_args()
    with temporary_databases(args.engine) as databases:
        for database in databases:
            database.create("memory")
            measure(database.engine, database.url("memory"))
