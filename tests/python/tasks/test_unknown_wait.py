"""A wait that ends with `unknown` says why that can happen."""

import asyncio

import pytest

from alkstore.tasks.core import waiting
from alkstore.testing import drain


@pytest.mark.parametrize("is_async", [False, True])
def test_a_wait_without_history_warns_once(app, caplog, monkeypatch, is_async):
    monkeypatch.setattr(waiting, "_explained_queues", set())
    task = app.task(name="empty")(lambda: None)
    job_id = task.enqueue()
    drain(app)
    for each in (task, task.using(tenant="acme")):
        if is_async:
            status = asyncio.run(each.await_job(job_id, timeout_s=60))
        else:
            status = each.wait(job_id, timeout_s=60)
        assert status.state == "unknown"
    assert caplog.text.count("turn on history") == 1
