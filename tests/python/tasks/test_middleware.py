"""The middleware hook, and tracing with the OpenTelemetry SDK."""

import asyncio
from contextlib import contextmanager, suppress

import pytest
from opentelemetry.trace import SpanKind

from alkstore import InvalidOption, Retry, Snooze
from alkstore.tasks import current_job
from alkstore.tasks.tracing import OpenTelemetry
from alkstore.testing import drain, enqueued
from tests.python.tasks.tracing import tracing as tracing


def test_middleware_surrounds_enqueueing_and_running(app):
    events = []
    task = app.task(lambda: events.append("task"), name="send")

    for name in ("outer", "inner"):

        @app.use
        @contextmanager
        def record(context, name=name):
            if context.job is None:
                context.metadata[name] = context.task
            events.append((name, context.queue, list(context.metadata)))
            yield
            events.append((name, context.job_ids or context.job.id))

    task.using(queue="mail").enqueue_batch([task.prepare()])
    assert enqueued(app.store, "mail")[0]["metadata"] == {"outer": "send", "inner": "send"}
    drain(app, queues=["mail"])
    both = ["outer", "inner"]
    assert events == [
        *(("outer", "mail", ["outer"]), ("inner", "mail", both), ("inner", [1]), ("outer", [1])),
        *(("outer", "mail", both), ("inner", "mail", both), "task", ("inner", 1), ("outer", 1)),
    ]


def test_middleware_can_suppress_a_tasks_error_but_not_a_failed_enqueue(app):
    app.use(lambda context: suppress(Exception))
    task = app.task(lambda: 1 / 0)
    with pytest.raises(InvalidOption):
        task.using(delay_s=-1).enqueue()
    task.enqueue()
    assert (drain(app), enqueued(task)) == (1, [])


def test_unusable_middleware_is_refused(app):
    def generator(context):
        yield

    async def awaited(context):
        yield

    for wrong, advice in [
        (generator, "decorate"),
        (awaited, "decorate"),
        (OpenTelemetry, "instance"),
    ]:
        with pytest.raises(TypeError, match=advice):
            app.use(wrong)


@pytest.mark.parametrize("is_async", [False, True])
def test_a_request_and_its_attempts_form_one_trace(app, tracing, is_async):
    tracer, finished = tracing

    def work():
        if current_job().counted_attempt == 1:
            raise Retry("no route", delay_s=0)
        tracer.start_span("query").end()

    async def awaited():
        work()

    task = app.task(awaited if is_async else work, name="mail")
    with tracer.start_as_current_span("request"):
        job_id = asyncio.run(task.aenqueue()) if is_async else task.enqueue()
    app.worker(burst=True).run()
    send, request, first, query, second = finished()
    assert [(span.name, span.kind, span.status.is_ok) for span in (send, first, second)] == [
        ("send mail", SpanKind.PRODUCER, True),
        ("process mail", SpanKind.CONSUMER, False),
        ("process mail", SpanKind.CONSUMER, True),
    ]
    for span, parent in [(send, request), (first, send), (second, send), (query, second)]:
        assert span.parent.span_id == parent.context.span_id
    assert {s.attributes["messaging.message.id"] for s in (send, first, second)} == {str(job_id)}
    assert second.attributes["alkstore.attempt"] == 2


@pytest.mark.parametrize("metadata", [None, {"trace": 1}, {"trace": {"traceparent": 1}}])
def test_a_job_without_valid_trace_headers_starts_a_trace(app, tracing, metadata):
    app.task(lambda: None, name="mail")
    app.store.queue("default").enqueue({"task": "mail", "metadata": metadata})
    drain(app)
    [span] = tracing[1]()
    assert (span.name, span.parent) == ("process mail", None)


@pytest.mark.slow
@pytest.mark.parametrize("source", ["sync", "async", "middleware"])
def test_a_snooze_is_not_a_failure(app, tracing, source, caplog):
    _, finished = tracing

    def work():
        raise Snooze(3600)

    async def awaited():
        work()

    @contextmanager
    def snooze_first(context):
        if context.job is not None:
            work()
        yield

    if source == "middleware":
        app.use(snooze_first)
    function = {"sync": work, "async": awaited, "middleware": lambda: None}[source]
    job_id = app.task(function, name="mail", max_attempts=1).enqueue()
    with caplog.at_level("INFO"):
        app.worker(burst=True).run()
    job = app.store.queue("default").get_job(job_id)
    assert (job.state, job.last_error) == ("pending", None)
    _, attempt = finished()
    assert (attempt.status.is_ok, attempt.events) == (True, ())
    assert attempt.attributes["alkstore.snoozed"] is True
    assert f"task mail (job {job_id}, attempt 1) snoozed after " in caplog.text
    assert {record.levelname for record in caplog.records} == {"INFO"}
