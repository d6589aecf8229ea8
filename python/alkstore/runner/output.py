"""The worker's log and standard output."""

from __future__ import annotations

import io
import logging
import sys

from ..engines.log_throttle import enable_loggers

_FORMAT = "%(asctime)s %(levelname)s %(message)s"


def flush_each_line() -> None:
    """Make print() appear at once, even if standard output is a pipe or a file."""
    if isinstance(sys.stdout, io.TextIOWrapper):
        sys.stdout.reconfigure(line_buffering=True)


def configure_logging(level: str | None) -> None:
    """Log to standard error, unless the application has configured logging.

    Call this after loading the application, whose own basicConfig() would otherwise do nothing.
    """
    enable_loggers()
    root = logging.getLogger()
    if level is not None:
        logging.getLogger("alkstore").setLevel(level.upper())
    if not root.handlers:
        handler = logging.StreamHandler()
        handler.addFilter(_has_no_other_handler)
        logging.basicConfig(level=(level or "info").upper(), format=_FORMAT, handlers=[handler])


def log_to_stderr(logger: logging.Logger, level: str | None) -> None:
    """Write one logger's messages to standard error, and leave all other loggers alone."""
    handler = logging.StreamHandler()
    handler.setFormatter(logging.Formatter(_FORMAT))
    logger.addHandler(handler)
    logger.setLevel((level or "info").upper())
    logger.propagate = logger.disabled = False


def _has_no_other_handler(record: logging.LogRecord) -> bool:
    """Return False for a record that a handler below the root logger has already written."""
    logger = logging.getLogger(record.name)
    while logger.parent is not None:
        if any(not isinstance(handler, logging.NullHandler) for handler in logger.handlers):
            return False
        logger = logger.parent
    return True
