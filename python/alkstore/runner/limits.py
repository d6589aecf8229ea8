"""Stores the limits that an application declares, before its worker claims a job."""

from __future__ import annotations

import logging
from collections.abc import Collection
from functools import partial

from ..engines.retries import retry
from ..errors import AlkstoreError, is_missing_privilege
from ..job import Limit
from ..stop import StopToken
from ..store import Store
from .application import Application
from .declarations import NO_LIMIT

log = logging.getLogger("alkstore")


def apply_limits(application: Application, served: Collection[str], stop: StopToken) -> bool:
    """Store all declared limits, waiting for the database if necessary.

    Returns:
        False if `stop` was set first. The worker must then not run.

    Raises:
        AlkstoreError: The role may not store the limit of a queue in `served`.
    """
    for queue, limit in application.limits.items():
        known = application.task_queues
        if known and limit != NO_LIMIT and queue not in (*known, *served):
            log.warning(
                "queue %r has a limit, but no task declares that queue, so check its name; the "
                "declared queues are: %s",
                queue,
                ", ".join(known),
            )
        work = partial(_apply, application.store, queue, limit, is_served=queue in served)
        label = f"cannot set the limit of queue {queue!r}"
        if not retry(work, label, application.store._engine.log_throttled, stop):
            return False
    return True


def _apply(store: Store, queue: str, limit: Limit, *, is_served: bool) -> None:
    stored = None
    try:
        # Read first, because a role with only a worker's privileges may not call set_limit.
        stored = store.queue(queue).get_limit() or NO_LIMIT
        if stored != limit:
            store.queue(queue).set_limit(**limit._asdict())
    except Exception as error:
        if not is_missing_privilege(error.__cause__ or error):
            raise
        message = _refusal(queue, limit, stored, str(error).splitlines()[0])
        if is_served:
            raise AlkstoreError(message) from None
        log.warning("%s", message)
    else:
        if stored != limit:
            log.info("queue %s: %s (was: %s)", queue, _describe(limit), _describe(stored))
        elif limit != NO_LIMIT:
            log.info("queue %s: %s", queue, _describe(limit))


def _refusal(queue: str, limit: Limit, stored: Limit | None, reason: str) -> str:
    if stored is None:
        return (
            f"cannot read the limit of queue {queue!r}: {reason}; grant the role access with "
            "alkstore.grant_worker"
        )
    arguments = ["'{}'".format(queue.replace("'", "''"))]
    arguments += [f"{name} => {value}" for name, value in limit._asdict().items() if value]
    return (
        f"queue {queue!r} is declared with {_describe(limit)}, but the database has "
        f"{_describe(stored)}, and the worker cannot change it: {reason}; grant the role access "
        "with alkstore.grant_operator, or run this as an operator: "
        f"SELECT alkstore.set_limit({', '.join(arguments)})"
    )


def _describe(limit: Limit) -> str:
    parts = [f"{limit.concurrency} at once"] if limit.concurrency else []
    if limit.rate:
        parts.append(f"{limit.rate} per {limit.per_s} s")
    return f"a limit of {' and '.join(parts)}" if parts else "no limit"
