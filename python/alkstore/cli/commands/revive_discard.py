"""The `revive` and `discard` commands, which retry or delete dead jobs."""

from __future__ import annotations

import argparse
import sys
from collections.abc import Iterable

from ...calls import batches
from ...calls.arguments import name_text, unix_seconds
from ...errors import AlkstoreError
from ...ops import bulk
from ...ops.formatting import json_line, printable
from ...ops.id_spool import id_spool
from ...store import Store
from ..database import open_store, open_views
from ..errors import NotFoundError, UsageError
from ..progress import Progress
from ..queue_names import describe_queue, queue_name, queue_or_outbox
from ..shared_arguments import Subparsers, add_command, add_json, add_queue, add_url
from ..timestamps import timestamp
from ..typos import warn_if_unknown_queue

_SELECTION_HELP = "Select the jobs by ID, with --error and/or --before, or with --all."


def register(commands: Subparsers) -> None:
    command = add_command(
        commands,
        "revive",
        _revive_or_discard,
        "retry dead jobs, keeping their IDs and resetting their attempts",
        ["alkstore revive emails 7 8", "alkstore revive emails --error 'no route to host'"],
        grant="operator",
        details=_SELECTION_HELP,
    )
    command.set_defaults(operation="revive", past_tense="revived", yes=True)
    _add_selection(command)

    command = add_command(
        commands,
        "discard",
        _revive_or_discard,
        "permanently delete dead jobs",
        ["alkstore discard emails 7", "alkstore discard emails --before 2030-01-31 --yes"],
        grant="operator",
        details=f"{_SELECTION_HELP} The command asks for confirmation first.",
    )
    command.set_defaults(operation="discard", past_tense="discarded")
    command.add_argument("--yes", action="store_true", help="do not ask for confirmation")
    _add_selection(command)


def _add_selection(command: argparse.ArgumentParser) -> None:
    add_queue(command)
    command.add_argument("job_ids", metavar="ID", type=int, nargs="*", help="the IDs of dead jobs")
    command.add_argument(
        "--error", metavar="TEXT", help="select jobs with TEXT in their error or traceback"
    )
    command.add_argument(
        "--before", type=timestamp, metavar="TIME", help="select jobs that died before TIME"
    )
    command.add_argument("--all", action="store_true", help="select all dead jobs in the queue")
    add_json(command, "one object")
    add_url(command)


def _revive_or_discard(options: argparse.Namespace) -> Iterable[str]:
    has_filter = options.error is not None or options.before is not None
    if bool(options.job_ids) + has_filter + options.all != 1:
        raise UsageError(
            "select the jobs in exactly one way: by ID, with --error and/or --before, or with --all"
        )
    with open_store(options) as store:
        count = (
            _apply_to_ids(store, options) if options.job_ids else _apply_to_matches(store, options)
        )
    if not count:
        warn_if_unknown_queue(options)
    if options.json:
        return [json_line({"queue": queue_name(options), options.past_tense: count})]
    return [f"dead jobs {options.past_tense}: {count}"]


def _apply_to_ids(store: Store, options: argparse.Namespace) -> int:
    """Revive or discard the jobs given by ID, all or none, in one transaction."""
    apply = getattr(queue_or_outbox(store, options), options.operation)
    _confirm(options, len(options.job_ids))
    job_ids, size = sorted(options.job_ids), batches.BATCH_SIZE
    with store.transaction() as tx:
        found = [
            i
            for start in range(0, len(job_ids), size)
            for i in apply(job_ids[start : start + size], tx=tx)
        ]
        if missing := sorted(set(job_ids).difference(found)):
            missing_ids = ", ".join(map(str, missing))
            raise NotFoundError(
                f"no dead job {missing_ids} in {describe_queue(options)}; "
                f"no jobs were {options.past_tense}"
            )
    return len(found)


def _apply_to_matches(store: Store, options: argparse.Namespace) -> int:
    """Revive or discard the jobs that match the filters, committing each batch.

    The IDs are collected first, so that jobs that die later are not affected.
    """
    queue_or_outbox(store, options)  # checks the name before the search
    queue, error = queue_name(options), name_text("--error", options.error or "")
    before = unix_seconds("--before", options.before)
    with id_spool() as job_ids:
        with open_views(options) as views, Progress("dead jobs found", commits=False) as progress:
            job_ids.extend(progress.counted(views.dead_ids(queue, error, before)))
        _confirm(options, len(job_ids))
        with Progress(f"dead jobs {options.past_tense}", len(job_ids)) as progress:
            for count in bulk.revive_or_discard(store, options.operation, queue, job_ids):
                progress.add(count)
    return progress.done


def _confirm(options: argparse.Namespace, count: int) -> None:
    if count and not options.yes:
        noun = "job" if count == 1 else "jobs"
        _require_yes(f"Permanently delete {count} dead {noun} from {describe_queue(options)}?")


def _require_yes(question: str) -> None:
    print(f"{printable(question)} [y/N] ", end="", file=sys.stderr, flush=True)
    if sys.stdin.readline().strip().lower() not in ("y", "yes"):
        raise AlkstoreError(
            "no jobs were discarded; answer y, or pass --yes to skip the confirmation"
        )
