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
from .enqueue_lines import enqueue_lines
from .payloads import given_payload
from .progress import Progress


def add(commands: Commands) -> None:
    command = add_command(
        commands,
        "enqueue",
        _enqueue,
        "add a job and print its id",
        [
            """alkstore enqueue emails '{"to": 7}' --delay-s 60""",
            "alkstore enqueue emails - < payload.json",
            "alkstore enqueue emails - --lines < payloads.jsonl",
        ],
        grant="producer",
    )
    add_queue(command)
    add_options(
        command,
        *("delay_s", "priority", "expires_s", "max_attempts", "unique_key", "serial_key"),
    )
    command.add_argument(
        "--lines",
        action="store_true",
        help="a job for each line that is not empty; all are added, or none",
    )
    add_json(command, "an object a line for each job")
    add_url(command)

    command = add_command(
        commands,
        "cancel",
        _cancel,
        "delete a live job, also one that is being processed",
        ["alkstore cancel emails 7"],
        grant="operator",
    )
    add_job(command)
    add_json(command, "one object")
    add_url(command)

    command = add_command(
        commands,
        "sweep",
        _sweep,
        "bury the jobs of a queue that have expired, and delete dead ones past their retention",
        ["alkstore sweep emails"],
        grant="worker",
    )
    add_queue(command)
    add_json(command, "one object")
    add_url(command)

    for name, run, does in (
        ("pause", _pause, "hand out no jobs of a queue until it is resumed; all else goes on"),
        ("resume", _resume, "hand out the jobs of a paused queue again"),
    ):
        example = f"alkstore {name} emails"
        command = add_command(commands, name, run, does, [example], grant="operator")
        add_queue(command)
        add_json(command, "one object")
        add_url(command)


def _enqueue(options: argparse.Namespace) -> Iterator[str]:
    stamps = given_options(options)
    if options.lines and options.unique_key is not None:
        raise Misused("--unique-key is for one job: of --lines only the first would be added")
    with opened(options) as store:
        jobs, queue = jobs_of(store, options), queue_name(options)
        ids: Iterable[int | None]
        if options.lines:
            del stamps["unique_key"]
            ids = enqueue_lines(store, jobs, options.payload, stamps)
        else:
            ids = [jobs.enqueue(given_payload(options, store), **stamps)]
        for job_id in ids:
            if options.json:
                yield json_line({"queue": queue, "job_id": job_id})
            elif job_id is None:
                print("alkstore: none added: a job of that unique_key is waiting", file=sys.stderr)
            else:
                yield str(job_id)


def _cancel(options: argparse.Namespace) -> Iterable[str]:
    with opened(options) as store:
        done = jobs_of(store, options).cancel(options.job_id)
    if not done:
        raise NotThere(f"no live job {options.job_id} in {what(options)}")
    if options.json:
        return [json_line({"queue": queue_name(options), "job_id": options.job_id})]
    return [f"cancelled job {options.job_id} of {printable(what(options))}"]


def _sweep(options: argparse.Namespace) -> Iterable[str]:
    expired = pruned = 0
    with opened(options) as store, Progress("jobs swept") as progress:
        for batch_expired, batch_pruned in bulk.sweep(store, queue_name(options)):
            expired += batch_expired
            pruned += batch_pruned
            progress.add(batch_expired + batch_pruned)
    if options.json:
        swept = {"queue": queue_name(options), "expired": expired, "pruned": pruned}
        return [json_line(swept)]
    return [f"expired jobs buried: {expired}; dead jobs past their retention deleted: {pruned}"]


def _pause(options: argparse.Namespace) -> Iterable[str]:
    with opened(options) as store:
        done = jobs_of(store, options).pause()
    return [_switched(options, True, "paused {}" if done else "{} was paused already")]


def _resume(options: argparse.Namespace) -> Iterable[str]:
    with opened(options) as store:
        done = jobs_of(store, options).resume()
    return [_switched(options, False, "resumed {}" if done else "{} was not paused")]


def _switched(options: argparse.Namespace, paused: bool, says: str) -> str:
    if options.json:
        return json_line({"queue": queue_name(options), "paused": paused})
    return says.format(printable(what(options)))
