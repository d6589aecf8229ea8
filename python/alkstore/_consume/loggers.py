"""Enables the package's loggers again after `dictConfig` or `fileConfig` has disabled them.

By default, both disable every existing logger that they do not name. An application can call them
at any time, as Alembic's `env.py` does, and the failures of jobs would then go unreported.
"""

import logging

# This logger has no messages, so only a change to all loggers disables it. That tells such a change
# from an application that disables one of the other loggers on purpose. It must exist before the
# change, so `import alkstore` imports this module.
_sentinel = logging.getLogger("alkstore.unused")


def enable_loggers() -> None:
    """Enable all of the package's loggers. Their levels, handlers and filters stay as they are."""
    for name, logger in logging.root.manager.loggerDict.copy().items():
        if name.partition(".")[0] == "alkstore" and isinstance(logger, logging.Logger):
            logger.disabled = False


def restore_loggers() -> None:
    """Enable the loggers if a configuration has disabled them. This is cheap otherwise."""
    if _sentinel.disabled:
        enable_loggers()
