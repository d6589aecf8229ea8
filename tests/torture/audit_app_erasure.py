"""The App round's check of erase_tenant. The other checks show that other tenants lose no job."""

from collections import Counter
from collections.abc import Iterator

from tests.torture.app_history import AppHistory
from tests.torture.audit_debounce import certainly_before

REQUIRED = ("finished erasures", "erased records", "erased children of other tenants' parents")


def check_erasures(history: AppHistory, stats: Counter[str]) -> Iterator[str]:
    """A finished erasure leaves nothing of the jobs that were enqueued before its first step."""
    calls = list(history.named("erase_tenant"))
    finished = [call for call in calls if call.happened and call.result is not None]
    stats["finished erasures"] += len(finished)
    for call in finished:
        # A call continues the scan of any step since the previous finished erasure.
        since = max((other.start for other in finished if other.end < call.start), default=0)
        steps = [call, *(step for step in calls if step.end >= since and step not in finished)]
        for job in filter(None, map(history.jobs.get, call.result)):
            if job.request and all(certainly_before(job.request.call, step) for step in steps):
                yield f"{job} outlived the erasure of its tenant"
    for job in filter(None, (history.jobs.get(record.id) for record in history.purged)):
        stats["erased records"] += 1
        if job.token and not job.is_erasable:
            yield f"{job} lost a history record"
    for job in history.jobs.values():
        if job.is_erasable and job.state == "cancelled" and not job.named("cancel"):
            has_run = job.parent and not job.parent.is_erasable and job.parent.logged("claimed")
            stats["erased children of other tenants' parents"] += bool(has_run)
