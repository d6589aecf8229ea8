"""Passes a child's log records to the worker's log handlers.

A child has the log handlers that the application sets up at import or in the initializer. It lacks
those from under the `__main__` guard. The child therefore handles each record as usual, and the
worker then passes it to the handlers that the child did not have.
"""

from __future__ import annotations

import logging
import marshal
import os
from collections.abc import Callable, Iterator
from typing import Any

from .messages import Logged

_formatter = logging.Formatter()


def log_levels() -> dict[str, int]:
    """Return the level of each enabled logger in this process, omitting the root's default."""
    levels = {logger.name: logger.level for logger in _loggers() if not logger.disabled}
    if logging.root.level == logging.WARNING:
        levels.pop(logging.root.name, None)
    return levels


def forward_logs(levels: dict[str, int], send: Callable[[Logged], None]) -> None:
    """In a child, adopt the worker's log levels and start sending records to the worker."""
    for name, level in levels.items():
        logger = logging.getLogger(name)
        logger.setLevel(level or logger.level)
        # dictConfig disables existing loggers, and a child imports alkstore before anything else.
        logger.disabled = False
    forwarder = _Forwarder(send)
    for logger in _loggers():
        if logger is logging.root or not logger.propagate:
            logger.addHandler(forwarder)


def emit(logged: Logged) -> None:
    """In the worker, write a child's record to the destinations that have not received it.

    This avoids `Logger.handle`, where error reporters such as Sentry would see the record again.
    """
    record = logging.makeLogRecord(logged.attributes)
    logger = logging.getLogger(record.name)
    if not logger.isEnabledFor(record.levelno) or not logger.filter(record):
        return
    for destination, handler in _handlers_for(record):
        if destination not in logged.destinations:
            handler.handle(record)
    if not logged.destinations and not logger.hasHandlers():
        _last_resort(record)


class _Forwarder(logging.Handler):
    def __init__(self, send: Callable[[Logged], None]) -> None:
        super().__init__()
        self._send = send
        self._pid = os.getpid()

    def emit(self, record: logging.LogRecord) -> None:
        try:
            written = [name for name, handler in _handlers_for(record) if handler is not self]
            if os.getpid() == self._pid:
                self._send(Logged(_portable_attributes(record), written))
            elif not written:  # a process that a handler forked must not write to the socket
                logging.StreamHandler().handle(record)
        except Exception:
            self.handleError(record)


def _loggers() -> list[logging.Logger]:
    named = logging.root.manager.loggerDict.copy().values()
    return [logging.root, *(logger for logger in named if isinstance(logger, logging.Logger))]


def _handlers_for(record: logging.LogRecord) -> Iterator[tuple[tuple[str, ...], logging.Handler]]:
    """Yield the handlers that accept a record, each with a name that is equal in all processes."""
    logger: logging.Logger | None = logging.getLogger(record.name)
    while logger is not None:
        for handler in logger.handlers:
            if record.levelno >= handler.level:
                stream = getattr(handler, "stream", None)
                file = getattr(handler, "baseFilename", None) or getattr(stream, "name", "")
                yield (logger.name, type(handler).__qualname__, str(file)), handler
        logger = logger.parent if logger.propagate else None


def _last_resort(record: logging.LogRecord) -> None:
    """Do what `logging` does in a program that has no log handlers."""
    if logging.lastResort and record.levelno >= logging.lastResort.level:
        logging.lastResort.handle(record)


def _portable_attributes(record: logging.LogRecord) -> dict[str, object]:
    """Return a record's attributes as built-in types, with the message and traceback as text."""
    attributes = vars(record) | {"msg": record.getMessage(), "args": None, "exc_info": None}
    if record.exc_info and not record.exc_text:
        attributes["exc_text"] = _formatter.formatException(record.exc_info)
    return {name: _portable(value) for name, value in attributes.items()}


def _portable(value: Any) -> object:
    try:
        return marshal.loads(marshal.dumps(value))
    except ValueError:
        return str(value)
