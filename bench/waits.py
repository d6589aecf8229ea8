"""How soon a wait returns after its job has ended, and how much waits slow a worker down.

    python -m bench waits    # about 35 seconds

A run on both engines rewrites the table in bench/README.md.
"""

import asyncio
import multiprocessing
import statistics
import time
from concurrent.futures import Executor, ProcessPoolExecutor, ThreadPoolExecutor
from contextlib import suppress
from functools import partial

import alkstore
from alkstore.tasks.core.waiting import await_job, wait
from bench.harness import options, report
from bench.harness.databases import temporary_databases
from bench.harness.rounds import interleave, ratio

JOB_S, WAITS = 0.05, 200
# New waits poll most often, so waits that keep timing out and starting again cost the most.
TIMEOUTS_S = {"long": 3600, "short": 0.25}


def delays_ms(store: alkstore.Store, samples: int) -> list[float]:
    """Return the times from the end of a job's work, before its ack, to the end of its wait."""
    queue = store.queue("latency")
    queue.set_history(3600)

    def work(sample: int) -> float:
        time.sleep(0.02 * sample / samples)  # spreads the ends over a polling interval
        [job] = queue.claim_batch("w", 1)
        time.sleep(JOB_S)
        ended_at = time.perf_counter()
        job.ack()
        return ended_at

    delays = []
    with ThreadPoolExecutor(1) as thread:
        for sample in range(samples):
            job_id = queue.enqueue(sample)
            ended_at = thread.submit(work, sample)
            assert wait(store, "latency", job_id, 10).state == "succeeded"
            delays.append(1000 * (time.perf_counter() - ended_at.result()))
    return delays


def drain_s(url: str) -> float:
    with alkstore.open(url) as store:
        started = time.perf_counter()
        alkstore.Worker(store, {"q": lambda job: None}, concurrency=10, burst=True).run()
        return time.perf_counter() - started


def rate(store: alkstore.Store, url: str, process: Executor, jobs: int, kind: str) -> float:
    """Return the jobs per second of a worker in another process, while this one waits."""
    store.queue("q").enqueue_batch(range(jobs))
    job_ids = store.queue("idle").enqueue_batch(range(WAITS)) if kind in TIMEOUTS_S else []

    async def request(job_id: int) -> None:
        await asyncio.sleep(0.05 * (job_id % WAITS) / WAITS)
        while True:
            with suppress(TimeoutError):
                await await_job(store, "idle", job_id, TIMEOUTS_S[kind])

    async def measure() -> float:
        async with asyncio.TaskGroup() as group:
            requests = [group.create_task(request(job_id)) for job_id in job_ids]
            took_s = await asyncio.wrap_future(process.submit(drain_s, url))
            for each in requests:
                each.cancel()
        return jobs / took_s

    return asyncio.run(measure())


def main() -> None:
    parser = options.parser(__doc__, rounds=3, engine=True)
    parser.add_argument("--jobs", type=options.positive(int), default=8000, help="per run (8000)")
    args = parser.parse_args()
    titles = [
        "From the end of a 50 ms job to the end of its wait: median (maximum), in ms",
        f"A worker's throughput beside {WAITS} waits, to that without",
        "The same, if each wait times out after 250 ms and starts again",
    ]
    header, columns = [""], []
    with (
        temporary_databases(args.engine) as databases,
        ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as process,
    ):
        for database in databases:
            database.create("waits")
            alkstore.install(url := database.url("waits"))
            with alkstore.open(url) as store:
                delays = delays_ms(store, 10 * args.rounds)
                rate(store, url, process, 100, "none")  # warms the process up
                measure = partial(rate, store, url, process, args.jobs)
                rates = interleave(["none", *TIMEOUTS_S], measure, args.rounds)
            header.append(database.title)
            ratios = (ratio(rates[kind], rates["none"]) for kind in TIMEOUTS_S)
            columns.append([f"{statistics.median(delays):.0f} ({max(delays):.0f})", *ratios])
    table = report.table(header, zip(titles, *columns, strict=True))
    print(text := f"{report.conditions()}. Medians of {args.rounds} rounds.\n\n{table}")
    report.publish("waits", text, to_page=not args.engine)
