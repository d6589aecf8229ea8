"""Performs an action once, however often and to whichever server process its form is submitted.

The first submission takes a named lock on the form's token, and keeps it for a day. When it has
finished, it stores its result as the owner of a second lock. A browser shows only the response to
its last submission, so the others wait for that result and report it too.
"""

import hashlib
import secrets
import time
from collections.abc import Callable
from contextlib import suppress
from typing import NamedTuple

from starlette.exceptions import HTTPException

from .._calls.reserved import ACTION_LOCK_PREFIX
from .._ops.views import Views
from ..errors import AlkstoreError, Unavailable
from ..store import Store

_KEEP_S = 86400
_WAIT_S = 20.0  # for the first submission's result; proxies often give up after 30 seconds
_POLL_S = 0.1


class Result(NamedTuple):
    affected: int  # jobs, claims, queues or schedules
    job_id: int = 0  # of the only job that was changed or enqueued
    is_repeat: bool = False
    run_time: str = ""  # of a schedule, that was made up


def new_token() -> str:
    return secrets.token_hex(16)


def perform_once(store: Store, views: Views, token: str, action: Callable[[], Result]) -> Result:
    """Call `action`, or return the result of an earlier call with this token.

    The token can be used again if the action has changed nothing, or has been refused.
    """
    name = ACTION_LOCK_PREFIX + hashlib.sha256(token.encode()).hexdigest()[:32]
    owner, deadline = new_token(), time.monotonic() + _WAIT_S
    while not store.acquire_lock(name, owner, _KEEP_S):
        if result := _stored_result(views, name):
            return result
        if time.monotonic() >= deadline:
            raise HTTPException(
                409,
                "This action was already submitted, so it was not repeated. It is still running, "
                "or was interrupted. Go back to see what it has changed.",
            )
        time.sleep(_POLL_S)
    try:
        result = action()
    except Unavailable:
        raise  # the action may have been committed, so the lock stays
    except Exception:
        with suppress(AlkstoreError):
            store.release_lock(name, owner)
        raise
    with suppress(AlkstoreError):  # the action has succeeded, and must be reported as such
        if result.affected:
            store.acquire_lock(f"{name}:result", f"{result.affected} {result.job_id}", _KEEP_S)
        else:
            store.release_lock(name, owner)
    return result


def _stored_result(views: Views, name: str) -> Result | None:
    sql = f"SELECT owner FROM alkstore.locks WHERE name = {views.literal(f'{name}:result')}"
    for (owner,) in [*views.rows(sql, ())]:
        affected, job_id = map(int, owner.split())
        return Result(affected, job_id, is_repeat=True)
    return None
