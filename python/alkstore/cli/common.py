"""What the commands share: how they are declared, and how they come to their database."""

from __future__ import annotations

import argparse
import os
import sqlite3
import sys
from collections.abc import Callable, Iterable, Sequence
from contextlib import AbstractContextManager
from shutil import get_terminal_size
from textwrap import fill
from typing import Any, TypeAlias

from ..calls.arguments import name_text, outbox_queue_name, queue_argument
from ..errors import AlkstoreError, InvalidName
from ..ops.reading import installed, reading
from ..ops.text import Column, json_line, printable, table
from ..ops.views import Row, Views
from ..outbox import Outbox
from ..queue import Queue
from ..store import Store
from ..target import is_postgres
from .durations import DURATION_HELP, duration
from .times import TIME_HELP, timestamp

Commands: TypeAlias = "argparse._SubParsersAction[argparse.ArgumentParser]"

# What a command does: it gives the texts to print, each with its lines, or raises.
Run: TypeAlias = Callable[[argparse.Namespace], Iterable[str]]

DEFAULT_SCHEMA = "alkstore"

_DENIED = "42501"  # what PostgreSQL says to a role that lacks a right


class Misused(AlkstoreError):
    """The command line is wrong, whatever the database holds; this has its own exit status."""


class NotThere(AlkstoreError):
    """The command names a job or a schedule that is not there; this has its own exit status."""


# What can be said of a job that is to be added: its type, unit and meaning.
_OPTIONS: dict[str, tuple[Callable[[str], Any], str, str]] = {
    "run_at": (timestamp, "TIME", "earliest time at which the job can be claimed (default: now)"),
    "delay_s": (duration, "DURATION", "delay before the job can be claimed (default: 0)"),
    "priority": (int, "N", "higher priorities are claimed first; may be negative (default: 0)"),
    "expires_s": (
        duration,
        "DURATION",
        "expire the job this long after it is enqueued (default: never)",
    ),
    "max_attempts": (int, "N", "attempts before the job is dead (default: 3)"),
    "start_at": (timestamp, "TIME", "time of the first run; a past time aligns the runs to it"),
    "unique_key": (str, "KEY", "skip the job if one with this key awaits its first claim"),
    "serial_key": (str, "KEY", "run jobs with the same key one at a time, in ID order"),
}


def add_command(
    commands: Commands,
    name: str,
    run: Run,
    does: str,
    examples: Sequence[str],
    grant: str | None = None,
    details: str = "",
) -> argparse.ArgumentParser:
    """Declare a command. Its arguments, and how to name its database, are still to be added.

    grant: what lets a role of PostgreSQL do it, `operator` for alkstore.grant_operator.
    details: sentences that follow the summary `does` in the command's own help.
    """
    paragraphs = [f"{does[0].upper()}{does[1:]}. {details}"]
    if grant is not None:
        paragraphs.append(
            f"On PostgreSQL, the role needs the privileges of alkstore.grant_{grant}."
        )
    command = commands.add_parser(
        name,
        help=does,
        description="\n\n".join(fill(text, 79, break_on_hyphens=False) for text in paragraphs),
        epilog="\n  ".join(["examples:", *examples]),
        formatter_class=argparse.RawDescriptionHelpFormatter,
        allow_abbrev=False,
    )
    command.set_defaults(run=run, grant=grant)
    return command


def explain_formats(command: argparse.ArgumentParser) -> None:
    """Describe DURATION and TIME in the help of a command whose options take them."""
    metavars = [action.metavar for action in command._actions]
    formats = {"DURATION": DURATION_HELP, "TIME": TIME_HELP}
    if notes := [note for metavar, note in formats.items() if metavar in metavars]:
        command.epilog = f"{fill(' '.join(notes), 79, break_on_hyphens=False)}\n\n{command.epilog}"


def add_url(command: argparse.ArgumentParser) -> None:
    """To a command and to what stands before it; neither may set what the other was given."""
    command.add_argument(
        "--url",
        default=argparse.SUPPRESS,
        metavar="TARGET",
        help="the database: an SQLite file path, an sqlite:/// or postgresql:// URL, or a libpq "
        "connection string (default: $ALKSTORE_URL)",
    )
    add_schema(command)


def add_schema(command: argparse.ArgumentParser) -> None:
    command.add_argument(
        "--schema",
        default=argparse.SUPPRESS,
        help=f"the PostgreSQL schema that holds alkstore (default: {DEFAULT_SCHEMA})",
    )


