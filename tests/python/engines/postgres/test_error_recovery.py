"""Long-running loops on PostgreSQL log transient errors and recover from them."""

import threading
import time
from collections import Counter
from typing import Any

import psycopg
import pytest

import alkstore
from alkstore import JobHandle, StopToken, Store
from alkstore._engines.postgres import connections
from tests.python.helpers.consumers import assert_no_flood
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import is_gone, running, until_heartbeat

FAILURES = 3  # how often each call fails before it succeeds

CANCELLED, IO_ERROR, NO_MEMORY, INTERNAL, READ_ONLY = "57014", "58030", "53200", "XX000", "25006"

# The errors with which each call fails, in order.
pytestmark = [
    pytest.mark.slow,
    pytest.mark.parametrize(
        "codes", [(CANCELLED, IO_ERROR, INTERNAL), (INTERNAL, NO_MEMORY, READ_ONLY)], ids="-".join
    ),
]


@pytest.fixture
def failed(codes: tuple[str, ...], monkeypatch: pytest.MonkeyPatch) -> Counter[str]:
    """How often each call has failed."""
    failed: Counter[str] = Counter()
    rows = connections.execute

    def fail_at_first(connection: Any, call: Any) -> Any:
        name = call.sql.partition("alkstore.")[2].partition("(")[0]
        ours = threading.current_thread().name.startswith(("dispatcher", "heart", "lock", "runner"))
        if ours and failed[name] < FAILURES:
            code = codes[failed[name]]
            failed[name] += 1
            raise psycopg.errors.lookup(code)("not now")
        return rows(connection, call)

    monkeypatch.setattr(connections, "execute", fail_at_first)
    return failed


def test_the_scheduler_recovers_from_transient_errors(
    store: Store, failed: Counter[str], caplog: pytest.LogCaptureFixture
) -> None:
    store.schedule("s", "@every 1s", "q", 1)
    stop = StopToken()
    runner = threading.Thread(target=store.run_schedules, args=(stop,), name="runner")
    runner.start()
    until(lambda: store.queue("q").next_due())
    assert failed["lead_schedules"] == failed["fire_schedules"] == FAILURES
    stop.set()
    runner.join(60)
    assert not runner.is_alive()
    assert_no_flood(caplog)


def test_lock_renewal_recovers_from_transient_errors(
    store: Store, failed: Counter[str], caplog: pytest.LogCaptureFixture
) -> None:
    with store.lock("l", 3) as lock:
        time.sleep(4)
        assert lock.held
    assert failed["renew_lock"] == FAILURES
    assert_no_flood(caplog)


def test_a_worker_with_heartbeats_and_an_outbox_recovers_from_transient_errors(
    store: Store, failed: Counter[str], caplog: pytest.LogCaptureFixture
) -> None:
    queue, outbox = store.queue("q", visibility_timeout_s=6), store.outbox("o")
    begun: Counter[int] = Counter()

    def handle(job: JobHandle) -> None:
        begun[job.id] += 1
        if job.payload == "long":
            until_heartbeat(queue, job.id)
        if job.payload == "bad":
            raise alkstore.Fail("for good")

    long, bad = queue.enqueue_batch(["long", "bad"])
    with running(store, {queue: handle, outbox: handle}, concurrency=3):
        with store.transaction() as tx:
            message = outbox.enqueue("message", tx=tx)
        until(lambda: is_gone(queue, long) and is_gone(outbox, message))
    assert begun == {long: 1, bad: 1, message: 1}
    assert_no_flood(caplog)
