"""Waits for jobs on Django's store."""

from typing import Any

from asgiref.sync import sync_to_async
from django.db import connections
from django.db.transaction import TransactionManagementError

from ..._calls.arguments import Duration, integer
from ..._calls.status import Status
from ...tasks.core import waiting
from .. import store
from ..database import alias
from .stored_job import read_status


def wait(queue: str | None, job_id: int, timeout_s: Duration | None) -> Status[Any]:
    """Like `tasks.core.waiting.wait`. In a transaction, the job must have ended already."""
    ended = _read_in_transaction(queue, job_id, timeout_s)
    return ended or waiting.wait(store, queue, job_id, timeout_s)


async def await_job(queue: str | None, job_id: int, timeout_s: Duration | None) -> Status[Any]:
    ended = await sync_to_async(_read_in_transaction)(queue, job_id, timeout_s)
    return ended or await waiting.await_job(store, queue, job_id, timeout_s)


def _read_in_transaction(
    queue: str | None, job_id: int, timeout_s: Duration | None
) -> Status[Any] | None:
    """Return None outside a transaction. In one, the poller would take a new job for unknown."""
    connection = connections[alias()]
    if not connection.in_atomic_block and (
        connection.connection is None or connection.get_autocommit()
    ):
        return None
    limit_s = waiting.time_limit(timeout_s)
    status = read_status(queue, integer("job_id", job_id))
    if status.state not in ("waiting", "running"):
        return status
    if limit_s == 0:
        raise TimeoutError(
            f"timed out after 0 s waiting for job {job_id}, which is still {status.state}"
        )
    raise TransactionManagementError(
        f"cannot wait for job {job_id} inside a transaction, which can hide the job from workers "
        "or block them: wait after the atomic() block. With ATOMIC_REQUESTS, decorate the view "
        "with non_atomic_requests; in a TestCase, call run_tasks() first"
    )
