"""The exception that stops a sync handler in a child process."""

from .._attempt import Reason as Reason

_MESSAGES = {
    "timeout": "the job has reached its time limit",
    "cancelled": "the job was cancelled or its claim expired",
    "shutdown": "the worker is shutting down",
}


class JobInterrupted(SystemExit):
    """Raised inside a sync task or handler when a worker with `processes` stops it.

    The handler has `cleanup_s` seconds before its process is killed. Catching the exception does
    not change the outcome of the attempt. Because it is a `SystemExit`, `except Exception` does not
    catch it, and psycopg cancels the running query.

    Args:
        reason: `timeout`, `cancelled` (also if the claim has expired) or `shutdown`.
    """

    def __init__(self, reason: Reason) -> None:
        super().__init__(reason)
        self.reason = reason

    def __str__(self) -> str:
        return _MESSAGES.get(self.reason, self.reason)
