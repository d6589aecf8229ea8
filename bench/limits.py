"""How closely three worker processes reach a queue's limits when it has a backlog.

    python -m bench limits    # about a minute

Workers poll only once a minute, so a lost wake-up notification would show in the result. A run
on both engines rewrites the table in bench/README.md.
"""

import multiprocessing
import time
from multiprocessing.queues import SimpleQueue
from threading import Timer
from typing import Any

import alkstore
from bench.harness import options, report
from bench.harness.databases import temporary_databases

WORKERS, HANDLERS = 3, 4
WARM_UP_S, MEASURED_S = 3, 10
Run = tuple[float, float]  # when a handler started and ended


def work(url: str, job_s: float, until: float, results: SimpleQueue[list[Run]]) -> None:
    runs: list[Run] = []
    stop = alkstore.StopToken()

    def handle(job: alkstore.JobHandle) -> None:
        started = time.time()
        time.sleep(job_s)
        runs.append((started, time.time()))

    with alkstore.open(url) as store:
        worker = alkstore.Worker(store, {"q": handle}, concurrency=HANDLERS, poll_s=60, stop=stop)
        Timer(until - time.time(), stop.set).start()
        worker.run()
    results.put(runs)


def measure(url: str, job_s: float, seconds: int, **limit: Any) -> tuple[float, float]:
    """Return the jobs started per second, and the average number of running handlers."""
    alkstore.install(url)
    with alkstore.open(url) as store:
        store.queue("q").set_limit(**limit)
        store.queue("q").enqueue_batch(range(10_000))
    start = int(time.time()) + WARM_UP_S
    end = start + seconds
    context = multiprocessing.get_context("fork")
    results = context.SimpleQueue()
    workers = [
        context.Process(target=work, args=(url, job_s, end, results)) for _ in range(WORKERS)
    ]
    for worker in workers:
        worker.start()
    runs = [run for _ in workers for run in results.get()]
    for worker in workers:
        worker.join()
    started = sum(start <= began < end for began, _ in runs)
    busy_s = sum(max(0, min(ended, end) - max(began, start)) for began, ended in runs)
    return started / seconds, busy_s / seconds


def main() -> None:
    parser = options.parser(__doc__, engine=True)
    parser.add_argument("--quick", action="store_true", help="one second each, as a smoke test")
    args = parser.parse_args()
    seconds = 1 if args.quick else MEASURED_S
    rows = []
    with temporary_databases(args.engine) as databases:
        for database in databases:
            database.create("rate")
            rate, _ = measure(database.url("rate"), 0.01, seconds, rate=100)
            database.create("slots")
            _, busy = measure(database.url("slots"), 0.1, seconds, concurrency=4)
            rows.append([database.title, f"{rate / 100:.0%}", f"{busy / 4:.0%}"])
    header = ["", "share of a rate of 100 jobs/s", "share of 4 slots busy with 100 ms jobs"]
    text = f"{report.conditions()}.\n\n{report.table(header, rows)}"
    print(text)
    report.publish("limits", text, to_page=not (args.quick or args.engine))
