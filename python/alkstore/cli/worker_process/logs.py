"""Sets up the log of the commands that run a worker or a scheduler."""

import logging
import time
from functools import cache

from ..._consume.loggers import enable_loggers
from ...worker.loggers import escape_foreign_record, is_not_duplicate
from ...worker.tracebacks import Formatter

_FORMAT = "%(asctime)s %(levelname)s %(message)s"
FORMAT_WITHOUT_LEVEL = "%(asctime)s %(message)s"

_logger_named = cache(logging.getLogger)  # which takes a lock


def configure_logging(level: str | None, line_format: str = _FORMAT) -> None:
    """Log to standard error, unless the application has configured logging.

    Call this after loading the application, whose own basicConfig() would otherwise do nothing.
    """
    enable_loggers()
    root = logging.getLogger()
    if level is not None:
        logging.getLogger("alkstore").setLevel(level.upper())
    if not root.handlers:
        handler = StreamHandler(line_format)
        handler.addFilter(_has_no_other_handler)
        handler.addFilter(is_not_duplicate)
        logging.basicConfig(level=(level or "info").upper(), handlers=[handler])


def log_to_stderr(logger: logging.Logger, level: str | None) -> None:
    """Write one logger's messages to standard error, and leave all other loggers alone."""
    logger.addHandler(StreamHandler(_FORMAT))
    logger.setLevel((level or "info").upper())
    logger.propagate = logger.disabled = False


class StreamHandler(logging.StreamHandler):  # type: ignore[type-arg]
    """Writes to standard error, escapes control characters, and formats a plain line cheaply.

    It keeps the name of its base, because a worker and its child processes compare their handlers
    by class name and stream to write each line once.
    """

    def __init__(self, line_format: str) -> None:
        super().__init__()
        self.formatter = self._own_formatter = Formatter(line_format)
        # Times are in UTC, so that --since and --before read them correctly even without the Z.
        self._own_formatter.converter = time.gmtime
        self._own_formatter.default_msec_format = "%s,%03dZ"
        self._line_format = line_format
        self._date: tuple[float | None, str] = (None, "")  # the latest second, and its text

    def format(self, record: logging.LogRecord) -> str:
        formatter = self._own_formatter
        has_traceback = record.exc_info or record.exc_text or record.stack_info
        if (
            has_traceback
            or self.formatter is not formatter
            or formatter.datefmt
            or not (message := record.getMessage()).isprintable()
        ):
            escape_foreign_record(record)
            return super().format(record)
        second, date = self._date
        if second != record.created // 1:
            date = formatter.formatTime(record, formatter.default_time_format)
            self._date = record.created // 1, date
        if formatter.default_msec_format:
            date = formatter.default_msec_format % (date, record.msecs)
        record.asctime, record.message = date, message
        return self._line_format % record.__dict__


def _has_no_other_handler(record: logging.LogRecord) -> bool:
    """Return False for a record that a handler below the root logger has already written."""
    logger = _logger_named(record.name)
    while logger.parent is not None:
        for handler in logger.handlers:
            if not isinstance(handler, logging.NullHandler):
                return False
        logger = logger.parent
    return True
