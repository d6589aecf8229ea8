"""What the comparison measures."""

from typing import NamedTuple

from bench.peers import Peer


class Metric(NamedTuple):
    title: str
    unit: str
    lower_is_better: bool = False


SINGLE = Metric("single enqueue", "jobs/s")
BATCH = Metric("bulk enqueue", "jobs/s")
SMALL_DICT = Metric("enqueue of a 1 kB dict", "jobs/s")
LARGE_DICT = Metric("enqueue of a 50 kB dict", "jobs/s")
THROUGHPUT = Metric("throughput", "jobs/s")
WAKE_UP = Metric("wake-up latency", "ms", lower_is_better=True)
CPU = Metric("CPU time per job", "µs", lower_is_better=True)
DURABLE_WAKE_UP = Metric("wake-up latency at equal durability", "ms", lower_is_better=True)
SHORT_RATE = Metric("5 ms tasks", "jobs/s")
SHORT_CPU = Metric("CPU time per 5 ms task", "µs", lower_is_better=True)
TWO_WORKERS = Metric("two worker processes", "jobs/s")
QUEUES = Metric("20 queues", "jobs/s")
RETRIES = Metric("10% retried", "jobs/s")
SNAPSHOT = Metric("held snapshot", "jobs/s")
BACKLOG = Metric("large backlog", "jobs/s")
MEMORY = Metric("worker's memory", "MB", lower_is_better=True)
DISTANT_ENQUEUE = Metric("single enqueue at 5 ms", "jobs/s")
DISTANT_WORKER = Metric("50 handlers at 5 ms", "jobs/s")
DJANGO_ENQUEUE = Metric("Django enqueue", "tasks/s")
DJANGO_THROUGHPUT = Metric("Django throughput", "tasks/s")
DJANGO_CPU = Metric("CPU time per Django task", "µs", lower_is_better=True)
CLAIMED = Metric("measured peak", "jobs")
WORKER_CPU = Metric("worker CPU", "% of a core", lower_is_better=True)
SERVER_CPU = Metric("server CPU", "% of a core", lower_is_better=True)
LATENCY = Metric("p50 latency", "ms", lower_is_better=True)
P95_LATENCY = Metric("p95 latency", "ms", lower_is_better=True)
MEAN_WAIT = Metric("mean wait", "ms", lower_is_better=True)
IDEAL_WAIT = Metric("ideal mean wait", "ms", lower_is_better=True)
LATE = Metric("late jobs", "%", lower_is_better=True)

BASICS = [SINGLE, BATCH, THROUGHPUT, WAKE_UP, DURABLE_WAKE_UP, CPU, MEMORY]
SHORT = [SHORT_RATE, SHORT_CPU]
WORKLOADS = [TWO_WORKERS, QUEUES, RETRIES, SNAPSHOT, BACKLOG]
NETWORK = [DISTANT_ENQUEUE, DISTANT_WORKER]
DJANGO = [DJANGO_ENQUEUE, DJANGO_THROUGHPUT, DJANGO_CPU]
DICTS = [SMALL_DICT, LARGE_DICT]  # published apart from the groups
GROUPS = [BASICS, SHORT, WORKLOADS, NETWORK, DJANGO]
HEADLINES = [SINGLE, BATCH, THROUGHPUT, WAKE_UP, MEMORY, *SHORT, DJANGO_THROUGHPUT]
RANKED = [metric for group in GROUPS for metric in group]

Results = dict[Metric, dict[Peer, dict[int, float]]]  # of one engine, by round
