"""The commands enqueue, cancel, sweep, pause and resume."""

from __future__ import annotations

import argparse
import sys
from collections.abc import Iterable, Iterator

from ..ops import bulk
from ..ops.text import json_line, printable
from .common import (
    Commands,
    Misused,
    NotThere,
    add_command,
    add_job,
    add_json,
    add_options,
    add_queue,
    add_url,
    given_options,
    jobs_of,
    opened,
    queue_name,
    what,
)
from .json_lines import enqueue_lines
from .payloads import given_payload
from .progress import Progress
from .typos import is_interactive, warn_if_unknown_queue


def add(commands: Commands) -> None:
    command = add_command(
        commands,
        "enqueue",
        _enqueue,
        "enqueue a job and print its ID",
        [
            """alkstore enqueue emails '{"to": 7}' --delay-s 5m""",
            """alkstore enqueue emails '{"to": 7}' --run-at 2030-01-31T09:00+01:00""",
            "alkstore enqueue emails - < payload.json",
            "alkstore enqueue emails - --lines < payloads.jsonl",
        ],
        grant="producer",
        details="Queue options set in your code do not apply here: the job gets the defaults, "
        "unless you pass the options below.",
    )
    add_queue(command)
    add_options(
        command,
        *("delay_s", "run_at", "priority", "expires_s", "max_attempts", "unique_key", "serial_key"),
    )
    command.add_argument(
        "--lines",
        action="store_true",
        help="read JSON Lines and enqueue one job per line, in one transaction",
    )
    add_json(command, "one line per job")
    add_url(command)

    command = add_command(
        commands,
        "cancel",
        _cancel,
        "delete a pending or running job",
        ["alkstore cancel emails 7"],
        grant="operator",
        details="A running handler is not interrupted, but its worker loses the claim. To delete "
        "a dead job, use discard.",
    )
    add_job(command)
    add_json(command, "one object")
    add_url(command)

    command = add_command(
        commands,
        "sweep",
        _sweep,
        "clean up a queue's expired jobs and old dead jobs",
        ["alkstore sweep emails"],
        grant="worker",
        details="Expired jobs move to the dead-letter queue, and dead jobs are deleted once their "
        "retention period has passed.",
    )
    add_queue(command)
    add_json(command, "one object")
    add_url(command)

    pausing = "Jobs in flight finish and producers can still enqueue. Use resume to undo this."
    for name, run, does, details in (
        ("pause", _pause, "stop workers from claiming jobs from a queue", pausing),
        ("resume", _resume, "let workers claim jobs from a paused queue again", ""),
    ):
        example = f"alkstore {name} emails"
        command = add_command(commands, name, run, does, [example], "operator", details)
        add_queue(command)
        add_json(command, "one object")
        add_url(command)


def _enqueue(options: argparse.Namespace) -> Iterator[str]:
    stamps = given_options(options)
    if options.lines and options.unique_key is not None:
        raise Misused(
            "--unique-key cannot be combined with --lines: only the first job would be enqueued"
        )
    if options.run_at is not None and options.delay_s is not None:
        raise Misused("--run-at cannot be combined with --delay-s: pass only one of them")
    with opened(options) as store:
        jobs, queue = jobs_of(store, options), queue_name(options)
        ids: Iterable[int | None]
        if options.lines:
            del stamps["unique_key"]
            ids = enqueue_lines(store, jobs, options.payload, stamps)
        else:
            ids = [jobs.enqueue(given_payload(options.payload, store), **stamps)]
        for job_id in ids:
            if options.json:
                yield json_line({"queue": queue, "job_id": job_id})
            elif job_id is None:
                duplicate = f"a job with unique key {options.unique_key!r} is already waiting"
                print(f"alkstore: not enqueued: {duplicate}", file=sys.stderr)
            else:
                yield str(job_id)


def _cancel(options: argparse.Namespace) -> Iterable[str]:
    with opened(options) as store:
        done = jobs_of(store, options).cancel(options.job_id)
    if not done:
        raise NotThere(f"no pending or running job {options.job_id} in {what(options)}")
    if options.json:
        return [json_line({"queue": queue_name(options), "job_id": options.job_id})]
    return [f"cancelled job {options.job_id} in {printable(what(options))}"]


def _sweep(options: argparse.Namespace) -> Iterable[str]:
    expired = pruned = 0
    with opened(options) as store, Progress("jobs swept") as progress:
        for batch_expired, batch_pruned in bulk.sweep(store, queue_name(options)):
            expired += batch_expired
            pruned += batch_pruned
            progress.add(batch_expired + batch_pruned)
    if not expired + pruned and is_interactive():
        warn_if_unknown_queue(options)
    if options.json:
        swept = {"queue": queue_name(options), "expired": expired, "pruned": pruned}
        return [json_line(swept)]
    return [
        f"expired jobs moved to the dead-letter queue: {expired}; old dead jobs deleted: {pruned}"
    ]


def _pause(options: argparse.Namespace) -> Iterable[str]:
    with opened(options) as store:
        done = jobs_of(store, options).pause()
    warn_if_unknown_queue(options, always=True)
    return [_switched(options, True, "paused {}" if done else "{} was already paused")]


def _resume(options: argparse.Namespace) -> Iterable[str]:
    with opened(options) as store:
        done = jobs_of(store, options).resume()
    if not done:
        warn_if_unknown_queue(options, always=True)
    return [_switched(options, False, "resumed {}" if done else "{} was not paused")]


def _switched(options: argparse.Namespace, paused: bool, says: str) -> str:
    if options.json:
        return json_line({"queue": queue_name(options), "paused": paused})
    return says.format(printable(what(options)))
