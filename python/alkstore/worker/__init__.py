"""The worker runtime. Only the names exported here are public.

`Worker.run` starts a `Dispatcher` in its own thread. The dispatcher claims jobs into `InFlight` and
submits them to an `Executor`. Their outcomes go to the `Completer`, which the dispatcher flushes to
the database. `Heartbeats` extends the claims meanwhile.
"""

from ..job import Handler
from .handlers import HandlerLookup, Route
from .interrupted import JobInterrupted
from .loggers import escape_loggers
from .worker import Worker

__all__ = ["Handler", "HandlerLookup", "JobInterrupted", "Route", "Worker"]

escape_loggers("alkstore", "alkstore.tasks")  # at import, which child processes do too
