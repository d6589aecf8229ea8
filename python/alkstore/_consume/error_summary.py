"""Formats an exception without its traceback, for the worker and for Django's log messages."""

from traceback import TracebackException


def format_summary(error: BaseException) -> str:
    """Return the text of `traceback.format_exception_only`, without surrounding whitespace.

    That function reads the frames of every cause, although it prints none of them.
    """
    summary = TracebackException(type(error), error, None, limit=0, compact=True)
    return "".join(summary.format_exception_only()).strip()
