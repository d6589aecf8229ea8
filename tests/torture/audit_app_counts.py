"""The App round's checks of the statistics by task.

A killed worker loses its counts, and a lost reply repeats them. Upper bounds therefore hold only
on SQLite, where no reply can be lost.
"""

import json
from collections import Counter
from collections.abc import Iterator

from tests.model.tenants import base_queue
from tests.torture.app_history import AppHistory

REQUIRED = ("attempts reported by task",)
HOOK, UNKNOWN = "(on_dead)", "(unknown)"


def check_task_counts(history: AppHistory, stats: Counter[str]) -> Iterator[str]:
    """Every reported attempt has a run time, a waiting time, and a claim of its task and queue."""
    claims: Counter[tuple[str, str]] = Counter()
    for job in history.jobs.values():
        for claim in job.logged("claimed"):
            claims[base_queue(job.queue), json.loads(claim.payload or "{}").get("task", HOOK)] += 1
            claims[base_queue(job.queue), UNKNOWN] += job.may_be_refused(claim.attempt)
    reported: Counter[tuple[str, str]] = Counter()
    for queue, task, runs, *histograms in history.final.get("task_activity", ()):
        reported[queue, task] += runs
        if any(sum(json.loads(each).values()) != runs for each in histograms):
            yield f"task {task} of {queue} has {runs} runs, but the durations {histograms}"
    stats["attempts reported by task"] += reported.total()
    for (queue, task), runs in reported.items():
        claimed = claims[queue, task]
        if runs > claimed and not (claimed and history.final.get("loses_replies")):
            yield f"task {task} of {queue} has {runs} runs, but {claimed} claims"
