"""Adapts the commands in hints and remedies to `manage.py alkstore`.

The package and the doctor view write `alkstore COMMAND`. Pasted like that, a command would use
ALKSTORE_URL instead of the Django project's database.
"""

import logging
import re
from collections.abc import Collection, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import NamedTuple

_QUOTED_OR_COMMAND = re.compile(
    r"""
    (?<![a-z])'[^'\n]*' | "[^"\n]*"  # a name can look like a command; after a letter, ' is no quote
    | (?P<lead>^[ ]* | ` | :[ ][ ] | --[ ] | \b(?:run:?|with|and)[ ])
      alkstore\s+(?P<name>[a-z-]+)
      # These arguments select what the project already determines.
      (?: (?<=install)[ ]URL | (?<=worker)\s+MODULE:[A-Z]+ (?:[ ]+\(in[ ]Django:[^)]*\))? )?
    """,
    re.MULTILINE | re.VERBOSE,
)


class Invocation(NamedTuple):
    """How the user has run Django's management command. All words are already quoted."""

    launcher: str  # such as "python manage.py"
    options: tuple[str, ...]  # those that select the project's settings
    commands: Collection[str]  # the names of all subcommands

    def program(self, name: str = "alkstore") -> str:
        """Return the command line of a management command, up to its own arguments."""
        return " ".join([self.launcher, name, *self.options])

    def adapt(self, text: str) -> str:
        """Rewrite the commands in a message. Never pass a job's payload, result or error."""
        return _QUOTED_OR_COMMAND.sub(self._replacement, text)

    def _replacement(self, match: re.Match[str]) -> str:
        name = match["name"]
        if name not in self.commands or name == "move":  # move names both of its databases
            return match[0]
        if name == "worker":
            return match["lead"] + self.program("alkstore_worker")
        return f"{match['lead']}{self.program()} {name}"


current_invocation: ContextVar[Invocation | None] = ContextVar("invocation", default=None)


def as_invoked(text: str) -> str:
    """Return a message whose commands reach the same database as the running command."""
    invocation = current_invocation.get()
    return text if invocation is None else invocation.adapt(text)


@contextmanager
def invoked_as(invocation: Invocation) -> Iterator[None]:
    """Adapt `as_invoked` and the package's log messages during the block."""

    def adapt_record(record: logging.LogRecord) -> bool:
        if isinstance(record.msg, str) and invocation.adapt(record.msg) != record.msg:
            record.msg, record.args = invocation.adapt(record.getMessage()), ()
        return True

    log = logging.getLogger("alkstore")
    token = current_invocation.set(invocation)
    log.addFilter(adapt_record)
    try:
        yield
    finally:
        log.removeFilter(adapt_record)
        current_invocation.reset(token)
