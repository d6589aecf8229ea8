"""The App round's checks of batches: waiting, continuations, cancel_batch and the counts."""

import math
from collections import Counter
from collections.abc import Iterator

from tests.model.tenants import base_queue
from tests.torture.app_history import AppHistory, Job

REQUIRED = (
    "revived children that were waited for", "inherited tenants", "cancelled batches",
    "interrupted cancels", "final counts", "counts of waiting batches",
    "parents of failed children", "parents that ran after a failed child",
)  # fmt: skip
# The states of the children that remaining, succeeded, dead and cancelled count.
STATES = ("live", "done", "dead", "cancelled")


def parents(history: AppHistory) -> Iterator[Job]:
    return (job for job in history.jobs.values() if job.children)


def check_waiting(history: AppHistory, stats: Counter[str]) -> Iterator[str]:
    """No child is live when its parent starts, also after either of them was revived."""
    for job in parents(history):
        lives = [life for life in job.lives if life.started < math.inf]
        starts = [life.started for life in lives]
        stats["revived parents that started"] += len(starts) > 1
        for child in job.children if starts else ():
            # A released parent waits again, and accepts the continuations of revived children.
            is_closed = job.first("released", after=starts[-1]) == math.inf
            if any(life.established < n < life.removed for life in child.lives for n in starts) or (
                is_closed and starts[-1] < child.first("added") < lives[-1].removed
            ):
                yield f"{job} was claimed before its child, {child}, had ended"
            stats["revived children that were waited for"] += any(
                life.established < starts[-1] for life in child.lives[1:]
            )


def check_failed_children(history: AppHistory, stats: Counter[str]) -> Iterator[str]:
    """Only a parent with `always` starts after a failed child. check_ends checks the others."""
    for job in parents(history):
        stats["parents of failed children"] += any(map(job.has_died_of_child, job.logged("died")))
        failed = [child for child in job.children if child.state in ("dead", "cancelled")]
        if failed and job.logged("claimed"):
            stats["parents that ran after a failed child"] += 1
            if (
                not job.always
                and job.first("claimed", after=failed[0].lives[-1].removed) < math.inf
            ):
                yield f"{job} was claimed although its child, {failed[0]}, had failed"


def possible_states(parent: Job, child: Job) -> set[str]:
    """Return the states that a child may have had between its parent's last start and its end."""
    if len(child.lives) == 1 or child.lives[-1].established < parent.lives[-1].started:
        return {child.state}
    return {child.state, "live", "dead"}


def check_outcomes(history: AppHistory, stats: Counter[str]) -> Iterator[str]:
    """A parent sees the current outcome of each child that was not acked."""
    for job in history.jobs.values():
        if not (run := job.acked("run")):
            continue
        seen = {(id, queue): outcome or "live" for id, queue, outcome in run.arguments["children"]}
        for child in job.children:
            state = seen.pop((child.id, child.queue), "done")
            if child.is_erasable:  # An erasure removes the tenant from the name.
                state = seen.pop((child.id, base_queue(child.queue)), state)
            if state not in possible_states(job, child):
                yield f"{job} saw {child} as {state} instead of {child.state}"
        if seen:
            yield f"{job} saw the unknown children {sorted(seen)}"


def check_continuations(history: AppHistory, stats: Counter[str]) -> Iterator[str]:
    """A continuation joins a parent that is waiting. check_enqueues compares its tenant."""
    for job in history.jobs.values():
        if not job.request or job.request.parent or job.request.call.name != "continue_with":
            continue
        arguments = job.request.call.arguments
        stats["inherited tenants"] += (
            bool(arguments.get("inherited")) and "tenant" not in job.options
        )
        continued = history.jobs[arguments["id"]]
        if job.parent or not (parent := continued.parent):
            continue
        last = continued.lives[-1]
        for life in parent.lives:
            # A plain cancel of the parent does not wait for the continuation.
            end = (
                life.started if may_be_cancelled_alone(parent) else min(life.started, life.removed)
            )
            if life.established < last.started and last.removed < end < math.inf:
                yield f"{job} did not join the batch of {parent}"


def may_be_cancelled_alone(job: Job) -> bool:
    cancels = job.named("cancel")
    return job.is_erasable or any(call.possible and call.result is not False for call in cancels)


def check_cancels(history: AppHistory, stats: Counter[str]) -> Iterator[str]:
    """A marked parent neither starts nor gains children, and is deleted after its children."""
    for job in parents(history):
        marked, done = job.first("cancelling", "interrupted", "cancelled"), job.first("cancelled")
        if len(job.lives) == 1:  # A revive ends the mark.
            if job.first("claimed", after=marked) < math.inf:
                yield f"{job} was claimed after its batch was cancelled"
            if done < job.first("removed"):
                yield f"the cancel of {job} was reported as done too early"
            for child in job.children:
                if job.first("interrupted") < child.first("added"):  # That step had committed.
                    yield f"{child} joined the cancelled batch of {job}"
        if job.state == "cancelled" and not may_be_cancelled_alone(job):
            stats["cancelled batches"] += 1
            stats["interrupted cancels"] += marked < done
            for child in job.children:
                if any(c.established < job.lives[-1].removed < c.removed for c in child.lives):
                    yield f"{child} outlived the cancelled batch of {job}"


def check_counts(history: AppHistory, stats: Counter[str]) -> Iterator[str]:
    """The view `batches` counts each child once, while the batch runs and after it has ended."""
    rows = {id: row for id, *row in history.final["batches"]}
    for job in parents(history):
        for call in job.named("get_progress"):
            # A read sees its own transaction's cancels, which a rollback leaves out of the log.
            if call.happened and call.result:
                stats["counts of waiting batches"] += 1
                if not are_possible(call.result, [ever_states(child) for child in job.children]):
                    yield f"get_progress of {job} returned {call.result}"
        state, *counts = rows.pop(job.id, ["missing"])
        if job.state == "live" or (job.is_erasable and state == "missing"):
            continue
        stats["final counts"] += 1
        states = [final_states(job, child) for child in job.children]
        if state != job.state or counts[0] != len(states) or not are_possible(counts, states):
            yield f"{job} is {job.state}, but its batch is {state} with the counts {counts}"
    for id in rows:
        yield f"job {id} has a batch, but no children"


def ever_states(child: Job) -> set[str]:
    return {"live", child.state, *(["dead"] if child.logged("died") else [])}


def final_states(parent: Job, child: Job) -> set[str]:
    if parent.state == "done":
        return possible_states(parent, child)
    if parent.state == "cancelled" and (may_be_cancelled_alone(parent) or len(child.lives) > 1):
        return ever_states(child)
    return {child.state}


def are_possible(counts: list[int], children: list[set[str]]) -> bool:
    """Compare a total and its four parts with the states that each child may have had."""
    total, *parts = counts
    return total == sum(parts) <= len(children) and all(
        0 <= count <= sum(state in states for states in children)
        for state, count in zip(STATES, parts, strict=True)
    )


CHECKS = (
    check_waiting, check_failed_children, check_outcomes, check_continuations, check_cancels,
    check_counts,
)  # fmt: skip
