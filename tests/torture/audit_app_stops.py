"""The App round's checks of time limits, cleanups, the memory limit and at_most_once."""

import json
import re
from collections import Counter
from collections.abc import Iterator

from tests.torture.app_history import AppHistory, Job, token_in
from tests.torture.app_tasks import ONCE

REQUIRED = ("sync cleanups", "async cleanups", "processes that grew", "runs with at_most_once")
TIMED_OUT = r"(TimeoutError: )?the handler took longer than"


def check_time_limits(history: AppHistory, stats: Counter[str]) -> Iterator[str]:
    """A job has the time limit of its own call, which stops that job and no other."""
    for job in history.jobs.values():
        for claim in job.logged("claimed"):
            request = history.requests.get(token_in(claim.payload))
            wanted = request.options.get("timeout_s") if request else None
            if (stored := json.loads(claim.payload or "{}").get("timeout_s")) != wanted:
                yield f"{job} has the time limit {stored} instead of {wanted}"
            if wanted is None and claim.attempt in timed_out(job):
                yield f"{job} timed out without a time limit"
        if job.named("overran"):
            yield f"{job} was not stopped at its time limit"


def check_cleanups(history: AppHistory, stats: Counter[str]) -> Iterator[str]:
    """A task that timed out runs its `finally` block, unless a fault kills its process first."""
    killed = {call.arguments["process"] for call in history.named("kill_child")}
    for job in history.jobs.values():
        cleaned = {call.arguments["attempt"] for call in job.named("cleanup")}
        for kind in ("sync", "async"):
            for hang in job.named(f"{kind} hang"):
                if (attempt := hang.arguments["attempt"]) in cleaned:
                    stats[f"{kind} cleanups"] += 1
                # A worker may record a coroutine's timeout, and be killed before the cleanup.
                elif kind == "sync" and attempt in timed_out(job) and hang.actor not in killed:
                    yield f"attempt {attempt} of {job} timed out without cleaning up"


def check_memory(history: AppHistory, stats: Counter[str]) -> Iterator[str]:
    """A child process that has grown past the limit starts no further task."""
    grown = set()
    for call in history.named("grew", "run"):
        if call.name == "grew":
            stats["processes that grew"] += 1
            grown.add(call.actor)
        elif call.actor in grown:
            yield f"{call.actor} started job {call.arguments['id']} above the memory limit"


def check_at_most_once(history: AppHistory, stats: Counter[str]) -> Iterator[str]:
    """Such a job starts once, and once more for each snooze and revive."""
    for job in history.jobs.values():
        if job.token and job.token.startswith(ONCE):
            runs = job.named("run")
            stats["runs with at_most_once"] += len(runs)
            snoozes = [run for run in runs if run.result == "snooze"]
            if len(runs) > len(job.logged("added")) + len(snoozes):
                yield f"{job} has at_most_once, but started {len(runs)} times"


def timed_out(job: Job) -> set[int]:
    return {record.attempt for record in job.records if re.match(TIMED_OUT, record.error or "")}


CHECKS = (check_time_limits, check_cleanups, check_memory, check_at_most_once)
