"""Helpers for testing batched operations: batch size, call recording and dead-letter backlogs."""

from alkstore._calls import chunks, postgres, sqlite


def set_batch_size(monkeypatch, n):
    monkeypatch.setattr(chunks, "BATCH_SIZE", n)


def record_results(monkeypatch, name, before=lambda results: None):
    """Collect the result of every call of that name. `before(results)` runs ahead of each."""
    results = []

    def note(result):
        results.append(result)
        return result

    def recording(describe):
        def recorded(*arguments, **options):
            before(results)
            return describe(*arguments, **options).then(note)

        return recorded

    for calls in (postgres, sqlite):
        monkeypatch.setattr(calls, name, recording(getattr(calls, name)))
    return results


def raise_after(count, error):
    """A `before` hook that raises once `count` calls have succeeded."""

    def before(results):
        if len(results) == count:
            raise error

    return before


def bury(queue, count, error="boom"):
    """Add dead jobs to a queue that has no ready jobs. Returns their ids."""
    job_ids = queue.enqueue_batch(range(count))
    for job in queue.claim_batch("w", count):
        job.fail(error)
    return job_ids


def dead_ids(queue):
    return sorted(job.id for job in queue.dead_jobs(1000))


def add_children(store, queue, parent_id, count, child_queue="parts", always=False):
    child_ids = store.queue(child_queue).enqueue_batch(range(count))
    assert store.queue(queue).add_children(parent_id, child_queue, child_ids, always=always)
    return child_ids


def batch(store, count, queue="reports", child_queue="parts", payload="report", always=False):
    parent_id = store.queue(queue).enqueue(payload)
    return parent_id, add_children(store, queue, parent_id, count, child_queue, always)
