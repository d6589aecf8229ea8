"""No job pays for a lost reply or for another job's locked row, directly or behind PgBouncer."""

from contextlib import ExitStack
from urllib.parse import urlsplit

import psycopg
import pytest

import alkstore
from alkstore import Fail, Retry, Snooze, StopToken
from alkstore.worker import dispatcher
from alkstore.worker.in_flight import InFlight
from tests.harness import pgbouncer
from tests.harness.pgbouncer import PgBouncer
from tests.harness.proxy import Proxy
from tests.harness.server import Server
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import (
    LONG_S,
    Calls,
    is_gone,
    record,
    running,
    settled,
    until_heartbeat,
    warnings,
)

pytestmark = pytest.mark.slow

no_pgbouncer = pytest.mark.skipif(pgbouncer.program() is None, reason="no pgbouncer")


@pytest.fixture(params=["direct", pytest.param("pgbouncer", marks=no_pgbouncer)])
def proxy(request, pg_url):
    with ExitStack() as stack:
        port = urlsplit(pg_url).port
        if request.param == "pgbouncer":
            port = stack.enter_context(PgBouncer(port)).port
        yield stack.enter_context(Proxy("127.0.0.1", port))


@pytest.fixture
def far(proxy, pg_url):
    """The worker's store, which is behind the proxy."""
    with alkstore.open(proxy.url(pg_url)) as store:
        yield store


@pytest.fixture
def near(pg_url):
    with alkstore.open(pg_url) as store:
        yield store


def used_attempts(queue, job_id):
    job = record(queue, job_id)
    return job.state, job.attempts - job.released


# -- Lost and late claims


def test_a_lost_reply_costs_no_attempt_and_no_slot(near, far, proxy):
    sms, charges, mail = near.queue("sms"), near.queue("charges"), near.outbox("mail")
    sms.set_limit(concurrency=1)
    jobs = [*sms.enqueue_batch(["marked", 2]), charges.enqueue("marked", max_attempts=1)]
    jobs.append(mail.enqueue("marked", max_attempts=1))
    lost, ran = [proxy.cut_reply(b"marked") for _ in range(3)], []
    handlers = dict.fromkeys(["sms", "charges", far.outbox("mail")], ran.append)
    with running(far, handlers, concurrency=4, poll_s=0.1):
        until(lambda: len(ran) == len(jobs))
    assert all(hook.caught.is_set() for hook in lost)
    assert sorted((job.id, job.counted_attempt) for job in ran) == [(id, 1) for id in jobs]


def test_lost_replies_cost_a_tenant_no_attempt_and_no_slot(near, far, proxy):
    near.queue("q").set_limit(concurrency=1, per_tenant=True)
    jobs = near.queue("q").tenant("acme").enqueue_batch(["marked", 2], max_attempts=1)
    lost, ran = [proxy.cut_reply(b"tenant=acme"), proxy.cut_reply(b"marked")], []
    with running(far, {"q": ran.append}, concurrency=2, tenants=True):
        until(lambda: len(ran) == len(jobs))
    assert all(hook.caught.is_set() for hook in lost)
    assert sorted((job.id, job.counted_attempt) for job in ran) == [(id, 1) for id in jobs]


def test_a_lost_reply_blocks_no_prefetched_key(near, far, proxy, monkeypatch):
    monkeypatch.setattr(InFlight, "_prefetch_target", lambda in_flight: 100)
    queue = near.queue("q")
    jobs = [queue.enqueue("marked", serial_key=key) for key in "abc"]
    lost, ran = proxy.cut_reply(b"marked"), []
    with running(far, {"q": ran.append}, prefetch_keys=True):
        until(lambda: is_gone(queue, *jobs))
    assert lost.caught.is_set()
    assert sorted((job.id, job.counted_attempt) for job in ran) == [(id, 1) for id in jobs]
    assert all(job.attempt > 1 for job in ran)


def test_the_claims_of_another_process_with_the_same_worker_id_are_left_alone(near, far, proxy):
    queue = near.queue("q")
    _, job_id = queue.enqueue_batch(["theirs", "marked"])
    theirs = queue.claim_one("shared")
    lost = proxy.cut_reply(b"marked")
    with running(far, {"q": lambda job: None}, worker_id="shared"):
        lost.wait()
        until(lambda: is_gone(queue, job_id))
    assert theirs.ack()


def test_a_claim_that_arrives_after_the_worker_gave_it_up_takes_no_job(near, far, proxy, gate):
    queue = near.queue("q", max_attempts=1)
    first, second = queue.enqueue_batch([1, 2])
    late = proxy.hold_request(b"claim_with_capacity").disconnect_client()
    with running(far, {"q": gate}):
        until(lambda: gate.begun == [first])
        assert b"duplicate" in late.deliver().wait_for_reply().data
        assert record(queue, second).attempts == 0
        gate.open()
        until(lambda: is_gone(queue, first, second))


def test_the_jobs_of_an_unanswered_claim_get_heartbeats(near, far, proxy):
    queue, ran = near.queue("q", max_attempts=1), []
    job_id = queue.enqueue("marked")
    held = proxy.hold_reply(b"marked")
    with running(far, {"q": ran.append}):
        held.wait()
        until_heartbeat(queue, job_id)
        held.deliver()
        until(lambda: is_gone(queue, job_id))
    assert [job.attempt for job in ran] == [1]


