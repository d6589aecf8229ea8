"""Presents the doctor's findings to people. JSON, metrics and SQL use the findings' names."""

from __future__ import annotations

TITLES = {
    "bloated index": "Bloated index",
    "bloated table": "Bloated table",
    "blocked calls": "Calls waiting for a lock",
    "blocked stream": "Stream blocked by a transaction",
    "broken index": "Invalid index",
    "calendar ending": "Schedule calendar running out",
    "dead letters": "Dead jobs",
    "deadly job": "Possible poison job",
    "failing schedule": "Failing schedule",
    "falls behind": "Queue backlog",
    "flooding tenant": "Backlog from one tenant",
    "held by limit": "Held by limit",
    "idle consumer": "Idle consumer",
    "long batch": "Long-running batch",
    "long job": "Long-running job",
    "lost workers": "Expired leases",
    "misplaced tenant": "Tenant on the wrong shard",
    "missing grants": "Missing grants",
    "missing objects": "Missing objects",
    "no autovacuum": "Autovacuum disabled",
    "no worker": "No worker",
    "notify queue": "NOTIFY queue filling up",
    "old package": "Outdated package",
    "old schema": "Outdated schema",
    "old snapshot": "Old snapshot blocking vacuum",
    "open to everybody": "Privileges granted to PUBLIC",
    "overdue schedule": "Overdue schedule",
    "paused": "Paused queue",
    "paused schedule": "Paused schedule",
    "placement unfinished": "Unfinished tenant placement",
    "routers disagree": "Routers out of sync",
    "schedule ahead": "Clock set back",
    "sequence behind": "Sequence out of sync",
    "shards disagree": "Shard settings out of sync",
    "short sight": "Missing pg_monitor role",
    "silent worker": "Unresponsive worker",
    "skipped run": "Skipped run",
    "stuck worker": "Stuck worker",
    "unfinished cancel": "Partly cancelled batch",
    "unpruned": "Dead jobs past retention",
    "unpruned history": "History past retention",
    "unrunnable jobs": "Unrunnable jobs",
    "unswept": "Expired jobs not cleaned up",
    "wrong clock": "Test clock installed",
}


def title(finding: str) -> str:
    """Return the title for a finding's name. A newer schema's finding is titled by its name."""
    return TITLES.get(finding, finding[:1].upper() + finding[1:])
