"""An inline job waits for the older job with its serial key that another thread has stored."""

import asyncio
from contextlib import suppress
from unittest.mock import patch

import pytest

from alkstore import InvalidOption
from tests.python.helpers.inline_race import second_call_overtakes


def in_transaction(app, task):
    with app.store.transaction() as tx:
        task.using(tx=tx).enqueue(1)


FIRST_CALLS = {
    "enqueue": lambda app, task: task.enqueue(1),
    "aenqueue": lambda app, task: asyncio.run(task.aenqueue(1)),
    "bulk": lambda app, task: task.enqueue_batch([task.prepare(1)]),
    "async bulk": lambda app, task: asyncio.run(task.aenqueue_batch([task.prepare(1)])),
    "batch": lambda app, task: app.task(lambda: None).after([task.prepare(1)]).enqueue(),
    "async batch": lambda app, task: asyncio.run(
        app.task(lambda: None).after([task.prepare(1)]).aenqueue()
    ),
    "commit": in_transaction,
}


@pytest.mark.sampled
@pytest.mark.parametrize("first", FIRST_CALLS)
def test_a_job_waits_for_one_that_another_thread_has_not_begun(engine_app, first):
    engine_app.inline, ran = "on_commit", []
    task = engine_app.task(lambda n: ran.append(n), name="note").using(serial_key="k")

    def second():
        task.enqueue(2)
        assert ran == [1, 2]

    second_call_overtakes(lambda: FIRST_CALLS[first](engine_app, task), second)


def test_a_rolled_back_or_failed_call_holds_up_no_other(engine_app, caplog):
    task = engine_app.task(lambda n: None).using(serial_key="k")
    task.enqueue(0)  # inline mode never runs this older job
    engine_app.inline = "on_commit"
    with suppress(InvalidOption), engine_app.store.transaction() as tx:
        task.using(tx=tx).enqueue(1)
        task.using(tx=tx, max_attempts=0).enqueue(2)
    with patch("alkstore.tasks.core.inline.jobs._POLL_S", "this call must not wait"):
        task.enqueue(3)
    assert "did not run inline" in caplog.text
