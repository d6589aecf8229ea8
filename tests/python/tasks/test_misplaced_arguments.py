"""A task does not run with its defaults if its payload has the arguments in another place."""

import pytest

from alkstore.testing import drain


def run(app, keys):
    calls = []

    @app.task(name="close")
    def close(customer: int | None = None, dry_run: bool = False, timeout_s: int = 0):
        calls.append((customer, dry_run))

    job_id = app.store.queue("default").enqueue({"task": "close"} | keys)
    app.worker(burst=True).run()
    return calls, close.get_status(job_id)


@pytest.mark.parametrize(
    ("keys", "place"),
    [
        ({"customer": 7, "dry_run": True}, '"customer" beside "task"'),
        ({"args": [7], "kwargs": {}, "dry_run": True}, '"dry_run" beside "task"'),
        ({"job_id": 1, "payload": '{"task": "close", "args": [7]}'}, '"payload" beside "task"'),
        ({"arguments": [7]}, '"arguments" beside "task"'),
        ({"data": {"customer": 7}}, '"customer" within another key'),
    ],
)
def test_a_job_with_misplaced_arguments_dies(app, keys, place):
    calls, status = run(app, keys)
    assert (calls, status.state) == ([], "dead")
    assert place in status.error


@pytest.mark.parametrize(
    ("keys", "customer"),
    [
        ({"source": "trigger", "audit": {"user": 1}}, None),
        ({"args": [7], "customer": 7}, 7),
        ({"kwargs": {}, "payload": "text", "audit": {"customer": 7}}, None),
        ({"metadata": {"customer": 7}, "timeout_s": 60}, None),
    ],
)
def test_a_payload_may_have_the_applications_own_keys(app, keys, customer):
    assert run(app, keys)[0] == [(customer, False)]


@pytest.mark.parametrize(("function", "call"), [(lambda: 0, {}), (lambda a=0: 0, {"args": [1]})])
def test_a_task_that_has_all_of_its_arguments_accepts_any_key(app, function, call):
    app.task(function, name="tidy")
    app.store.queue("default").enqueue({"task": "tidy", "payload": 1, "params": [2], "a": 3} | call)
    assert drain(app) == 1
    assert app.store.queue("default").dead_jobs() == []
