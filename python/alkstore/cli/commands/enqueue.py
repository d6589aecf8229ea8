"""The `enqueue` command, which adds one job, or one per line of its input."""

from __future__ import annotations

import argparse
import sys
from collections.abc import Iterable, Iterator

from ...ops.formatting import json_line
from ..arguments import (
    Subparsers,
    add_command,
    add_json,
    add_payload_and_options,
    add_queue,
    add_url,
    job_options,
    open_store,
    queue_name,
    queue_or_outbox,
)
from ..errors import UsageError
from ..payloads import enqueue_lines, read_payload


def register(commands: Subparsers) -> None:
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
    add_payload_and_options(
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


def _enqueue(options: argparse.Namespace) -> Iterator[str]:
    job_settings = job_options(options)
    if options.lines and options.unique_key is not None:
        raise UsageError(
            "--unique-key cannot be combined with --lines: only the first job would be enqueued"
        )
    if options.run_at is not None and options.delay_s is not None:
        raise UsageError("--run-at cannot be combined with --delay-s: pass only one of them")
    with open_store(options) as store:
        jobs, queue = queue_or_outbox(store, options), queue_name(options)
        ids: Iterable[int | None]
        if options.lines:
            del job_settings["unique_key"]
            ids = enqueue_lines(store, jobs, options.payload, job_settings)
        else:
            ids = [jobs.enqueue(read_payload(options.payload, store), **job_settings)]
        for job_id in ids:
            if options.json:
                yield json_line({"queue": queue, "job_id": job_id})
            elif job_id is None:
                duplicate = f"a job with unique key {options.unique_key!r} is already waiting"
                print(f"alkstore: not enqueued: {duplicate}", file=sys.stderr)
            else:
                yield str(job_id)