def test_a_reply_that_is_lost_during_a_shutdown_costs_no_attempt(near, far, proxy, monkeypatch):
    monkeypatch.setattr(dispatcher, "_LAST_FLUSH_S", LONG_S)
    queue = near.queue("q", max_attempts=1)
    job_id = queue.enqueue("marked")
    held = proxy.hold_reply(b"marked")
    with running(far, {"q": print}) as worker:
        held.wait()
        worker.stop.set()
        proxy.cut_request(b"find_claims")
        held.cut()
    assert used_attempts(queue, job_id) == ("pending", 0)


def test_a_consume_loop_gets_the_job_of_a_lost_reply(near, far, proxy):
    job_id = near.queue("q").enqueue("marked", max_attempts=1)
    lost, stop = proxy.cut_reply(b"marked"), StopToken()
    for job in far.queue("q").consume("w", stop=stop):
        assert (job.id, job.attempt, job.counted_attempt) == (job_id, 2, 1)
        stop.set()
    assert lost.caught.is_set()


# -- Open transactions


@pytest.mark.parametrize("error", [None, Retry("later", LONG_S), Fail("never"), Snooze(LONG_S)])
def test_a_locked_row_delays_only_its_own_outcome(near, far, pg_url, gate, error, caplog):
    queue = near.queue("q")
    slow = queue.enqueue("slow")

    def handle(job):
        if job.id == slow:
            gate(job)
            if error:
                raise error

    with running(far, {"q": handle}, poll_s=0.1), psycopg.connect(pg_url) as app:
        until(lambda: gate.begun)
        queue.cancel(slow, tx=app)
        gate.open()
        others = queue.enqueue_batch(range(50))
        until(lambda: is_gone(queue, *others))
        assert record(queue, slow).state == "processing"
        app.rollback()
        until(settled(queue, slow))
    assert gate.begun == [slow]
    logged = [text for text in warnings(caplog) if text.startswith(("job ", "queue "))]
    assert [text for text in logged if "failed permanently" not in text] == []


def test_a_locked_row_leaves_the_other_heartbeats_in_one_call(near, far, pg_url, gate, monkeypatch):
    monkeypatch.setattr(dispatcher, "_CANCEL_CHECK_S", 0.2)
    queue = near.queue("q")
    locked, *others = queue.enqueue_batch(range(40))
    sizes, run_round = [], far._calls.run_round

    def watched(execute, work):
        result = run_round(execute, work)
        if result.unsettled:
            sizes.append((len(work.outcomes["q"]), dict(result.unsettled)))
        return result

    monkeypatch.setattr(far._calls, "run_round", watched)
    with running(far, {"q": gate}, concurrency=40, stop_cancelled=True):
        until(lambda: len(gate.begun) == 40)
        with psycopg.connect(pg_url) as app:
            queue.cancel(locked, tx=app)
            until(lambda: sizes)
            until_heartbeat(queue, others[-1])
            app.rollback()
        assert sizes[0] == (40, {(locked, 1): "locked"})
        gate.open()


def test_an_open_limit_change_delays_only_its_own_queue(near, far, pg_url, monkeypatch):
    tenant, emails = near.queue("tenant"), near.queue("emails")
    tenant.set_limit(rate=100)
    held, sent = tenant.enqueue(1), emails.enqueue_batch(range(50))
    calls = Calls(far, monkeypatch)
    waits = "SELECT count(*) FROM pg_locks WHERE mode = 'ExclusiveLock' AND NOT granted"
    with psycopg.connect(pg_url) as app:
        tenant.set_limit(rate=200, tx=app)
        with running(far, dict.fromkeys(["tenant", "emails"], lambda job: None), poll_s=LONG_S):

            def is_done():
                assert app.execute(waits).fetchone() == (0,)
                return is_gone(emails, *sent) and calls.number["round"] >= 5

            until(is_done)
            assert record(tenant, held).attempts == 0
            app.rollback()  # this sends no notification
            until(lambda: is_gone(tenant, held))


def test_a_shutdown_repeats_a_release_whose_row_is_locked(near, far, pg_url, gate, monkeypatch):
    monkeypatch.setattr(dispatcher, "_LAST_FLUSH_S", LONG_S)
    queue, calls = near.queue("q"), Calls(far, monkeypatch)
    job_id = queue.enqueue(1)
    with running(far, {"q": gate}, drain_s=0) as worker, psycopg.connect(pg_url) as app:
        until(lambda: gate.begun)
        queue.cancel(job_id, tx=app)
        worker.stop.set()
        until(lambda: calls.number["release"])
        app.rollback()
    assert used_attempts(queue, job_id) == ("pending", 0)


# -- The server's log


def test_healthy_workers_cause_no_error_in_the_servers_log(monkeypatch):
    monkeypatch.setattr(InFlight, "_prefetch_target", lambda in_flight: 100)

    def handle(job):
        if job.payload == "acks itself":
            job.ack()
        elif job.payload == "cancels itself":
            queue.cancel(job.id)

    with Server() as server:
        alkstore.install(server.url)
        with alkstore.open(server.url) as store:
            queue, limited = store.queue("q"), store.queue("limited")
            limited.set_limit(concurrency=2)
            limited.enqueue_batch(range(50))
            for _ in range(4):
                queue.enqueue_batch([*range(200), "acks itself", "cancels itself"])
                queue.enqueue_batch([1, 2], serial_key="k")
                queue.enqueue(3, max_attempts=1)
            handlers = {"q": handle, "limited": handle}
            with running(store, handlers, concurrency=2), running(store, handlers, concurrency=2):
                until(lambda: server.psql("SELECT count(*) FROM alkstore.jobs") == "0")
        assert [line for line in server.log().splitlines() if "ERROR" in line] == []
