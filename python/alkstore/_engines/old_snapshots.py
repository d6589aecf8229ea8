"""Lets a job's call join a PostgreSQL transaction whose snapshot is older than a heartbeat.

At REPEATABLE READ and above, a transaction cannot change a row that has changed since its snapshot.
Running it again would not help, because the next heartbeat or progress would do the same.
"""

import logging
from collections.abc import Callable
from typing import Any

from .._calls import Call, Execute, postgres, run_script, value
from .._calls.atomic import Savepoint
from ..errors import AlkstoreError, Busy
from .adapters import sqlstate

log = logging.getLogger("alkstore")

_SERIALIZATION_FAILURE = "40001"
_HAS_SNAPSHOT = Call("SELECT current_setting('transaction_isolation') !~ 'committed'", (), value)
_SAVEPOINT = Savepoint("alkstore_job")


def execute_or_postpone(
    call: Call[Any], inside: Execute, outside: Execute, on_commit: Callable[[Any], object]
) -> Any:
    """Execute a call in the transaction or, if its snapshot prevents that, after its commit."""
    if call.locked_job is None or not inside(_HAS_SNAPSHOT):
        return inside(call)
    try:
        return run_script(_SAVEPOINT.around(call.as_script()), inside)
    except Busy as error:
        cause: Any = error.__cause__
        if sqlstate(cause) != _SERIALIZATION_FAILURE:
            raise
    queue, job_id, attempt, *_ = call.values

    def execute() -> None:
        try:
            outside(call)
        except AlkstoreError as error:  # raising would suggest that the commit has failed
            log.warning("job %d may run again, although its work has committed: %s", job_id, error)

    is_valid = outside(postgres.boolean("heartbeat", queue=queue, job_id=job_id, attempt=attempt))
    if is_valid:
        on_commit(execute)
    return is_valid
