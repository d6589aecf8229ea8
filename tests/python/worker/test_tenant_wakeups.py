"""[tenant-wake] Notifications start tenants' jobs. These workers never poll or list on a timer."""

from collections import Counter
from contextlib import contextmanager

import psycopg
import pytest

import alkstore
from alkstore._consume import tenant_listing
from alkstore._consume.tenant_listing import TenantFinder
from alkstore._engines.notifier import TenantWakeups
from alkstore._engines.postgres import notifier
from alkstore.stop import Wakeup
from tests.python.helpers.consumers import ignore_other_transactions, listening, observer
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import LONG_S, Gate, running, warnings

IS_REQUESTED = "SELECT alkstore._wake_requested('q/tenant=') IS TRUE"


@pytest.fixture
def store(pg_url, monkeypatch):
    monkeypatch.setattr(tenant_listing, "_FIND_TENANTS_S", LONG_S)
    monkeypatch.setattr(tenant_listing, "_MAX_LISTING_SHARE", 1)
    with alkstore.open(pg_url) as store:
        yield store


@pytest.fixture
def sql(pg_url):
    with observer(pg_url) as connection:
        yield lambda *statement: connection.execute(*statement).fetchone()[0]


@pytest.fixture
def work(store, monkeypatch):
    """Run a worker, wait until it has listened and then listed tenants, and yield its listings."""
    requested, listings = [], []
    request_listing, active_tenants = TenantWakeups.request_listing, TenantFinder.active_tenants

    def request(tenants):
        request_listing(tenants)
        requested.append(tenants)

    def listed(self, session):
        listings.append(active_tenants(self, session))
        return listings[-1]

    def find_tenants(self, session, original=TenantFinder.find_tenants):
        if requested:
            original(self, session)

    monkeypatch.setattr(TenantWakeups, "request_listing", request)
    monkeypatch.setattr(TenantFinder, "active_tenants", listed)
    monkeypatch.setattr(TenantFinder, "find_tenants", find_tenants)

    @contextmanager
    def work(handler, queue="q", **options):
        with running(store, {queue: handler}, tenants=True, poll_s=LONG_S, **options):
            until(lambda: listings)
            yield listings

    return work


@pytest.mark.parametrize("base", ["q", 'é"' * 70], ids=["short", "long"])
def test_a_tenants_job_starts_without_a_listing(store, work, monkeypatch, base):
    ignore_other_transactions(monkeypatch)
    # Slow claims would count as a backlog, which mutes notifications and ends with a listing.
    monkeypatch.setattr("alkstore._engines.notifier._BACKLOG_AFTER_S", LONG_S)
    jobs = []
    with work(jobs.append, base) as listings:
        for number, tenant in enumerate(["a", "b", "a", "'\\ü\n%", "x/tenant=y"]):
            store.queue(base).tenant(tenant).enqueue(number)
            until(lambda: jobs[number:])  # noqa: B023
        assert [job.payload for job in jobs] == [0, 1, 2, 3, 4]
        assert listings == [[]]


def test_a_delayed_job_starts_when_it_is_due(store, work, monkeypatch):
    ignore_other_transactions(monkeypatch)
    jobs = []
    with work(jobs.append):
        store.queue("q").tenant("a").enqueue(1, delay_s=1)
        until(lambda: jobs)


def test_a_transaction_with_many_tenants_causes_a_listing(work, sql):
    jobs = []
    with work(jobs.append, concurrency=8):
        sql("SELECT count(alkstore.enqueue('q/tenant=' || n, '1')) FROM generate_series(1, 120) n")
        until(lambda: len(jobs) == 120)


def test_resuming_the_base_queue_starts_its_tenants(store, work):
    queue, jobs = store.queue("q"), []
    queue.pause()
    queue.tenant("a").enqueue(1)
    with work(jobs.append):
        queue.resume()
        until(lambda: jobs)


def test_invalid_payloads_are_ignored(store, work, sql, caplog):
    jobs, notify = [], "SELECT pg_notify(alkstore._private_channel(%s), %s)"
    for queue in ("other", "other/tenant=a"):
        store.queue(queue).enqueue("not ours")
    with work(jobs.append):
        for payload in ("other", "other/tenant=a", "q/tenant=", "q/tenant=" + "é" * 124, "{}"):
            sql(notify, ["q/tenant=", payload])
        sql(notify, ["q/tenant=", "q/tenant=without jobs"])
        sql(notify, ["q", "qq"])
        store.queue("q").tenant("a").enqueue(1)
        until(lambda: jobs)
    assert [job.payload for job in jobs] == [1]
    assert warnings(caplog) == []