def add_target(command: argparse.ArgumentParser) -> None:
    """For a command that takes nothing else: the target without --url as well."""
    command.add_argument("target", nargs="?", metavar="TARGET", help="the database, as with --url")
    add_url(command)


def add_json(command: argparse.ArgumentParser, what: str) -> None:
    command.add_argument("--json", action="store_true", help=f"print JSON ({what})")


def add_queue(command: argparse.ArgumentParser) -> None:
    command.add_argument("queue", metavar="QUEUE", help="the name of the queue")
    command.add_argument(
        "--outbox", action="store_true", help="treat QUEUE as the name of an outbox"
    )


def add_job(command: argparse.ArgumentParser) -> None:
    add_queue(command)
    command.add_argument("job_id", metavar="ID", type=int, help="the ID of the job")


def add_options(command: argparse.ArgumentParser, *names: str) -> None:
    """A payload, and options that go with it. `options.given` has their names."""
    command.add_argument(
        "payload", metavar="JSON", help="the payload as JSON, or - to read standard input"
    )
    for name in names:
        type_, unit, means = _OPTIONS[name]
        command.add_argument(f"--{name.replace('_', '-')}", type=type_, metavar=unit, help=means)
    command.set_defaults(given=names)


def given_options(options: argparse.Namespace) -> dict[str, Any]:
    return {name: getattr(options, name) for name in options.given}


def target(options: argparse.Namespace) -> str:
    """The database that the command line names, or the environment."""
    positional: str | None = getattr(options, "target", None)
    if positional is not None and options.url is not None:
        raise Misused("the database is given twice: pass either TARGET or --url, not both")
    named = positional if options.url is None else options.url
    found: str | None = os.environ.get("ALKSTORE_URL") or None if named is None else named
    if found is None:
        raise Misused("no database given: pass --url TARGET or set ALKSTORE_URL")
    if not is_postgres(found) and options.schema != DEFAULT_SCHEMA:
        raise Misused(f"--schema {options.schema!r} applies only to PostgreSQL: omit it for SQLite")
    return found


def opened(options: argparse.Namespace) -> Store:
    return installed(target(options), options.schema)


def views(options: argparse.Namespace) -> AbstractContextManager[Views]:
    return reading(target(options), options.schema)


def listed(
    options: argparse.Namespace,
    rows: Sequence[Row],
    none: str,
    columns: Sequence[Column],
    cells: Callable[[Row], list[str]],
) -> Iterable[str]:
    """All rows of a view, as a table or for machines; `none` is said where there are none."""
    if options.json:
        return map(json_line, rows)
    return [table(columns, [*map(cells, rows)], get_terminal_size().columns) if rows else none]


def jobs_of(store: Store, options: argparse.Namespace) -> Queue | Outbox:
    """The queue to act on, or the outbox."""
    queue_name(options)
    return store.outbox(options.queue) if options.outbox else store.queue(options.queue)


def queue_name(options: argparse.Namespace) -> str:
    """The name that the database has for it; any name that text can be."""
    given = name_text(kind(options), options.queue)
    if options.outbox:
        return outbox_queue_name(given)
    if (own := queue_argument(given).get("outbox")) is not None:
        raise InvalidName(
            f"invalid_name: {given!r} is the internal name of an outbox; use {own} --outbox"
        )
    return given


def as_given(queue: str) -> str:
    """What a queue of the database is called by the commands."""
    [(kind, name)] = queue_argument(queue).items()
    return f"{name} --outbox" if kind == "outbox" else name


def what(options: argparse.Namespace) -> str:
    """How to call it in a sentence."""
    return f"{kind(options)} {options.queue}"


def kind(options: argparse.Namespace) -> str:
    return "outbox" if options.outbox else "queue"


def failures() -> tuple[type[Exception], ...]:
    """The package's errors, and what it lets pass of the drivers, such as a missing privilege."""
    psycopg = sys.modules.get("psycopg")  # which need not be installed
    return (AlkstoreError, sqlite3.Error, *([psycopg.Error] if psycopg else []))


def complaint(error: Exception, options: argparse.Namespace) -> str:
    """One of those failures as a line."""
    ours = isinstance(error, AlkstoreError)  # and so a line, in which a name may hold a break
    says = str(error) if ours else " ".join(str(error).split())
    if options.grant and getattr(error.__cause__ or error, "sqlstate", None) == _DENIED:
        says += f"; grant the role access with alkstore.grant_{options.grant}"
    return printable(f"alkstore: {says}")
