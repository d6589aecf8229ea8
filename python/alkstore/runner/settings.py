"""The queue settings that an application declares: history, and notices of dead jobs."""

from __future__ import annotations

import logging
from collections.abc import Collection, Iterable, Iterator
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from ..calls.arguments import split_tenant
from ..errors import AlkstoreError, is_missing_privilege
from ..store import Store
from .dead_jobs import DeadHook, default_notice_queue
from .declarations import NOTICE_TENANT

log = logging.getLogger("alkstore")


class _Change(NamedTuple):
    call: str  # the name of both the SQL call and the method of Queue
    queue: str
    value: int | str | None
    is_optional: bool = False  # a worker that may not make this change can still run

    def __str__(self) -> str:
        return f"{self.call}({_literal(self.queue)}, {_literal(self.value)})"


@dataclass
class QueueSettings:
    """A queue keeps each stored setting that is not declared here."""

    # keep_s by queue. The key None stands for all of the application's other queues.
    history: dict[str | None, int | None] = field(default_factory=dict)
    hook: DeadHook | None = None

    def notice_queues(self) -> list[str]:
        """Return the queue that the hook names, which a worker serves by default."""
        return [self.hook.notice_queue] if self.hook and self.hook.notice_queue else []

    def with_notices(
        self, queues: Iterable[str], served: Collection[str], tenants: bool = True
    ) -> list[str]:
        """Add to `served` the default notice queues that a worker would not find as tenants."""
        if self.hook is None or self.hook.function is None or self.hook.notice_queue:
            return [*served]
        own = [queue for queue in _not_inheriting([*queues, *served]) if queue in served]
        unlisted = [queue for queue in own if not tenants or split_tenant(queue)[1] is not None]
        return list(dict.fromkeys([*served, *map(default_notice_queue, unlisted)]))

    def history_of(self, queues: Iterable[str]) -> dict[str, int | None]:
        """Return the declared `keep_s` by queue, given the application's queues."""
        named = {queue: keep_s for queue, keep_s in self.history.items() if queue is not None}
        queues = _not_inheriting([*queues])
        return (dict.fromkeys(queues, self.history[None]) if None in self.history else {}) | named

    def swept(self, queues: Iterable[str], served: Iterable[str]) -> list[str]:
        """Return the queues to sweep: those that a worker serves, and any others with history."""
        return list(dict.fromkeys([*served, *self.history_of([*queues, *served])]))

    def store_in(self, store: Store, queues: Iterable[str], served: Collection[str]) -> None:
        """Store the settings for the application's queues and for those that a worker serves.

        Raises:
            AlkstoreError: The role may not change a setting of a queue in `served`.
        """
        if not self.history and self.hook is None:
            return
        # Read first, because a role with only a worker's privileges may not change a setting.
        changes = list(self._changes(store, list(dict.fromkeys([*queues, *served]))))
        for index, change in enumerate(changes):
            try:
                getattr(store.queue(change.queue), change.call)(change.value)
            except Exception as error:
                message = (
                    "the database does not have the declared queue settings, and the worker cannot "
                    f"change them: {_refusal(error)}; grant the role access with "
                    "alkstore.grant_operator, or run this as an operator: SELECT "
                ) + ", ".join(f"alkstore.{each}" for each in changes[index:])
                affected = {*served, *(split_tenant(queue)[0] for queue in served)}
                if any(each.queue in affected and not each.is_optional for each in changes[index:]):
                    raise AlkstoreError(message) from None
                log.warning("%s", message)
                return
            log.info("stored a queue setting: %s", change)

    def _changes(self, store: Store, queues: list[str]) -> Iterator[_Change]:
        try:
            rows: Any = store._execute(store._calls.queue_settings)
        except Exception as error:
            raise AlkstoreError(
                f"cannot read the queue settings: {_refusal(error)}; grant the role access with "
                "alkstore.grant_worker"
            ) from None
        history = {queue: keep_s for queue, keep_s, _ in rows}
        notices = {queue: notice_queue for queue, _, notice_queue in rows}
        for queue, keep_s in self.history_of(queues).items():
            if keep_s != history.get(queue):
                yield _Change("set_history", queue, keep_s)
        for queue in _not_inheriting(queues):
            if self.hook and (wanted := self.hook.notice_queue_of(queue)) != notices.get(queue):
                # Before 0.13.0, the default was the queue itself. The hook still runs with that.
                was_default = (notices.get(queue), wanted) == (queue, default_notice_queue(queue))
                yield _Change("set_dead_notice", queue, wanted, is_optional=was_default)


def _not_inheriting(queues: list[str]) -> list[str]:
    """Leave out the tenants of these queues. A setting of their own would hide later changes."""
    parts = zip(queues, map(split_tenant, queues), strict=True)
    return [
        queue
        for queue, (base, tenant) in parts
        if tenant is None or (base not in queues and tenant != NOTICE_TENANT)
    ]


def _refusal(error: Exception) -> str:
    """Return the message of a missing privilege, and raise any other error."""
    if not is_missing_privilege(error.__cause__ or error):
        raise error
    return str(error).splitlines()[0]


def _literal(value: int | str | None) -> str:
    if isinstance(value, str):
        return "'{}'".format(value.replace("'", "''"))
    return "NULL" if value is None else str(value)
