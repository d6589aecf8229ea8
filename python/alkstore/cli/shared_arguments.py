"""Helpers that declare subcommands and the arguments that several of them share."""

from __future__ import annotations

import argparse
from collections.abc import Callable, Iterable, Sequence
from textwrap import fill
from typing import Any, TypeAlias

from ..ops.durations import DURATION_HELP, duration
from .timestamps import TIME_HELP, timestamp

Subparsers: TypeAlias = "argparse._SubParsersAction[argparse.ArgumentParser]"

# A command's implementation. It returns or yields the texts to print, and raises on failure.
CommandFunction: TypeAlias = Callable[[argparse.Namespace], Iterable[str]]

DEFAULT_SCHEMA = "alkstore"


# The options of a new job or schedule, each with its parser, metavar and help text.
_JOB_OPTIONS: dict[str, tuple[Callable[[str], Any], str, str]] = {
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
    commands: Subparsers,
    name: str,
    run: CommandFunction,
    summary: str,
    examples: Sequence[str],
    grant: str | None = None,
    details: str = "",
) -> argparse.ArgumentParser:
    """Declare a subcommand and return its parser, to which the caller adds the arguments.

    grant: the privileges that a PostgreSQL role needs, such as "operator" for
    alkstore.grant_operator.

    details: sentences that follow the summary in the command's own help.
    """
    paragraphs = [f"{summary[0].upper()}{summary[1:]}. {details}"]
    if grant is not None:
        paragraphs.append(
            f"On PostgreSQL, the role needs the privileges of alkstore.grant_{grant}."
        )
    command = commands.add_parser(
        name,
        help=summary,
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
    """Add --url and --schema, which are accepted both before and after the command name.

    Their default is SUPPRESS, because a subcommand's default would overwrite a value that was given
    before the command name.
    """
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
    """Accept the database as a positional argument too, for commands that have no other."""
    command.add_argument("target", nargs="?", metavar="TARGET", help="the database, as with --url")
    add_url(command)


def add_json(command: argparse.ArgumentParser, shape: str) -> None:
    command.add_argument("--json", action="store_true", help=f"print JSON ({shape})")


def add_queue(command: argparse.ArgumentParser, *, required: bool = True) -> None:
    add_positional(command, "queue", required, metavar="QUEUE", help="the name of the queue")
    command.add_argument(
        "--outbox", action="store_true", help="treat QUEUE as the name of an outbox"
    )


def add_positional(
    command: argparse.ArgumentParser, name: str, required: bool, **settings: Any
) -> None:
    # With nargs="?", argparse would reject an option between two positional arguments.
    command.add_argument(name, **settings).required = required


def add_job(command: argparse.ArgumentParser) -> None:
    add_queue(command)
    command.add_argument("job_id", metavar="ID", type=int, help="the ID of the job")


def add_payload_and_options(command: argparse.ArgumentParser, *names: str) -> None:
    """Add the payload argument and the named job options. `job_options` returns their values."""
    command.add_argument(
        "payload", metavar="JSON", help="the payload as JSON, or - to read standard input"
    )
    for name in names:
        type_, metavar, help_text = _JOB_OPTIONS[name]
        command.add_argument(
            f"--{name.replace('_', '-')}", type=type_, metavar=metavar, help=help_text
        )
    command.set_defaults(job_option_names=names)


def job_options(options: argparse.Namespace) -> dict[str, Any]:
    return {name: getattr(options, name) for name in options.job_option_names}
