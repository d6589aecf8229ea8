"""The `doctor` command, which reports problems and their remedies."""

from __future__ import annotations

import argparse
import re
import sqlite3
import sys
from collections.abc import Iterator
from itertools import groupby
from operator import itemgetter
from shutil import get_terminal_size
from textwrap import fill, indent

from ...engines.inspection import install_command
from ...engines.sqlite.connections import has_wal_reset_bug
from ...errors import AlkstoreError, MissingObjects
from ...ops.formatting import json_line, printable
from ...ops.views import Row
from ...target import is_postgres
from ..database import open_views, resolve_target
from ..shared_arguments import Subparsers, add_command, add_json, add_url

_INDENT = "  "
# A statement and the comment after it. The separator does not count inside a quoted name.
_STATEMENT_AND_COMMENT = re.compile(r"""(?!--)((?:[^'"]|'[^']*'|"[^"]*")*?;)  (-- .*)""")


def register(commands: Subparsers) -> None:
    command = add_command(
        commands,
        "doctor",
        _doctor,
        "check for problems and show how to fix them",
        ["alkstore doctor", "alkstore doctor --json | jq -r .remedy"],
        grant="viewer",
        details="Root causes are listed first. The exit status is 1 if any problem is critical.",
    )
    add_json(command, "one line per finding")
    add_url(command)


def _doctor(options: argparse.Namespace) -> Iterator[str]:
    try:
        with open_views(options) as views:
            _, findings = views.findings()
    except MissingObjects as error:  # the doctor view may be broken or gone
        findings = _missing_object_findings(error, options.schema)
    if options.json:
        yield from map(json_line, findings)
    else:
        yield "\n\n".join(map(_format_finding, findings)) or "all is well"
        # Only on a terminal: monitoring scripts take any further output for a problem.
        if sys.stderr.isatty() and not is_postgres(resolve_target(options)):
            _note_wal_reset_bug()
    if critical := sum(finding["severity"] == "critical" for finding in findings):
        raise AlkstoreError(f"critical problems found: {critical} of {len(findings)}")


def _missing_object_findings(error: MissingObjects, schema: str) -> list[Row]:
    """Build the findings that the doctor view would report, one per kind of missing object."""
    install = install_command(schema)
    remedy = f"-- run the installer again:  {install}"
    if error.lost:
        remedy = (
            f"-- restore a backup, or continue with empty tables:  {install} --accept-data-loss"
        )
    findings = []
    for kind, objects in groupby(error.missing, itemgetter(0)):
        detail = ", ".join(name for _, name in objects)
        if kind == "table" and error.lost:
            detail += f"; the rows of {', '.join(error.lost)} are lost unless you restore a backup"
        finding = {"severity": "critical", "finding": "missing objects", "subject": kind}
        findings.append({**finding, "detail": detail, "remedy": remedy})
    return sorted(findings, key=lambda finding: finding["subject"] != "table")


def _note_wal_reset_bug() -> None:
    if has_wal_reset_bug(sqlite3.sqlite_version_info):
        note = (
            f"notice: this Python uses SQLite {sqlite3.sqlite_version}, which has the WAL-reset "
            "bug unless your distribution has patched it. In rare cases, a write during a "
            "checkpoint can corrupt the database. Upgrade every program that writes to the file "
            "to SQLite 3.51.3 or later, or to 3.50.7 or 3.44.6."
        )
        print(fill(note, get_terminal_size().columns), file=sys.stderr)


def _format_finding(finding: Row) -> str:
    """Format a finding. The remedy is neither wrapped nor truncated, so that it can be pasted."""
    # The remedy needs no escaping, because the doctor view has already escaped it.
    *fields, remedy = finding.values()
    severity, name, subject, detail = map(printable, fields)
    detail = fill(detail, get_terminal_size().columns - len(_INDENT), break_long_words=False)
    if parts := _STATEMENT_AND_COMMENT.fullmatch(remedy):
        remedy = "\n".join(parts.groups())
    return f"{severity.upper()}  {name}: {subject}\n" + indent(f"{detail}\n{remedy}", _INDENT)
