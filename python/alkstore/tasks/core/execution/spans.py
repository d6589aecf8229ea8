"""OpenTelemetry tracing for tasks. It needs the `opentelemetry-api` package."""

from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager

from ...._calls.reserved import TRACE_KEY
from ....handlers import Snooze
from ....job import JobHandle
from .middleware import TaskContext

try:
    from opentelemetry import propagate, trace
    from opentelemetry.context import Context, attach, detach
except ImportError as error:
    raise ImportError(
        f"tracing requires OpenTelemetry: run pip install opentelemetry-sdk ({error})"
    ) from error


class OpenTelemetry:
    """Middleware that traces tasks: `app.use(OpenTelemetry())`.

    Each enqueue call gets a producer span, and each attempt gets a consumer span that is its child.
    The trace context and baggage are stored in the payload's metadata, under the key `trace`.
    An attempt that raises `Snooze` has the attribute `alkstore.snoozed`, and records no error.

    Args:
        tracer_provider: The provider to use instead of the global one.
    """

    def __init__(self, tracer_provider: trace.TracerProvider | None = None) -> None:
        self._tracer = trace.get_tracer("alkstore", tracer_provider=tracer_provider)

    def __call__(self, context: TaskContext) -> AbstractContextManager[None]:
        return self._send(context) if context.job is None else self._process(context, context.job)

    @contextmanager
    def _send(self, context: TaskContext) -> Iterator[None]:
        with self._span("send", trace.SpanKind.PRODUCER, context) as span:
            headers: dict[str, str] = {}
            propagate.inject(headers)
            if headers:
                context.metadata[TRACE_KEY] = headers
            yield
            if len(context.job_ids) == 1:
                span.set_attribute("messaging.message.id", str(context.job_ids[0]))
            elif len(context.job_ids) > 1:
                span.set_attribute("messaging.batch.message_count", len(context.job_ids))

    @contextmanager
    def _process(self, context: TaskContext, job: JobHandle) -> Iterator[None]:
        # Any producer can write the metadata, and invalid headers must not fail the job.
        stored = context.metadata.get(TRACE_KEY)
        items = stored.items() if isinstance(stored, dict) else ()
        headers = {key: text for key, text in items if isinstance(text, str)}
        # Without a propagator, extract() returns the context that it is given, even None.
        token = attach(propagate.extract(headers, Context()))
        snooze = None
        try:
            with self._span("process", trace.SpanKind.CONSUMER, context) as span:
                span.set_attribute("messaging.message.id", str(job.id))
                span.set_attribute("alkstore.attempt", job.counted_attempt)
                try:
                    yield
                except Snooze as raised:  # the span would record it as an error
                    span.set_attribute("alkstore.snoozed", True)
                    snooze = raised
        finally:
            detach(token)
        if snooze is not None:
            raise snooze

    @contextmanager
    def _span(
        self, operation: str, kind: trace.SpanKind, context: TaskContext
    ) -> Iterator[trace.Span]:
        attributes = {
            "messaging.system": "alkstore",
            "messaging.operation.name": operation,
            "messaging.operation.type": operation,
            "messaging.destination.name": context.queue,
            "alkstore.task": context.task,
        }
        if context.tenant is not None:
            attributes["alkstore.tenant"] = context.tenant
        name = f"{operation} {context.task}"
        with self._tracer.start_as_current_span(name, kind=kind, attributes=attributes) as span:
            try:
                yield span
            except BaseException as error:
                path = f"{type(error).__module__}.{type(error).__qualname__}"
                span.set_attribute("error.type", path.removeprefix("builtins."))
                span.set_status(trace.StatusCode.ERROR)  # the SDK sets it only for an Exception
                raise
