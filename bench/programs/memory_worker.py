"""The worker that `bench/worker_memory.py` measures. It imports nothing but alkstore."""

import re
import sys
from pathlib import Path

import alkstore


def main(url: str) -> None:
    """Run the queue's jobs, then print the peak resident memory in MB."""
    stop = alkstore.StopToken()

    def handle(job: alkstore.JobHandle) -> None:
        if job.payload == "last":
            stop.set()

    with alkstore.open(url, synchronous="normal") as store:
        alkstore.Worker(store, {"q": handle}, stop=stop).run()
    # getrusage() would include the memory that the parent had when it started this process.
    [peak_kb] = re.findall(r"VmHWM:\s*(\d+)", Path("/proc/self/status").read_text())
    print(int(peak_kb) // 1024)


if __name__ == "__main__":
    main(sys.argv[1])