def test_a_job_enqueued_before_the_worker_listened_is_found(work, pg_url):
    jobs = []
    with psycopg.connect(pg_url) as producer:
        producer.execute("SELECT pg_current_xact_id(), alkstore.enqueue('q/tenant=a', '1')")
        with work(jobs.append):
            producer.commit()
            until(lambda: jobs)


def test_a_job_enqueued_while_the_listener_reconnects_is_found(work, sql, pg_url):
    jobs = []
    with work(jobs.append):
        sql("SELECT set_config('alkstore.notify', 'off', false)")
        sql("SELECT alkstore.enqueue('q/tenant=a', '1')")
        sql("SELECT pg_terminate_backend(%s)", listening(pg_url))
        until(lambda: jobs)


def enqueue_until_muted(sql):
    pair = "SELECT alkstore.enqueue('q/tenant=a', '1'), alkstore.enqueue('q/tenant=b', '1')"
    until(lambda: sql(pair) and not sql(IS_REQUESTED))


def test_listings_replace_notifications_under_contention(store, work, sql, monkeypatch):
    monkeypatch.setattr(notifier, "_IS_NOTIFY_CONTENDED", b"SELECT true")
    monkeypatch.setattr(notifier, "_UNMUTE_AFTER_S", LONG_S)
    monkeypatch.setattr("alkstore._engines.notifier._BACKLOG_AFTER_S", LONG_S)
    payloads = []
    with work(lambda job: payloads.append(job.payload)):
        enqueue_until_muted(sql)
        store.queue("q").tenant("new").enqueue("muted")
        until(lambda: "muted" in payloads)
        assert not sql(IS_REQUESTED)


def test_a_worker_with_a_backlog_requests_no_notifications(store, work, sql, monkeypatch):
    monkeypatch.setattr(notifier, "_IS_NOTIFY_CONTENDED", b"SELECT false")
    gate = Gate()
    with work(gate, prefetch=0):
        enqueue_until_muted(sql)
        job_id = store.queue("q").tenant("new").enqueue(1)
        gate.open()
        until(lambda: job_id in gate.begun and sql(IS_REQUESTED))


def test_a_backlog_under_a_shared_limit_mutes_the_base_queue_too(store, work, sql, monkeypatch):
    monkeypatch.setattr(notifier, "_IS_NOTIFY_CONTENDED", b"SELECT false")
    monkeypatch.setattr(notifier, "_UNMUTE_AFTER_S", LONG_S)
    queue, payloads = store.queue("q"), []
    is_requested = "SELECT alkstore._wake_requested('q') IS TRUE"
    queue.set_shared_limit(concurrency=5)
    queue.tenant("a").enqueue_batch(["tenant"] * 50)  # with fewer, the worker can run out of jobs

    def handle(job):
        payloads.append(job.payload)
        if "base" not in payloads:
            queue.tenant("a").enqueue("tenant")

    with work(handle):
        until(lambda: not sql(IS_REQUESTED) and not sql(is_requested))
        queue.enqueue("base")
        until(lambda: "base" in payloads and sql(is_requested))


def test_notifications_give_no_extra_turns_under_a_shared_limit(store, work, sql):
    queue, order = store.queue("q"), []
    sql("SELECT alkstore.set_shared_limit('q', 1)")
    for tenant in "abc":
        queue.tenant(tenant).enqueue_batch([tenant] * 30)

    def handle(job):
        order.append(job.payload)
        queue.tenant("a").enqueue("a")

    with work(handle, concurrency=4):
        until(lambda: len(order) >= 30)
    assert all(9 <= jobs <= 11 for jobs in Counter(order[:30]).values()), order


def test_names_beyond_the_bound_become_a_listing():
    tenants, names = TenantWakeups(Wakeup()), [f"q/tenant={n}" for n in range(1500)]
    for name in names[:10] * 200:
        tenants.add(name)
    assert not tenants.needs_listing
    for name in names:
        tenants.add(name)
    assert (tenants.take(), tenants.take(), tenants.needs_listing) == (names[:1000], [], True)
