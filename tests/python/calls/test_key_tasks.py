"""[key-task] The error for another task's key names that task on both engines."""

import pytest

from alkstore import InvalidOption

MESSAGE = (
    "invalid_option: another task has this key: 'shop.charge'. Give each task its own keys. "
    "If the task was renamed, keep its old name until its keys are gone."
)


def test_a_clash_names_the_task_of_the_key_and_the_old_name_is_a_duplicate(store):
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
        with pytest.raises(InvalidOption) as raised:
            call({"task": "billing.charge", "args": []})
        assert str(raised.value) == MESSAGE
        call({"task": "shop.charge", "args": []})
    assert len(queue.claim_batch("w", 9)) == 2  # the debounced job is not due
