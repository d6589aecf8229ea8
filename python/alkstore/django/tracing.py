"""OpenTelemetry tracing for tasks. It needs the `opentelemetry-api` package."""

from ..runner.tracing import OpenTelemetry

__all__ = ["OpenTelemetry"]
