"""Logs and spans report why an attempt failed."""

import sys

import pytest

from alkstore import InvalidOption, Retry
from tests.python.tasks.tracing import tracing

__all__ = ["tracing"]  # a fixture


def retry():
    raise Retry


@pytest.mark.parametrize(
    ("function", "kind"),
    [
        (lambda: 1 / 0, "ZeroDivisionError"),
        (lambda: sys.exit(1), "SystemExit"),
        (retry, f"{Retry.__module__}.Retry"),
    ],
)
def test_a_failed_attempt_has_an_error_type(app, tracing, function, kind):
    app.task(function, name="mail", max_attempts=1).enqueue()
    app.worker(burst=True).run()
    send, process = tracing[1]()
    assert "error.type" not in send.attributes
    assert (process.attributes["error.type"], process.status.is_ok) == (kind, False)


def test_a_failed_enqueue_has_an_error_type(app, tracing):
    with pytest.raises(InvalidOption):
        app.task(retry).using(delay_s=-1).enqueue()
    [send] = tracing[1]()
    assert send.attributes["error.type"] == f"{InvalidOption.__module__}.InvalidOption"


def test_only_a_batch_has_a_message_count(app, tracing):
    task = app.task(retry)
    for _ in range(2):
        task.using(unique_key="k").enqueue()
    task.enqueue_batch([task.prepare(), task.prepare()])
    counts = [span.attributes.get("messaging.batch.message_count") for span in tracing[1]()]
    assert counts == [None, None, 2]
