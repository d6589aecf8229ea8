"""Sets up the log of the commands that run a worker or a scheduler."""

from __future__ import annotations

import logging

from ..engines.retries import enable_loggers
from ..worker.log_escapes import escape_record

_FORMAT = "%(asctime)s %(levelname)s %(message)s"
FORMAT_WITHOUT_LEVEL = "%(asctime)s %(message)s"


def configure_logging(level: str | None, line_format: str = _FORMAT) -> None:
    """Log to standard error, unless the application has configured logging.

    Call this after loading the application, whose own basicConfig() would otherwise do nothing.
    """
    enable_loggers()
    root = logging.getLogger()
    if level is not None:
        logging.getLogger("alkstore").setLevel(level.upper())
    if not root.handlers:
        handler = _stderr_handler(line_format)
        handler.addFilter(_has_no_other_handler)
        logging.basicConfig(level=(level or "info").upper(), handlers=[handler])


def log_to_stderr(logger: logging.Logger, level: str | None) -> None:
    """Write one logger's messages to standard error, and leave all other loggers alone."""
    logger.addHandler(_stderr_handler(_FORMAT))
    logger.setLevel((level or "info").upper())
    logger.propagate = logger.disabled = False


def _stderr_handler(line_format: str) -> logging.Handler:
    handler = logging.StreamHandler()
    handler.setFormatter(logging.Formatter(line_format))
    handler.addFilter(escape_record)  # for the messages of the application and its libraries
    return handler


def _has_no_other_handler(record: logging.LogRecord) -> bool:
    """Return False for a record that a handler below the root logger has already written."""
    logger = logging.getLogger(record.name)
    while logger.parent is not None:
        if any(not isinstance(handler, logging.NullHandler) for handler in logger.handlers):
            return False
        logger = logger.parent
    return True
