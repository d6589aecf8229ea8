"""How a worker shares its jobs among base queues and tenants, and how much work that takes."""

import sys
import time
from collections import Counter, defaultdict
from contextlib import ExitStack, contextmanager
from types import SimpleNamespace

import psycopg
import pytest

import alkstore
from alkstore import Worker
from alkstore._calls import Round, RoundResult
from alkstore._calls.reserved import NOTICE_TENANT
from alkstore._calls.rows import LIMITED, PAYLOAD, QUEUE
from alkstore._consume import polls, tenant_listing
from alkstore._consume.claimers import Claimers
from alkstore._consume.notices import takes_notices
from alkstore.stop import Wakeup
from alkstore.worker.shares import divide
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import LONG_S, running


@pytest.fixture
def asked(store, monkeypatch):
    """Counts the listings, which it makes frequent, and the queues in claims and polls."""
    counts = Counter()

    def count(owner, method, name, size):
        original = getattr(owner, method)

        def counted(self, *arguments, **options):
            counts[name] += size(arguments[1])
            return original(self, *arguments, **options)

        monkeypatch.setattr(owner, method, counted)

    count(Claimers, "request", "queues", len)
    count(polls.Poller, "_poll", "queues", len)
    count(tenant_listing.TenantFinder, "_record_listing", "listings", lambda _: 1)
    monkeypatch.setattr(tenant_listing, "_FIND_TENANTS_S", 0.02)
    monkeypatch.setattr(tenant_listing, "_MAX_LISTING_SHARE", 0.5)
    return counts


def queues_asked_during(listings, asked):
    before = asked.copy()
    until(lambda: asked["listings"] >= before["listings"] + listings)
    return asked["queues"] - before["queues"]


def fill(store, name, tenants, jobs):
    queue = store.queue(name)
    with store.transaction() as tx:
        for each in [queue.tenant(f"{n:04}") for n in range(tenants)] or [queue]:
            each.enqueue_batch(range(jobs), tx=tx)
    return queue


@contextmanager
def serving(store, *queues, **options):
    """Run a worker, and yield the queue names of the jobs that it has run."""
    served = []
    handlers = dict.fromkeys(queues, takes_notices(lambda job: served.append(job.queue)))
    with running(store, handlers, **{"tenants": True, "poll_s": LONG_S} | options):
        yield served


