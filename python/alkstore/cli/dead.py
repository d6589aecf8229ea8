"""The commands revive and discard."""

from __future__ import annotations

import argparse
import sys
from collections.abc import Iterable

from ..calls import batches
from ..calls.arguments import name_text, unix_seconds
from ..errors import AlkstoreError
from ..ops import bulk
from ..ops.id_spool import id_spool
from ..ops.text import json_line, printable
from ..store import Store
from .common import (
    Commands,
    Misused,
    NotThere,
    add_command,
    add_json,
    add_queue,
    add_url,
    jobs_of,
    opened,
    queue_name,
    views,
    what,
)
from .progress import Progress
from .times import timestamp
from .typos import warn_if_unknown_queue

_SELECTION = "Select the jobs by ID, with --error and/or --before, or with --all."


def add(commands: Commands) -> None:
    command = add_command(
        commands,
        "revive",
        _act,
        "retry dead jobs, keeping their IDs and resetting their attempts",
        ["alkstore revive emails 7 8", "alkstore revive emails --error 'no route to host'"],
        grant="operator",
        details=_SELECTION,
    )
    command.set_defaults(call="revive", done="revived", yes=True)
    _add_choice(command)

    command = add_command(
        commands,
        "discard",
        _act,
        "permanently delete dead jobs",
        ["alkstore discard emails 7", "alkstore discard emails --before 2030-01-31 --yes"],
        grant="operator",
        details=f"{_SELECTION} The command asks for confirmation first.",
    )
    command.set_defaults(call="discard", done="discarded")
    command.add_argument("--yes", action="store_true", help="do not ask for confirmation")
    _add_choice(command)


def _add_choice(command: argparse.ArgumentParser) -> None:
    add_queue(command)
    command.add_argument("job_ids", metavar="ID", type=int, nargs="*", help="the IDs of dead jobs")
    command.add_argument(
        "--error", metavar="TEXT", help="select jobs whose last_error contains TEXT"
    )
    command.add_argument(
        "--before", type=timestamp, metavar="TIME", help="select jobs that died before TIME"
    )
    command.add_argument("--all", action="store_true", help="select all dead jobs in the queue")
    add_json(command, "one object")
    add_url(command)


def _act(options: argparse.Namespace) -> Iterable[str]:
    by_what_they_are = options.error is not None or options.before is not None
    if bool(options.job_ids) + by_what_they_are + options.all != 1:
        raise Misused(
            "select the jobs in exactly one way: by ID, with --error and/or --before, or with --all"
        )
    with opened(options) as store:
        count = _act_on_named(store, options) if options.job_ids else _act_on_found(store, options)
    if not count:
        warn_if_unknown_queue(options)
    if options.json:
        return [json_line({"queue": queue_name(options), options.done: count})]
    return [f"dead jobs {options.done}: {count}"]


def _act_on_named(store: Store, options: argparse.Namespace) -> int:
    """All or none: one transaction, with a statement for each batch."""
    act = getattr(jobs_of(store, options), options.call)
    _confirm(options, len(options.job_ids))
    job_ids, n = sorted(options.job_ids), batches.BATCH_SIZE
    with store.transaction() as tx:
        found = [i for at in range(0, len(job_ids), n) for i in act(job_ids[at : at + n], tx=tx)]
        if missing := sorted(set(job_ids).difference(found)):
            named = ", ".join(map(str, missing))
            raise NotThere(f"no dead job {named} in {what(options)}; no jobs were {options.done}")
    return len(found)


def _act_on_found(store: Store, options: argparse.Namespace) -> int:
    """The ids are collected first, so that jobs which die later are left alone."""
    jobs_of(store, options)  # checks the name before the search
    queue, error = queue_name(options), name_text("--error", options.error or "")
    before = unix_seconds("--before", options.before)
    with id_spool() as job_ids:
        with views(options) as view, Progress("dead jobs found", commits=False) as progress:
            job_ids.extend(progress.counted(view.dead_ids(queue, error, before)))
        _confirm(options, len(job_ids))
        with Progress(f"dead jobs {options.done}", len(job_ids)) as progress:
            for count in bulk.each(store, options.call, queue, job_ids):
                progress.add(count)
    return progress.done


def _confirm(options: argparse.Namespace, count: int) -> None:
    if count and not options.yes:
        _ask(
            f"Permanently delete {count} dead job{'' if count == 1 else 's'} from {what(options)}?"
        )


def _ask(question: str) -> None:
    print(f"{printable(question)} [y/N] ", end="", file=sys.stderr, flush=True)
    if sys.stdin.readline().strip().lower() not in ("y", "yes"):
        raise AlkstoreError(
            "no jobs were discarded; answer y, or pass --yes to skip the confirmation"
        )
