"""Records the spans of tasks."""

import pytest
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter

from alkstore.tasks.tracing import OpenTelemetry


@pytest.fixture
def tracing(app):
    exporter, provider = InMemorySpanExporter(), TracerProvider()
    provider.add_span_processor(SimpleSpanProcessor(exporter))
    app.use(OpenTelemetry(provider))
    return provider.get_tracer("test"), exporter.get_finished_spans
