"""The command line."""

from __future__ import annotations

import argparse
import os
import re
import signal
import sys
from collections.abc import Sequence
from typing import NoReturn

from .. import __version__
from . import (
    change,
    dead,
    doctor,
    look,
    metrics,
    move,
    schedules,
    setup,
    sql,
    stats,
    streams,
    web,
    work,
)
from .common import DEFAULT_SCHEMA, Misused, NotThere, add_url, complaint, explain_formats, failures
from .output import escape_unencodable
from .payloads import QUOTING_HINT

_STATUSES = """\
Run "alkstore COMMAND --help" for a command's options and examples.

exit status:
  0    Success, including an empty list.
  1    The command failed, or doctor found a critical problem.
  2    The command line is invalid.
  3    The job or schedule does not exist.
  130  Interrupted by Ctrl-C. The commands work, run-schedules, metrics --listen
       and web shut down gracefully instead and exit with 0."""


def main(arguments: Sequence[str] | None = None) -> int:
    """Run a command and return the exit status.

    The status is 0 for success, 1 for a failure, 2 for a usage error, 3 if the job or schedule
    does not exist, and 130 after Ctrl-C.
    """
    _replace_closed_streams()
    escape_unencodable()
    options = parser().parse_args(arguments)
    try:
        try:
            for text in options.run(options):
                print(text)
        finally:
            sys.stdout.flush()
    except KeyboardInterrupt:
        return 128 + signal.SIGINT
    except OSError as error:
        # Python would flush once more at the end.
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
        if not isinstance(error, BrokenPipeError):  # the reader has seen enough, as `head` does
            print(f"alkstore: cannot write the output: {error.strerror}", file=sys.stderr)
        return 1
    except Exception as error:
        if not isinstance(error, failures()):
            raise
        print(complaint(error, options), file=sys.stderr)
        return 2 if isinstance(error, Misused) else 3 if isinstance(error, NotThere) else 1
    return 0


def _replace_closed_streams() -> None:
    """By the null device, for us and for what we start; a closed stream is None in Python."""
    for name, mode in (("stdin", "r"), ("stdout", "w"), ("stderr", "w")):
        if getattr(sys, name) is None:
            number = os.open(os.devnull, os.O_RDWR)  # the least that is free: the one closed
            os.set_inheritable(number, True)
            setattr(sys, name, os.fdopen(number, mode, closefd=False))


def parser() -> argparse.ArgumentParser:
    """Return the argument parser of the `alkstore` command, with all of its subcommands."""
    parser = _Parser(
        prog="alkstore",
        description="Manage alkstore, a durable job queue in PostgreSQL or SQLite.",
        epilog=_STATUSES,
        formatter_class=argparse.RawDescriptionHelpFormatter,
        allow_abbrev=False,
    )
    parser.add_argument("--version", action="version", version=f"alkstore {__version__}")
    add_url(parser)
    parser.set_defaults(url=None, schema=DEFAULT_SCHEMA)
    commands = parser.add_subparsers(required=True, metavar="COMMAND")
    groups = (
        sql,
        setup,
        work,
        doctor,
        stats,
        web,
        look,
        change,
        dead,
        schedules,
        streams,
        metrics,
        move,
    )
    for group in groups:
        group.add(commands)
    for command in commands.choices.values():
        explain_formats(command)
    return parser


class _Parser(argparse.ArgumentParser):
    def error(self, message: str) -> NoReturn:
        """Without a URL that stands in a wrong place: it may hold a password."""
        message = re.sub(r"(://|password\s*=).*", r"\1…", message, flags=re.DOTALL)
        if re.match(r"unrecognized arguments: (?!-).*(?:[]}]|\w:(?!//))", message):
            message += f"; {QUOTING_HINT}"  # the shell has split a payload into several arguments
        super().error(message)
