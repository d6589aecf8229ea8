"""The App round's checks of get_status, progress and results.

A task stores its attempt number as its progress and as its result. The erased tenant's jobs are
left out, because any part of them can be missing.
"""

import math
from collections import Counter
from collections.abc import Iterator

from tests.torture.app_history import AppHistory, Job
from tests.torture.app_tasks import TICK

REQUIRED = ("statuses read", "results", "checkpoints resumed")


def check_statuses(history: AppHistory, stats: Counter[str]) -> Iterator[str]:
    """A known job is never unknown, and shows a result only with the ack of the same attempt."""
    final = {id: status for id, *status in history.final["statuses"]}
    for job in audited_jobs(history):
        # SQLite reuses the ID of a job that was rolled back, so only committed reads count.
        seen = [s for call in job.named("get_status") if call.happened for s in call.result]
        stats["statuses read"] += len(seen)
        end = "succeeded" if job.state == "done" else job.state
        possible = {"waiting", "running", end, *(["dead"] if job.logged("died") else [])}
        reads = [(possible, status) for status in seen]
        if job.id in final and job.state != "live":
            reads.append(({end}, final[job.id]))
        for states, (state, progress, result) in reads:
            expected = acked_result(job) if state == "succeeded" else None
            stats["results"] += result is not None
            if state not in states:
                yield f"{job} is {job.state}, but its status was {state}"
            elif result != expected:
                yield f"{job} was {state} with the result {result} instead of {expected}"
            elif progress not in checkpoints(job, math.inf if states == {end} else 0):
                yield f"{job} was {state} with the progress {progress}"


def check_checkpoints(history: AppHistory, stats: Counter[str]) -> Iterator[str]:
    """An attempt reads the progress that the earlier attempts stored last."""
    for job in audited_jobs(history):
        for call in job.named("progress"):
            attempt = call.arguments["attempt"]
            stats["checkpoints resumed"] += call.result is not None
            if call.happened and call.result not in checkpoints(job, attempt):
                yield f"attempt {attempt} of {job} read the progress {call.result}"


def audited_jobs(history: AppHistory) -> list[Job]:
    return [job for job in history.jobs.values() if job.token and not job.is_erasable]


def acked_result(job: Job) -> int | None:
    run, staged = job.acked("run"), job.acked("set_result")
    if run and ((run.result == "succeed" and job.token != TICK) or (staged and staged.result)):
        return run.arguments["attempt"]
    return None


def checkpoints(job: Job, attempt: float) -> set[int | None]:
    """Return the possible progress values once the attempts before `attempt` have ended."""
    replies = {call.arguments["attempt"]: call.result for call in job.named("set_progress")}
    latest = max((n for n, reply in replies.items() if reply and n < attempt), default=0)
    later = (n for n, reply in replies.items() if reply is not False and n > latest)
    return {latest or None, *later}


CHECKS = (check_statuses, check_checkpoints)
