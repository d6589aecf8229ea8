"""The jobs of one claim share converted values, but each keeps its own."""

from dataclasses import fields
from datetime import UTC, datetime

from alkstore import Job

OPTIONS = [
    {},
    {},
    {"serial_key": "a"},
    {"serial_key": "b"},
    {},
    {"max_attempts": 7},
    {"expires_s": 3600},
    {"run_at": datetime(2020, 1, 1, tzinfo=UTC)},
    {"priority": -1},
    {"priority": -1},
]


def test_each_job_of_a_batch_has_its_own_values(store):
    queue = store.queue("q")
    for number, options in enumerate(OPTIONS):
        queue.enqueue({"n": number}, **options)
    store.queue("q", visibility_timeout_s=900).enqueue({"n": len(OPTIONS)})

    jobs = queue.claim_batch("w", 100)

    assert sorted(job.payload["n"] for job in jobs) == list(range(len(OPTIONS) + 1))
    names = [each.name for each in fields(Job)] + ["serial_key"]
    for job in jobs:
        stored = queue.get_job(job.id)
        assert [getattr(job, name) for name in names] == [getattr(stored, name) for name in names]


def test_a_payload_is_decoded_once_for_each_job(store):
    queue = store.queue("q")
    queue.enqueue_batch([[], []])
    first, second = queue.claim_batch("w", 2)
    first.payload.append(1)
    assert (first.payload, second.payload) == ([1], [])
