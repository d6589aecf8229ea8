"""Audit checks for the history of attempts and for the notices of dead jobs.

Every accepted ack must have exactly one `done` record, and every death exactly one notice.
"""

import json
from collections import Counter, defaultdict
from collections.abc import Iterator
from typing import Any

from tests.model.history import Record
from tests.torture.history import History, Job, Row
from tests.torture.sql_workload import payload

ACKS = ("ack", "ack_batch")


def findings(history: History, final: dict[str, Any], stats: Counter[str]) -> Iterator[str]:
    recording, notifying = final["history_queues"], final["notifying_queues"]
    records: dict[int | None, list[Record]] = defaultdict(list)
    for record in map(Record._make, final["records"]):
        stats[f"{record.outcome} records"] += 1
        if record.queue not in recording:
            yield f"job {record.job_id} has a record, but queue {record.queue} has no history"
        records[record.job_id].append(record)
    notices: dict[int | None, list[Row]] = defaultdict(list)
    # A job's ID is unknown if its enqueue was not answered and nothing saw the job afterward.
    unidentified = {
        job.queue
        for job in history.jobs.values()
        if job.id is None and history.existed(job) is not False
    }
    for notice in map(json.loads, final["notices"]):
        stats["notices"] += 1
        id, queue = notice["job_id"], notice["queue"]
        known = history.by_id[id].queue == queue if id in history.by_id else queue in unidentified
        if queue not in notifying or not known:
            yield f"job {id} of queue {queue} has an unexpected notice"
        notices[id].append(notice)
    for job in history.by_id.values():
        if job.queue in recording:
            yield from check_records(history, job, records[job.id])
        if job.queue in notifying:
            yield from check_notices(history, job, notices[job.id], records[job.id])
    yield from check_batches(history, records, recording)


def check_records(history: History, job: Job, records: list[Record]) -> Iterator[str]:
    for attempt, times in Counter(record.attempt for record in records).items():
        if times > 1:
            yield f"attempt {attempt} of {job} has {times} records"
    done = {record.attempt: record for record in records if record.outcome == "done"}
    acks = job.possible(*ACKS)
    missing = sorted({ack.attempt or 0 for ack in acks if ack.accepted} - done.keys())
    for attempt in missing:
        yield f"attempt {attempt} of {job} was acked, but has no done record"
    # A Worker's acks are not journaled, but nothing else can have removed this job.
    if acks and not done and not missing and is_gone(history, job) and only_an_ack_removes(job):
        yield f"{job} is gone, but has no done record"
    if done and (job.final or len(done) > 1 or max(r.attempt for r in records) not in done):
        yield f"{job} has a done record, but did not end with it"
    for attempt, record in done.items():
        if all(ack.attempt != attempt for ack in acks):
            yield f"attempt {attempt} of {job} has a done record, but was not acked"
        if record.payload != payload(job.token):
            yield f"the done record of {job} has the payload {record.payload}"


def check_batches(
    history: History, records: dict[int | None, list[Record]], recording: list[str]
) -> Iterator[str]:
    """Check the batches whose count does not show which of their claims were accepted."""
    for call in history.named("ack_batch"):
        if call.happened and call.arguments["queue"] in recording:
            claims = call.arguments["claims"]
            recorded = sum(
                any((r.attempt, r.outcome) == (attempt, "done") for r in records[id])
                for id, attempt in claims
            )
            if recorded < call.result < len(claims):
                yield f"ack_batch by {call.actor} acked {call.result} jobs, but recorded {recorded}"


def check_notices(
    history: History, job: Job, notices: list[Row], records: list[Record]
) -> Iterator[str]:
    """Count the job's deaths: one before each revive, and one unless it was acked or cancelled."""
    revivals = job.possible("revive")
    removals = job.possible(*ACKS, "cancel")
    certainly_died = bool(job.final) or any(op.accepted for op in job.possible("discard"))
    certainly_died |= is_gone(history, job) and not removals
    may_have_died = certainly_died or not (
        any(op.accepted for op in removals)
        or any(record.outcome == "done" for record in records)
        or (only_a_call_deletes(job) and not job.possible("discard"))
    )
    least = sum(bool(op.accepted) for op in revivals) + certainly_died
    most = len(revivals) + may_have_died
    if not least <= len(notices) <= most:
        deaths = least if least == most else f"{least} to {most}"
        yield f"{job} died {deaths} times, but has {len(notices)} notices"
    described = [(notice["last_error"], notice["died_at"]) for notice in notices]
    for row in job.final if notices else ():
        if (row["last_error"], row["died_at"]) not in described:
            yield f"no notice describes the last death of {job}"


def is_gone(history: History, job: Job) -> bool:
    return history.existed(job) is True and not job.final


def only_a_call_deletes(job: Job) -> bool:
    """Return True if no sweep can prune the job after it has died."""
    return job.options["dead_letter_retention_s"] is None


def only_an_ack_removes(job: Job) -> bool:
    return only_a_call_deletes(job) and not job.possible("cancel", "discard")
