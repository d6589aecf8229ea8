"""The examples of docs/guides/tracing.md do what the page says."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import closing
from types import ModuleType
from typing import Any

import pytest
import sentry_sdk
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter
from sentry_sdk.transport import Transport

from alkstore import Retry, Snooze
from alkstore.testing import drain
from tests.python.documents.guides import (
    loaded,
    read,
)

PAGE = read("guides/tracing", "python")


@pytest.fixture
def page(target: str) -> Iterator[ModuleType]:
    with loaded(PAGE, target) as page:
        yield page


def run_attempts(page: ModuleType, handler: Callable[[Any], object]) -> None:
    """Run a job that first fails, then snoozes, and then succeeds."""

    def send(job: Any) -> None:
        if job.attempt == 1:
            raise Retry("no route", delay_s=0)
        if job.attempt == 2:
            raise Snooze(0)

    assert [drain(page.store, {"welcome": handler(send)}) for _ in range(2)] == [2, 1]


def test_opentelemetry_sees_request_and_attempts_as_one_trace(page: ModuleType) -> None:
    exporter = InMemorySpanExporter()
    provider = TracerProvider()
    provider.add_span_processor(SimpleSpanProcessor(exporter))
    page.tracer = provider.get_tracer("a test")
    with page.tracer.start_as_current_span("request"):
        page.welcome("ada")
    run_attempts(page, page.traced)
    request, *attempts = exporter.get_finished_spans()
    assert [span.name for span in (request, *attempts)] == ["request", *["process welcome"] * 3]
    assert [span.attributes["attempt"] for span in attempts] == [1, 2, 2]
    assert [span.parent.span_id for span in attempts] == [request.context.span_id] * 3
    assert [span.status.is_ok for span in attempts] == [False, True, True]


def test_the_app_of_the_tasks_example_runs_tasks_without_a_configured_sdk(page: ModuleType) -> None:
    with closing(page.app):
        page.app.task(lambda: None).enqueue()
        assert drain(page.app) == 1


def test_sentry_sees_request_and_attempts_as_one_trace(page: ModuleType) -> None:
    spans: list[dict[str, Any]] = []

    class ConsumerSpy(Transport):
        def capture_envelope(self, envelope: Any) -> None:
            for item in envelope.items:
                if item.headers["type"] == "span":
                    spans.extend(item.payload.json["items"])

    with sentry_sdk.isolation_scope(), sentry_sdk.new_scope():
        sentry_sdk.init(
            "http://key@localhost/1",
            transport=ConsumerSpy,
            traces_sample_rate=1.0,
            default_integrations=False,
            auto_enabling_integrations=False,
        )
        with sentry_sdk.start_span(name="request"):
            headers = page.sentry_headers()
            page.store.queue("welcome").enqueue({"trace": headers})
        run_attempts(page, page.reported)
        sentry_sdk.flush()
        sentry_sdk.init(None)
    assert [(span["name"], span["status"]) for span in spans] == [
        *(("request", "ok"), ("process welcome", "error")),
        *[("process welcome", "ok")] * 2,
    ]
    assert len({span["trace_id"] for span in spans}) == 1
