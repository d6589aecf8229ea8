"""[key-task] Each call refuses another task's key."""

import pytest

from alkstore import InvalidOption


def test_a_clash_is_refused_and_the_old_name_is_a_duplicate(store):
    queue, outbox = store.queue("q").tenant("acme"), store.outbox("o")
    calls = [
        lambda payload: queue.enqueue(payload, idempotency_key="once"),
        lambda payload: queue.enqueue(payload, unique_key="unique"),
        lambda payload: queue.replace_job("unique", payload),
        lambda payload: queue.debounce("debounced", payload, delay_s=60),
        lambda payload: outbox.enqueue(payload, unique_key="unique"),
    ]
    for call in calls:
        call({"task": "shop.charge", "args": []})
        with pytest.raises(InvalidOption, match="another task has this key"):
            call({"task": "billing.charge", "args": []})
        call({"task": "shop.charge", "args": []})
    assert len(queue.claim_batch("w", 9)) == 2  # the debounced job is not due
