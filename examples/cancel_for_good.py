"""Cancel a batch and discard its dead jobs, so that a later bulk `revive` cannot run them.

Pass the parent's full queue name, which includes its tenant:

    cancel_for_good(app.store, finish.using(tenant="acme").queue, job_id)

On PostgreSQL, this needs `grant_operator`. It misses two kinds of dead job: those whose own parent
has already succeeded, and those added after it lists the jobs. If a step must never follow a
cancellation, also record the cancellation in your own table, and check it in that step.
"""

from alkstore import Store


def cancel_for_good(store: Store, queue: str, job_id: int) -> None:
    jobs = with_descendants(store, queue, job_id)  # first, because cancelling deletes the links
    with store.transaction():
        store.queue(queue).cancel_batch(job_id)
        for name, each_id in jobs:
            store.queue(name).discard([each_id])


def with_descendants(store: Store, queue: str, job_id: int) -> list[tuple[str, int]]:
    jobs = [(queue, job_id)]
    for child in store.queue(queue).get_children(job_id):
        jobs += with_descendants(store, child.queue, child.job_id)
    return jobs
