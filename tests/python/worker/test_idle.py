"""An idle worker on PostgreSQL checks its queues and their tenants with one statement."""

import time
from types import SimpleNamespace

import pytest

from alkstore import Unavailable
from alkstore._consume import claimers, failures, polls, tenant_listing
from alkstore.stop import Wakeup
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import LONG_S, running

pytestmark = pytest.mark.parametrize("engine", ["postgres"], indirect=True)


class Consumer:
    """Drives `Claimers` on a simulated clock, without notifications, and acts as its session."""

    def __init__(self, store, monkeypatch, poll_s=5):
        self.engine, self.calls = store._engine, store._calls
        self.now, self.statements, self.payloads, self.is_down = int(time.monotonic()), 0, [], False
        clock = SimpleNamespace(monotonic=lambda: self.now, time=time.time)
        for module in claimers, failures, polls, tenant_listing:
            monkeypatch.setattr(module, "time", clock)
        self.claimers = claimers.Claimers(store, ["q", "r"], Wakeup(), "w", poll_s, True)
        self.run(21)

    def execute(self, call):
        return self._send(self.engine.execute, call)

    def run_round(self, work):
        with self.engine.session() as session:
            return self._send(session.run_round, work)

    def _send(self, method, argument):
        self.statements += 1
        if self.is_down:
            raise Unavailable("down")
        return method(argument)

    def run(self, seconds):
        """Return the number of statements."""
        self.statements = 0
        for _ in range(seconds):
            self.claimers.failures.release_unseen(self)
            self.claimers.finder.find_tenants(self)
            while due := self.claimers.queues.due(self.now):
                for queue_state in self.claimers.poller.poll(self, due, will_write=False):
                    for claimed in self.claimers.claim(self, queue_state, 1):
                        self.payloads.append(claimed.job.payload)
                        claimed.job.ack()
            self.now += 1
        return self.statements


def test_an_idle_worker_sends_one_statement_every_two_seconds(store, monkeypatch):
    store.queue("q").enqueue("later", delay_s=3600)
    assert Consumer(store, monkeypatch).run(60) == 30


@pytest.mark.slow
def test_the_first_tenant_waits_two_seconds_and_later_ones_a_second(store, monkeypatch):
    consumer = Consumer(store, monkeypatch)
    store.queue("q").tenant("a").enqueue("first")
    consumer.run(2)
    assert consumer.payloads == ["first"]
    consumer.run(80)  # the tenant is forgotten
    for tenant in "bc":
        store.queue("q").tenant(tenant).enqueue(tenant)
        consumer.run(1)
    assert consumer.payloads == ["first", "b", "c"]


@pytest.mark.slow
@pytest.mark.parametrize("poll_s", [1, 5])
def test_a_job_without_a_notification_starts_within_poll_s(store, monkeypatch, poll_s):
    consumer = Consumer(store, monkeypatch, poll_s)
    store.queue("r").enqueue("job")
    consumer.run(poll_s)
    assert consumer.payloads == ["job"]


def test_an_idle_worker_notices_an_outage_and_its_end(store, monkeypatch):
    consumer = Consumer(store, monkeypatch)
    consumer.is_down = True
    consumer.run(5)
    assert not consumer.claimers.failures.claims_succeed()
    consumer.is_down = False
    consumer.run(60)
    assert consumer.claimers.failures.claims_succeed()
    assert consumer.run(10) == 5


def test_an_idle_worker_runs_notified_jobs_and_those_of_a_tenant(store, monkeypatch):
    monkeypatch.setattr(tenant_listing, "_IDLE_AFTER_S", 0)
    monkeypatch.setattr(tenant_listing, "_FIND_TENANTS_S", 0.02)
    queue, served = store.queue("q"), []
    with running(
        store, {queue: lambda job: served.append(job.tenant)}, tenants=True, poll_s=LONG_S
    ):
        queue.enqueue(1)
        until(lambda: served == [None])
        queue.tenant("a").enqueue(2)
        until(lambda: served == [None, "a"])


def test_a_queue_is_found_empty_after_its_locked_job_has_gone(store, monkeypatch):
    """A burst worker would otherwise never exit."""
    monkeypatch.setattr(tenant_listing, "_IDLE_AFTER_S", 0)
    job_id = store.queue("q").enqueue("job")
    with store.transaction() as tx:
        store.queue("q").cancel(job_id, tx=tx)
        consumer = Consumer(store, monkeypatch)
        assert not consumer.claimers.finder.found_all_empty()
    consumer.run(10)
    assert consumer.claimers.finder.found_all_empty()
