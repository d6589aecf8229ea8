"""The names of tenants' queues, which are `<queue>/tenant=<tenant>`. The first mark splits one."""

MARK = "/tenant="
NOTICE_TENANT = "__alkstore_notices"  # Inherits no limits.


def is_tenant(queue: str) -> bool:
    return MARK in queue


def base_queue(queue: str) -> str:
    """Return the base queue of a tenant's queue, and any other name unchanged."""
    return queue.partition(MARK)[0]


def prefix(queue: str) -> str:
    """Return the name under which the limits for each tenant of the base queue are set."""
    return base_queue(queue) + MARK


def covers(queue: str, other: str) -> bool:
    """Return True if `other` is the queue itself or the queue of one of its tenants."""
    return queue in (other, base_queue(other))


def tenant_of(queue: str) -> str | None:
    return queue.partition(MARK)[2] if is_tenant(queue) else None
