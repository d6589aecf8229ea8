"""Keeps a broken standard output or standard error from failing the jobs of a worker command."""

import io
import sys
from typing import Any


def protect_output() -> None:
    """Make print() appear at once, escape what the encoding lacks, and drop what cannot be written.

    The streams are changed in place, because log handlers and Django already refer to them.
    """
    for stream in (sys.__stdout__, sys.__stderr__, sys.stdout, sys.stderr):
        if isinstance(stream, io.TextIOWrapper) and _is_open(stream):
            _drop_failed_writes(getattr(stream.buffer, "raw", stream.buffer))  # -u has no buffer
            stream.reconfigure(line_buffering=True, errors="backslashreplace")


def _is_open(stream: io.IOBase) -> bool:
    try:
        return not stream.closed
    except ValueError:  # the application has moved the buffer to another stream
        return False


def _drop_failed_writes(file: Any) -> None:
    """Each write is still tried, so the output resumes when a full disk has space again."""
    write = type(file).write

    def write_or_drop(data: bytes) -> int:
        try:
            return write(file, data) or len(data)  # a full non-blocking pipe returns None
        except OSError as error:
            if error.errno is None:  # such as a TimeoutError from the application's signal handler
                raise
            return len(data)

    file.write = write_or_drop
