"""The App round's check of erase_tenant. The other checks show that other tenants lose no job."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator

from tests.torture.app_history import AppHistory
from tests.torture.audit_debounce import certainly_before

REQUIRED = ("finished erasures", "erased records", "erased children of other tenants' parents")


def check_erasures(history: AppHistory, stats: Counter[str]) -> Iterator[str]:
    """A finished erasure leaves nothing of the jobs that were enqueued before it."""
    for call in history.named("erase_tenant"):
        if call.happened and call.result is not None:
            stats["finished erasures"] += 1
            for job in filter(None, map(history.jobs.get, call.result)):
                if job.request and certainly_before(job.request.call, call):
                    yield f"{job} outlived the erasure of its tenant"
    for job in filter(None, (history.jobs.get(record.id) for record in history.purged)):
        stats["erased records"] += 1
        if job.token and not job.is_erasable:
            yield f"{job} lost a history record"
    for job in history.jobs.values():
        if job.is_erasable and job.state == "cancelled" and not job.named("cancel"):
            has_run = job.parent and not job.parent.is_erasable and job.parent.logged("claimed")
            stats["erased children of other tenants' parents"] += bool(has_run)
