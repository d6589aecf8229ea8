"""Keeps the notices of dead jobs from handlers that would mistake them for their queue's jobs."""

from collections.abc import Callable, Mapping
from typing import Any, cast

from .._calls.arguments import may_have_tenants, notice_queue_name

# Each of these recognizes the queues of a task API whose handler users may wrap in their own.
task_queue_tests: list[Callable[[str], bool]] = []


def takes_notices[H](handler: H) -> H:
    """Mark a handler, or a class of lookups, as one that passes notices to the on_dead hook."""
    cast(Any, handler)._takes_notices = True
    return handler


def skipped_notice_queues(handlers: Mapping[str, object]) -> set[str]:
    """Return the tenants' queues that a consumer with these handlers must leave to others."""
    return {
        notice_queue_name(queue)
        for queue, handler in handlers.items()
        if may_have_tenants(queue)
        and getattr(handler, "_takes_notices", None) is not True
        and not any(is_task_queue(queue) for is_task_queue in task_queue_tests)
    } - handlers.keys()
