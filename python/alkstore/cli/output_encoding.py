"""The encoding of standard output."""

from __future__ import annotations

import io
import sys


def escape_unencodable() -> None:
    """Print an escape for each character that the locale's encoding lacks, instead of failing."""
    if isinstance(sys.stdout, io.TextIOWrapper):
        sys.stdout.reconfigure(errors="backslashreplace")


def use_utf8() -> None:
    """Write UTF-8 with LF line ends on every platform, for formats that other programs read."""
    if isinstance(sys.stdout, io.TextIOWrapper):
        sys.stdout.reconfigure(encoding="utf-8", errors="backslashreplace", newline="\n")
