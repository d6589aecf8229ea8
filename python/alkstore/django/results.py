"""Builds Django's TaskResult from a job's status and history."""

from __future__ import annotations

import re
from typing import Any

from ..calls.arguments import short_repr, split_tenant
from ..errors import is_missing_privilege
from ..runner.attempts import name_in
from . import store
from .connections import overwrite
from .declarations import declared_history
from .history import covers, declares_history, stored_history
from .stored_job import StoredJob, read_job, read_status
from .task_errors import errors_of

_STATUSES = {
    "waiting": "READY",
    "running": "RUNNING",
    "succeeded": "SUCCESSFUL",
    "dead": "FAILED",
    "cancelled": "FAILED",
}


def supports_get_result(backend: Any) -> bool:
    """True if `ALKSTORE_HISTORY` covers all of the backend's queues. This makes no query."""
    if backend.queues:
        return all(map(declares_history, backend.queues))
    return bool(declared_history().get(None))


def _find(backend: Any, result_id: object, tenant: str | None) -> StoredJob | None:
    stored = None
    if not any(declared_history().values()) and not (stored := stored_history(store)):
        raise _without_history("the task's queue")
    if not re.fullmatch(r"[1-9][0-9]{0,18}", text := str(result_id)) or int(text) >= 2**63:
        return None
    status = read_status(None, int(text))
    if status.queue is None or status.queue.startswith("_"):
        return None
    base, found_tenant = split_tenant(status.queue)
    if tenant not in (None, found_tenant) or (backend.queues and not covers(backend.queues, status.queue)):
        return None
    is_kept = status.state in ("succeeded", "cancelled") or declares_history(status.queue)
    if not (is_kept or covers(stored or stored_history(store), status.queue)):
        raise _without_history(f"queue {base!r}")
    return read_job(status)


def _without_history(queue: str) -> NotImplementedError:
    return NotImplementedError(
        f"cannot retrieve or refresh a result, because {queue} has no history: "
        "set ALKSTORE_HISTORY, for example to 86400 seconds"
    )
