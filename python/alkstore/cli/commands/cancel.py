"""The `cancel` command, which deletes a pending or running job."""

from __future__ import annotations

import argparse
from collections.abc import Iterable

from ...ops.formatting import json_line, printable
from ..database import open_store
from ..errors import NotFoundError
from ..queue_names import describe_queue, queue_name, queue_or_outbox
from ..shared_arguments import Subparsers, add_command, add_job, add_json, add_url


def register(commands: Subparsers) -> None:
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


def _cancel(options: argparse.Namespace) -> Iterable[str]:
    with open_store(options) as store:
        changed = queue_or_outbox(store, options).cancel(options.job_id)
    if not changed:
        raise NotFoundError(
            f"no pending or running job {options.job_id} in {describe_queue(options)}"
        )
    if options.json:
        return [json_line({"queue": queue_name(options), "job_id": options.job_id})]
    return [f"cancelled job {options.job_id} in {printable(describe_queue(options))}"]
