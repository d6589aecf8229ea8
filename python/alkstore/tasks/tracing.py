"""OpenTelemetry tracing for tasks. It needs the `opentelemetry-api` package."""

from ..taskcore.execution.tracing import OpenTelemetry

__all__ = ["OpenTelemetry"]
