"""The `pause` and `resume` commands, which stop and restart claims on a queue."""

from __future__ import annotations

import argparse
from collections.abc import Iterable

from ...ops.formatting import json_line, printable
from ..database import open_store
from ..queue_names import describe_queue, queue_name, queue_or_outbox
from ..shared_arguments import Subparsers, add_command, add_json, add_queue, add_url
from ..typos import warn_if_unknown_queue


def register(commands: Subparsers) -> None:
    pause_details = (
        "Jobs in flight finish and producers can still enqueue. Use resume to undo this."
    )
    for name, run, summary, details in (
        ("pause", _pause, "stop workers from claiming jobs from a queue", pause_details),
        ("resume", _resume, "let workers claim jobs from a paused queue again", ""),
    ):
        example = f"alkstore {name} emails"
        command = add_command(commands, name, run, summary, [example], "operator", details)
        add_queue(command)
        add_json(command, "one object")
        add_url(command)


def _pause(options: argparse.Namespace) -> Iterable[str]:
    with open_store(options) as store:
        changed = queue_or_outbox(store, options).pause()
    warn_if_unknown_queue(options, always=True)
    return [_format_result(options, True, "paused {}" if changed else "{} was already paused")]


def _resume(options: argparse.Namespace) -> Iterable[str]:
    with open_store(options) as store:
        changed = queue_or_outbox(store, options).resume()
    if not changed:
        warn_if_unknown_queue(options, always=True)
    return [_format_result(options, False, "resumed {}" if changed else "{} was not paused")]


def _format_result(options: argparse.Namespace, paused: bool, template: str) -> str:
    if options.json:
        return json_line({"queue": queue_name(options), "paused": paused})
    return template.format(printable(describe_queue(options)))
