"""Queue limits as operators see them: how they are worded, and whether they hold a queue back."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

LIMIT_COLUMNS = ("concurrency", "rate", "per_s")
_PERIODS = {1: "second", 60: "minute", 3600: "hour", 86400: "day"}

# A worker's handlers that are busy with its other queues cannot fill this queue's slots.
USAGE_COLUMNS = ("queue", *LIMIT_COLUMNS, "has_backlog", "held_by", "handlers", "has_check_ins")
USAGE_SOURCE = """
(SELECT l.*, u.has_backlog, u.held_by, w.handlers,
   l.queue IN (SELECT queue FROM alkstore.activity) AS has_check_ins
 FROM alkstore.limits l JOIN alkstore.limit_usage u ON u.queue = l.queue
 LEFT JOIN (
   SELECT queue, sum(CASE WHEN handlers > 0 THEN handlers ELSE 0 END) AS handlers
   FROM (
     SELECT queue, handlers + busy - sum(busy) OVER (PARTITION BY worker_id) AS handlers
     FROM alkstore.workers) w
   GROUP BY queue) w ON w.queue = l.queue) limited"""


def is_held(usage: Mapping[str, Any], processing: int) -> bool:
    """Return whether a queue's limit holds its backlog, so that more workers would not help.

    `usage` is a row of USAGE_SOURCE, and `processing` is the number of running jobs. This is the
    rule of doctor's finding "held by limit", without its wait of five minutes.
    """
    if not usage["has_backlog"]:
        return False
    concurrency, handlers = usage["concurrency"], usage["handlers"]
    # A slot is free for a moment after each ack, so enough handlers count as full slots.
    if usage["held_by"] == "concurrency" or (concurrency and (handlers or 0) >= concurrency):
        return True
    # A rate can stay used up long after the last worker has stopped. Only for workers that never
    # check in is it the best sign that they are running.
    has_worker = handlers is not None or processing > 0 or not usage["has_check_ins"]
    return usage["held_by"] == "rate" and has_worker


def describe_limit(limit: Mapping[str, Any]) -> str:
    """Return a phrase such as "3 at once and 10 per second". It is empty if there is no limit."""
    parts = []
    if limit["concurrency"] is not None:
        parts.append(f"{limit['concurrency']} at once")
    if limit["rate"] is not None:
        period = _PERIODS.get(limit["per_s"], f"{limit['per_s']} seconds")
        parts.append(f"{limit['rate']} per {period}")
    return " and ".join(parts)
