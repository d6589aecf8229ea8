"""docs/recipes.md: each recipe, run as it stands there, keeps what its heading says.

The page's blocks run in its order, as one program on one database. Then the tests use what it has
defined, in many threads at once where that matters.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime, timedelta
from pathlib import Path
from threading import Barrier
from types import ModuleType, SimpleNamespace
from typing import Any
from zoneinfo import ZoneInfo

import pytest
import sentry_sdk
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter
from sentry_sdk.transport import Transport

from alkstore import Retry
from alkstore.testing import drain
from tests.python.documents.test_readme import BLOCK, run_python
from tests.python.helpers.clock import START, Clock
from tests.python.helpers.working import execute

PAGE = (Path(__file__).parents[3] / "docs" / "recipes.md").read_text()
AT_ONCE = 8


@pytest.fixture
def page(engine: str, target: str) -> Iterator[ModuleType]:
    """The page as a module, with all that it has defined."""
    page = ModuleType("page")
    for kind, block in BLOCK.findall(PAGE):
        if kind == "sql":
            for statement in block.split(";\n")[:-1]:
                execute(page.store, statement)
        else:
            assert kind == "python"
            code = block if engine == "sqlite" else block.replace("?", "%s")
            run_python(code, target, vars(page))
    with page.store:
        yield page


def at_once(function: Callable[..., Any], calls: Iterable[tuple[Any, ...]]) -> list[Any]:
    """The answers to calls, of which AT_ONCE at a time begin together."""
    barrier = Barrier(AT_ONCE)

    def call(arguments: tuple[Any, ...]) -> Any:
        barrier.wait(60)
        return function(*arguments)

    with ThreadPoolExecutor(AT_ONCE) as pool:
        return list(pool.map(call, calls))


def payloads(page: ModuleType, queue: str) -> list[Any]:
    """Of all jobs that can be claimed now."""
    return [job.payload for job in page.store.queue(queue).claim_batch("a test", 100)]


def run_twice(page: ModuleType, clock: Clock, handler: Callable[..., None], payload: Any) -> int:
    """Have a job run by a worker that loses its claim, and by the next one; its id."""
    queue = page.store.queue("run twice")
    job_id: int = queue.enqueue(payload)
    first = queue.claim_one("slow")
    clock.advance(301)
    second = queue.claim_one("next")
    handler(first)
    handler(second)
    assert queue.get_job(job_id) is None
    return job_id


def test_three_at_once(page: ModuleType) -> None:
    # Three have been claimed by the page.
    assert at_once(payloads, [(page, "pages")] * AT_ONCE) == [[]] * AT_ONCE


def test_ten_a_second(page: ModuleType) -> None:
    slept: list[float] = []
    for now in (1000.0, 1001.0, 2000.0):  # 1.4 seconds are still taken at the second one
        page.time = SimpleNamespace(time=lambda now=now: now, sleep=slept.append)
        at_once(page.send_sms, [(None,)] * 24)
    tenths = sorted(round(10 * pause_s) for pause_s in slept)
    assert tenths == sorted([*range(1, 25), *range(15, 39), *range(1, 25)])


def test_a_result_is_written_once(page: ModuleType, target: str) -> None:
    job_id = run_twice(page, Clock(target), page.add, [1, 2])
    assert execute(page.store, "SELECT job_id, payload, result FROM done") == [
        (job_id, "[1, 2]", "3")
    ]


def test_the_last_of_a_burst_replaces_the_others(page: ModuleType, target: str) -> None:
    clock = Clock(target)
    at_once(page.change, [(7, f"text {number}") for number in range(24)])
    [(body,)] = execute(page.store, "SELECT body FROM document")
    clock.advance(29)
    assert payloads(page, "index") == []
    clock.advance(1)
    assert payloads(page, "index") == [{"body": body}]


def test_a_job_that_has_begun_is_not_replaced(page: ModuleType, target: str) -> None:
    clock = Clock(target)
    page.change(7, "before")
    clock.advance(30)
    job = page.store.queue("index").claim_one("a test")
    page.change(7, "after")
    assert job.ack()
    clock.advance(30)
    assert payloads(page, "index") == [{"body": "after"}]


def test_once_a_day(page: ModuleType) -> None:
    assert payloads(page, "digests") == [{"user": 7}]
    days = ["2027-03-01"] * AT_ONCE + ["2027-03-02"] * AT_ONCE
    assert sum(at_once(page.send_digest, [(8, day) for day in days])) == 2
    assert payloads(page, "digests") == [{"user": 8}] * 2


@pytest.mark.parametrize(
    ("noon", "nights"),
    [
        ((2001, 10, 26), ["27 03:00 +0200", "28 03:00 +0100", "29 03:00 +0100"]),
        ((2002, 3, 29), ["30 03:00 +0100", "31 03:00 +0200", "01 03:00 +0200"]),
    ],
    ids=["autumn", "spring"],
)
def test_at_three_when_the_clocks_change(
    page: ModuleType, target: str, noon: tuple[int, int, int], nights: list[str]
) -> None:
    clock, now = Clock(target), START
    page.nights = page.store.queue("other nights")  # than the page has planned, for today
    due = datetime(*noon, 12, tzinfo=UTC)
    page.plan(due)
    begun = []
    for _ in nights:
        due = page.nights.next_due()
        clock.advance((due - now) // timedelta(seconds=1))
        now = due
        job = page.nights.claim_one("a test")
        page.night(job)
        page.night(job)  # as when it is tried again
        assert job.ack()
        begun.append(due.astimezone(ZoneInfo("Europe/Berlin")).strftime("%d %H:%M %z"))
    assert begun == nights


def test_the_next_job_of_a_chain_is_there_once(page: ModuleType, target: str) -> None:
    job_id = run_twice(page, Clock(target), page.fetch, None)
    assert payloads(page, "resize") == [{"path": f"/tmp/{job_id}"}]


def test_the_last_step_comes_once_when_all_are_done(page: ModuleType) -> None:
    parts = page.store.queue("parts")
    page.start(1, list(range(25)))
    dead, *others = parts.claim_batch("a test", 25)
    dead.fail()
    at_once(page.do_part, [(job,) for job in others])
    assert payloads(page, "reports") == []
    parts.revive([dead.id])
    page.do_part(parts.claim_one("a test"))
    assert payloads(page, "reports") == [{"batch": 1}]

    page.start(2, list(range(AT_ONCE)))
    at_once(page.do_part, [(job,) for job in parts.claim_batch("a test", AT_ONCE)])
    assert payloads(page, "reports") == [{"batch": 2}]


def test_the_alarm_names_dead_jobs(
    page: ModuleType, target: str, caplog: pytest.LogCaptureFixture
) -> None:
    sms = page.store.queue("sms")
    job_id = sms.enqueue(None)
    sms.claim_one("a test").fail("no credit")
    Clock(target).advance(10**10)  # long after the page has made its schedule
    page.store.fire_schedules()
    [job] = page.store.queue("alarms").claim_batch("a test", 100)
    page.alarm(job)
    assert caplog.messages == [f"sms: job {job_id} is dead: no credit"]


# -- one trace ------------------------------------------------------------------------------------


def work_twice(page: ModuleType, handler: Callable[[Any], object]) -> None:
    """Attempts of a job that fails at the first."""

    def send(job: Any) -> None:
        if job.attempt == 1:
            raise Retry("no route", delay_s=0)

    assert drain(page.store, {"welcome": handler(send)}) == 2


def test_opentelemetry_sees_request_and_attempts_as_one_trace(page: ModuleType) -> None:
    exporter = InMemorySpanExporter()
    provider = TracerProvider()
    provider.add_span_processor(SimpleSpanProcessor(exporter))
    page.tracer = provider.get_tracer("a test")
    with page.tracer.start_as_current_span("request"):
        page.welcome("ada")
    work_twice(page, page.traced)
    request, first, second = exporter.get_finished_spans()
    assert [span.name for span in (request, first, second)] == [
        *("request", "process welcome", "process welcome")
    ]
    assert [span.attributes["attempt"] for span in (first, second)] == [1, 2]
    assert [span.parent.span_id for span in (first, second)] == [request.context.span_id] * 2
    assert [span.status.is_ok for span in (first, second)] == [False, True]


def test_sentry_sees_request_and_attempts_as_one_trace(page: ModuleType) -> None:
    spans: list[dict[str, Any]] = []

    class Seen(Transport):
        def capture_envelope(self, envelope: Any) -> None:
            for item in envelope.items:
                if item.headers["type"] == "span":
                    spans.extend(item.payload.json["items"])

    with sentry_sdk.isolation_scope(), sentry_sdk.new_scope():
        sentry_sdk.init(
            "http://key@localhost/1",
            transport=Seen,
            traces_sample_rate=1.0,
            default_integrations=False,
            auto_enabling_integrations=False,
        )
        with sentry_sdk.start_span(name="request"):
            headers = page.sentry_headers()
            page.store.queue("welcome").enqueue({"trace": headers})
        work_twice(page, page.reported)
        sentry_sdk.flush()
        sentry_sdk.init(None)
    assert [(span["name"], span["status"]) for span in spans] == [
        *(("request", "ok"), ("process welcome", "error"), ("process welcome", "ok"))
    ]
    assert len({span["trace_id"] for span in spans}) == 1


def test_several_unique_keys_in_one_transaction(page: Any) -> None:
    keys = list("abcdefgh")
    at_once(page.reindex, [(keys[n:] + keys[:n],) for n in range(AT_ONCE)])
    assert [job.payload for job in page.store.queue("reindex").claim_batch("w", 99)] == keys
