"""Shows control characters in the records of the package's loggers as text.

A job's data could otherwise control a terminal. Escaping uses a filter instead of a formatter,
because the log handlers may belong to the application.
"""

from __future__ import annotations

import logging
import re
from traceback import format_exception

# Control characters except tab and newline, and the characters that reorder text.
_CONTROLS = re.compile(r"[\x00-\x08\x0b-\x1f\x7f-\x9f\u202a-\u202e\u2066-\u2069]")


def escape_controls(text: str) -> str:
    return _CONTROLS.sub(lambda match: ascii(match[0])[1:-1], text)


def escape_loggers(*names: str) -> None:
    """Filter the records of these loggers. A logger's children do not inherit its filters."""
    for name in names:
        logging.getLogger(name).addFilter(escape_record)


def escape_record(record: logging.LogRecord) -> bool:
    """A log filter that changes only records with control characters, and keeps `exc_info`."""
    try:
        if record.exc_text:
            record.exc_text = escape_controls(record.exc_text)
        elif record.exc_info and _has_controls(error := record.exc_info[1]):
            text = "".join(format_exception(record.exc_info[0], error, record.exc_info[2]))
            record.exc_text = escape_controls(text.removesuffix("\n"))  # formatters prefer it
        message = record.getMessage()
        if not message.isprintable() and _CONTROLS.search(message):
            _replace_message(record, escape_controls(message))
    except Exception:
        pass  # the log handler reports a record that cannot be formatted
    return True


def _has_controls(error: BaseException | None) -> bool:
    """Check an exception with its notes, causes and members. Frames are slow to format."""
    return error is not None and any(map(_CONTROLS.search, format_exception(error, limit=0)))


def _replace_message(record: logging.LogRecord, message: str) -> None:
    """Change only the arguments if possible, because error reporters group by the template."""
    if isinstance(record.args, tuple):
        record.args = tuple(
            escape_controls(text) if _CONTROLS.search(text := str(value)) else value
            for value in record.args
        )
    if record.getMessage() != message:
        record.msg, record.args = message, ()


def is_not_duplicate(record: logging.LogRecord) -> bool:
    """A log filter that drops those messages of Django that repeat the worker's own."""
    return not hasattr(record, "_alkstore_duplicate")
