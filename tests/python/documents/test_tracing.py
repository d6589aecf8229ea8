"""The examples of docs/guides/tracing.md do what the page says."""

import os
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from types import ModuleType
from typing import Any

import pytest
import sentry_sdk
from opentelemetry import trace
from opentelemetry.propagators.composite import CompositePropagator
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter
from sentry_sdk.transport import Transport

from alkstore import Retry, Snooze
from alkstore.tasks import current_job
from alkstore.testing import drain
from tests.python.documents.guides import loaded, read

pytestmark = pytest.mark.slow

PAGE = read("guides/tracing", "python")
if sentry_sdk.VERSION.startswith("2."):
    [BODY] = re.findall(r"`(return sentry_sdk\..+)`", PAGE)
    PAGE = re.sub(r"(def start_trace.+\n)(    .+\n)+", rf"\1    {BODY}\n", PAGE)


@pytest.fixture
def page(target: str) -> Iterator[ModuleType]:
    with loaded(PAGE, target) as page:
        yield page


def send() -> None:
    """Fail, then snooze, and then succeed."""
    if current_job().attempt == 1:
        raise Retry("no route", delay_s=0)
    if current_job().attempt == 2:
        raise Snooze(0)


async def send_async() -> None:
    send()


def run_attempts(page: ModuleType) -> None:
    assert [drain(page.app) for _ in range(2)] == [2, 1]


def test_opentelemetry_sees_request_and_attempts_as_one_trace(
    target: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    exporter = InMemorySpanExporter()
    provider = TracerProvider()
    provider.add_span_processor(SimpleSpanProcessor(exporter))
    monkeypatch.setattr(trace, "get_tracer_provider", lambda: provider)
    with loaded(PAGE, target) as page:
        with provider.get_tracer("a test").start_as_current_span("request"):
            page.app.task(send, name="welcome").enqueue()
        run_attempts(page)
    sent, request, *attempts = exporter.get_finished_spans()
    assert [span.name for span in (sent, *attempts)] == ["send welcome", *["process welcome"] * 3]
    assert sent.parent.span_id == request.context.span_id
    assert [span.attributes["alkstore.attempt"] for span in attempts] == [1, 2, 2]
    assert [span.parent.span_id for span in attempts] == [sent.context.span_id] * 3
    assert [span.status.is_ok for span in attempts] == [False, True, True]


def test_tasks_run_without_a_configured_sdk_or_trace_headers(page: ModuleType) -> None:
    page.app.task(lambda: None, name="welcome").enqueue()
    page.app.store.queue("default").enqueue({"task": "welcome"})
    assert drain(page.app) == 2


def test_tasks_run_without_a_propagator(page: ModuleType, monkeypatch: pytest.MonkeyPatch) -> None:
    """OTEL_PROPAGATORS=none, which OpenTelemetry reads at import, makes this propagator."""
    monkeypatch.setattr(
        "opentelemetry.propagate.get_global_textmap", lambda: CompositePropagator([])
    )
    page.app.task(lambda: None, name="welcome").enqueue()
    assert drain(page.app) == 1


@pytest.mark.parametrize("function", [send, send_async])
@pytest.mark.sampled
def test_sentry_sees_request_and_attempts_as_one_trace(page: ModuleType, function: Any) -> None:
    spans: list[dict[str, Any]] = []
    errors: list[str] = []

    class ConsumerSpy(Transport):
        def capture_envelope(self, envelope: Any) -> None:
            for item in envelope.items:
                if item.headers["type"] == "span":
                    spans.extend(item.payload.json["items"])
                elif item.headers["type"] == "transaction":  # SDK 2
                    span = item.payload.json["contexts"]["trace"]
                    status = "error" if span.get("status") == "internal_error" else "ok"
                    spans.append(
                        {**span, "name": item.payload.json["transaction"], "status": status}
                    )
                elif item.headers["type"] == "event":
                    errors.append(item.payload.json["exception"]["values"][-1]["type"])

    with sentry_sdk.isolation_scope(), sentry_sdk.new_scope():
        sentry_sdk.init(
            "http://key@localhost/1",
            transport=ConsumerSpy,
            traces_sample_rate=1.0,
            default_integrations=False,
            auto_enabling_integrations=False,
        )
        with page.start_trace("request", {}):
            page.app.task(function, name="welcome").enqueue()
        run_attempts(page)
        sentry_sdk.flush()
        sentry_sdk.init(None)
    assert [(span["name"], span["status"]) for span in spans] == [
        *(("request", "ok"), ("process welcome", "error")),
        *[("process welcome", "ok")] * 2,
    ]
    assert len({span["trace_id"] for span in spans}) == 1
    assert errors == ["Retry"]


def test_the_middleware_works_with_sentry_sdk_2(tmp_path: Path) -> None:
    """Repeats the test above, because the development environment has SDK 3."""
    pip = [sys.executable, "-m", "pip", "install", "--quiet", "--no-deps", "--target", tmp_path]
    subprocess.run([*pip, "sentry-sdk>=2,<3"], check=True)
    test = f"{__file__}::{test_sentry_sees_request_and_attempts_as_one_trace.__name__}"
    command = [sys.executable, "-m", "pytest", "-q", "-m", "", "-k", "sqlite", test]
    environment = {**os.environ, "PYTHONPATH": str(tmp_path)}
    result = subprocess.run(command, env=environment, capture_output=True, text=True)
    assert "2 passed" in result.stdout, result.stdout + result.stderr