@pytest.mark.slow
@pytest.mark.parametrize(("tenants", "other_tenants"), [(900, 0), (100, 3)])
@pytest.mark.parametrize(
    ("concurrency", "prefetch", "jobs"), [(1, 0, 100), (50, 0, 800), (1, 20, 500), (50, 50, 1700)]
)
@pytest.mark.sampled
def test_busy_base_queues_get_equal_shares(
    store, tenants, other_tenants, concurrency, prefetch, jobs
):
    fill(store, "a", tenants, 1000 // tenants)
    fill(store, "b", other_tenants, 1000)
    with serving(store, "a", "b", concurrency=concurrency, prefetch=prefetch) as served:
        until(lambda: len(served) >= jobs)
    assert 0.45 <= sum(queue[0] == "a" for queue in served[:jobs]) / jobs <= 0.55


@pytest.mark.slow
@pytest.mark.parametrize("tenant", ["new", NOTICE_TENANT])
@pytest.mark.sampled
def test_a_new_tenant_or_a_notice_does_not_wait_for_all_other_tenants(
    store, gate, asked, monkeypatch, tenant
):
    queue = fill(store, "q", 200, 2)
    monkeypatch.setattr("alkstore.worker.dispatcher._MAX_SLEEP_S", 0.02)
    with running(store, {queue: takes_notices(gate)}, tenants=True, prefetch=0):
        until(lambda: gate.begun)
        job_id = store.queue(f"q/tenant={tenant}").enqueue(1)
        queues_asked_during(2, asked)
        gate.open()
        until(lambda: job_id in gate.begun)
    assert gate.begun.index(job_id) <= 3


@pytest.mark.slow
@pytest.mark.parametrize("concurrency", [1, 20])
@pytest.mark.sampled
def test_tenants_and_their_base_queue_take_turns_at_a_shared_slot(store, concurrency):
    fill(store, "q", 4, 10)
    fill(store, "q", 0, 10).set_shared_limit(concurrency=1)
    with serving(store, "q", concurrency=concurrency) as served:
        until(lambda: len(served) == 50)
    assert sorted(Counter(served[:40]).values()) == [8] * 5


@pytest.mark.slow
def test_tenants_take_turns_at_a_shared_rate_of_one(store):
    fill(store, "q", 3, 10).set_shared_limit(rate=1)
    with serving(store, "q", concurrency=10) as served:
        until(lambda: len(served) >= 3)
    assert len(set(served[:3])) == 3


@pytest.mark.slow
def test_each_allowance_of_a_shared_rate_is_divided(store):
    fill(store, "q", 3, 100).set_shared_limit(rate=12)
    with serving(store, "q", concurrency=50) as served:
        until(lambda: len(served) >= 36)
    assert len(set(served[24:36])) == 3


@pytest.mark.slow
def test_workers_fill_the_shared_slots_and_serve_every_tenant(store, target, gate):
    fill(store, "q", 10, 30).set_shared_limit(concurrency=5)
    served = []

    def handle(job):
        served.append(job.tenant)
        gate(job)

    with ExitStack() as stack:
        for _ in range(3):
            own = stack.enter_context(alkstore.open(target))
            stack.enter_context(running(own, {"q": handle}, concurrency=2, tenants=True))
        until(lambda: len(gate.begun) == 5)
        gate.open()
        until(lambda: len(served) >= 150)
    counts = Counter(served[:150])
    assert len(counts) == 10
    assert min(counts.values()) >= 9


@pytest.mark.slow
def test_tenants_wait_together_for_a_shared_limit_which_holds_nothing_else(store, asked):
    queue = fill(store, "q", 300, 1)
    queue.set_shared_limit(rate=1, per_s=3600)
    with serving(store, "q", "other", concurrency=10) as served:
        queues_asked_during(5, asked)
        for name in ("other", f"q/tenant={NOTICE_TENANT}"):
            store.queue(name).enqueue(1)
        until(lambda: len(served) == 3)
        assert asked["queues"] < 100
        queue.set_shared_limit()
        until(lambda: len(served) == 302)


@pytest.mark.slow
@pytest.mark.parametrize("engine", ["postgres"])
def test_an_open_claim_under_a_shared_limit_does_not_cause_a_claim_for_each_tenant(
    store, target, asked
):
    fill(store, "q", 500, 1).set_shared_limit(concurrency=50)
    with psycopg.connect(target) as other:
        other.execute("SELECT * FROM alkstore.claim('q/tenant=0000', 'other')")
        with serving(store, "q", concurrency=10) as served:
            queues_asked_during(10, asked)
            assert asked["queues"] < 300
            other.commit()
            until(lambda: len(served) == 499)


@pytest.mark.slow
@pytest.mark.parametrize("tenants", [0, 2])
def test_a_burst_waits_for_a_shared_rate(store, tenants):
    served = []
    fill(store, "q", tenants, 1 if tenants else 2).set_shared_limit(rate=1)
    Worker(store, {"q": served.append}, tenants=bool(tenants), burst=True).run()
    assert len(served) == 2


@pytest.mark.slow
def test_a_burst_does_not_wait_for_a_shared_limit_that_holds_no_job(store, asked):
    served, queue = [], fill(store, "q", 1, 1)
    queue.set_shared_limit(rate=1, per_s=3600)
    for each in (queue, queue.tenant("0000")):
        each.enqueue(1, delay_s=3600)
    Worker(store, {queue: served.append}, tenants=True, burst=True).run()
    assert len(served) == 1


@pytest.mark.slow
def test_held_tenants_do_not_cause_a_call_each(store, asked):
    queue = fill(store, "q", 100, 2)
    queue.set_limit(rate=1, per_s=3600, per_tenant=True)
    with serving(store, "q", concurrency=10) as served:
        until(lambda: len(served) == 100)
        until(lambda: 0 < queues_asked_during(5, asked) < 100)
        queue.set_limit(per_tenant=True)
        until(lambda: len(served) == 200)


def test_a_tenant_that_an_executor_pauses_gets_no_claim_and_holds_no_other(local):
    state, asked = Simulation(local, ["q"]).state, []
    state.finder._record_listing(["q/tenant=a", "q/tenant=b"], time.monotonic())
    session = SimpleNamespace(run_round=lambda work: asked.append(work) or RoundResult([], {}, {}))
    for _ in range(2):
        state.request(
            session, divide(5, 5, state.queues.due(time.monotonic(), {"q/tenant=a"}), 0), Round({})
        )
    assert [(*work.wanted, *work.with_tenants) for work in asked] == [("q/tenant=b",), ("q",)]


@pytest.mark.slow
def test_a_busy_tenant_and_a_new_one_are_served_among_hundreds_of_held_ones(store):
    queue = fill(store, "q", 450, 2)
    queue.set_limit(rate=1, per_s=3600, per_tenant=True)
    queue.tenant("busy").set_limit(concurrency=1)
    with serving(store, "q", concurrency=20, poll_s=1) as served:
        until(lambda: len(served) == 450)
        queue.tenant("busy").enqueue_batch(range(200))
        queue.tenant("new").enqueue(1)
        until(lambda: len(served) == 651)


def job_row(queue, limited):
    return defaultdict(int, {QUEUE: queue, PAYLOAD: "1", LIMITED: limited})


class Simulation:
    """Rounds of 50 free handlers for endless backlogs, whose jobs all finish between rounds."""

    def __init__(self, store, queues):
        self.state = Claimers(store, queues, Wakeup(), "w", LONG_S, with_tenants=True)

    def run(self, rounds, limit):
        """Return the number of claims, and that of jobs by queue."""
        claims, jobs = [], Counter()

        def run_round(work):
            rows = []
            for queue, (n, _) in work.wanted.items():
                claims.append(queue)
                rows += [job_row(queue, limited=True)] * min(n, limit)
            jobs.update(row[QUEUE] for row in rows)
            stops = {q: "limit" for q, (n, _) in work.wanted.items() if n > limit}
            return RoundResult(rows, stops, {})

        for _ in range(rounds):
            shares = divide(50, 50, self.state.queues.due(time.monotonic()), 100_000)
            self.state.request(SimpleNamespace(run_round=run_round), shares, Round({}))
        return len(claims), jobs


def test_limited_queues_fill_a_round_and_follow_a_raised_limit(local):
    simulation = Simulation(local, [f"q{n}" for n in range(100)])
    for limit in (2, 6):
        simulation.run(200, limit)
        claims, jobs = simulation.run(200, limit)
        assert jobs.total() >= 200 * 40
        assert jobs.total() >= 0.85 * limit * claims
        assert len(jobs) == 100
        assert min(jobs.values()) >= 0.75 * max(jobs.values())


@pytest.mark.parametrize(("bound", "share"), [(32, 0.5), (8, 0.5), (1, 0.01)])
def test_a_queue_whose_claims_reach_a_bound_keeps_its_share_unless_it_is_searching(
    local, bound, share
):
    state, jobs = Simulation(local, ["a", "b"]).state, Counter()

    def run_round(work):
        sizes = {q: min(n, bound) if q == "a" else n for q, (n, _) in work.wanted.items()}
        jobs.update(sizes)
        rows = [job_row(q, limited=False) for q in Counter(sizes).elements()]
        stops = {q: "more" for q, (n, _) in work.wanted.items() if n > sizes[q]}
        return RoundResult(rows, stops, {})

    for _ in range(1000):
        shares = divide(101, 1, state.queues.due(time.monotonic()), 100_000)
        state.request(SimpleNamespace(run_round=run_round), shares, Round({}))
    assert jobs["a"] / jobs.total() == pytest.approx(share, abs=0.02)


def test_a_round_makes_no_call_for_each_queue_that_waits_for_its_turn(local):
    def calls(queues):
        simulation, events = Simulation(local, [f"q{n}" for n in range(queues)]), Counter()
        simulation.run(1, limit=3)
        with ExitStack() as stack:
            stack.callback(sys.setprofile, sys.getprofile())
            sys.setprofile(lambda frame, event, argument: events.update([event]))
            divide(5, 5, simulation.state.queues.due(time.monotonic()), 0)
        return events["call"]

    assert calls(500) < 250
