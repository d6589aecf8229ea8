"""A round sends all outcomes and claims in one commit, and an error affects only its own job."""

import threading
import time
from collections import Counter
from types import SimpleNamespace

import pytest

from alkstore import Busy, Fail, Retry, Snooze, StopToken, Worker
from alkstore._calls import FETCH_BYTES, Call, Round
from alkstore._consume.claimed_job import ClaimedJob
from alkstore._consume.rotation import DueQueues
from alkstore.stop import Wakeup
from alkstore.worker import completer, dispatcher
from alkstore.worker import in_flight as in_flight_module
from alkstore.worker.completer import Completer
from alkstore.worker.dispatcher import Dispatcher
from alkstore.worker.in_flight import InFlight
from alkstore.worker.outcomes import Outcome
from alkstore.worker.shares import divide
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import (
    LONG_S,
    Calls,
    count,
    is_gone,
    is_waiting_for_jobs,
    keep_prefetched_jobs,
    record,
    running,
    skip_slow_start,
    warnings,
)


def claim_all(store, names):
    """Enqueue and claim one job in each of these queues."""
    for name in names:
        store.queue(name).enqueue(name)
    return [ClaimedJob(store.queue(name).claim_one("w"), time.monotonic()) for name in names]


def test_one_round_settles_and_claims_in_queues_and_outboxes(store):
    acked, retried, failed, snoozed = claim_all(store, "abcd")
    outbox = store.outbox("o")
    new = [store.queue("a").enqueue(1), store.queue('it\'s "b"').enqueue(2), outbox.enqueue(3)]
    outcomes = {
        "a": [(*acked.key, "ack", None, None), (10**9, 1, "ack", None, None)],
        "b": [(*retried.key, "retry", 'zu spät: \\ " $1', 600), (10**9, 2, "retry", None, None)],
        "c": [(*failed.key, "fail", None, None)],
        "d": [(*snoozed.key, "release", None, 600)],
    }
    wanted = dict.fromkeys(["a", 'it\'s "b"', outbox._queue, "empty"], (5, 5))
    result = store._engine.run_round(Round(outcomes, wanted, "w"))
    assert sorted(row[0] for row in result.rows) == sorted(new)
    assert result.unsettled == {(10**9, 1): "rejected", (10**9, 2): "rejected"}
    assert is_gone(store.queue("a"), acked.job.id)
    assert record(store.queue("b"), retried.job.id).retry_error == 'zu spät: \\ " $1'
    assert record(store.queue("c"), failed.job.id).last_error == "failed"
    job = record(store.queue("d"), snoozed.job.id)
    assert (job.condition, job.released) == ("delayed", 1)


def test_a_round_reports_why_each_claim_stopped(store):
    [first, _] = store.queue("once").enqueue_batch([1, 2], max_attempts=1)
    store.outbox("o").enqueue(3, serial_key="k")
    wanted = {"once": (5, 1), store.outbox("o")._queue: (5, 0), "empty": (5, 0)}
    result = store._engine.run_round(Round({}, wanted, "w"))
    assert [row[0] for row in result.rows] == [first]
    assert [result.stopped_by.get(queue) for queue in wanted] == ["capacity", "capacity", None]


@pytest.mark.slow
def test_a_job_that_must_run_alone_shares_no_round(store, clock):
    poison = store.queue("a", visibility_timeout_s=LONG_S).enqueue(1, max_attempts=2)
    store.queue("a").claim_one("crashes")
    other = store.queue("b").enqueue(2)
    clock.advance(LONG_S + 1)
    inside, seen = Counter(), []

    def handle(job):
        inside[job.id] += 1
        seen.append((job.id, job.alone, inside.total() if job.alone else 1))
        inside[job.id] -= 1

    Worker(store, {"a": handle, "b": handle}, concurrency=5, burst=True).run()
    assert sorted(seen, key=lambda each: not each[1]) == [(poison, True, 1), (other, False, 1)]


def test_a_flush_is_one_commit_and_logs_only_the_rejected_job(store, monkeypatch, caplog):
    calls, buffer = Calls(store, monkeypatch), Completer(store._engine)

    def flush(claims):
        for claimed, call in zip(claims, ("ack", "ack", "retry", "fail"), strict=True):
            buffer.add(Outcome(claimed, call))
        buffer.flush(store._engine)

    flush(claim_all(store, "abcd"))
    assert calls.number == Counter(ack=1, retry=1, fail=1)
    first, cancelled, retried, failed = claims = claim_all(store, "efgh")
    store.queue("f").cancel(cancelled.job.id)
    flush(claims)
    assert warnings(caplog) == [
        f"{cancelled}: the ack was rejected because the claim expired or the job was cancelled"
    ]
    assert is_gone(store.queue("e"), first.job.id)
    assert record(store.queue("g"), retried.job.id).state == "pending"
    assert record(store.queue("h"), failed.job.id).state == "dead"


def test_every_kind_of_outcome_is_sent_with_the_claims(store, engine, monkeypatch):
    monkeypatch.setattr(completer, "_BATCH_WINDOW_S", LONG_S)
    errors = [None, Retry("later", LONG_S), Fail("never"), Snooze(LONG_S)]
    for name in "abc":
        store.queue(name).enqueue_batch(range(20))

    def handle(job):
        if error := errors[job.payload % 4]:
            raise error

    calls = Calls(store, monkeypatch)
    with running(store, dict.fromkeys("abc", handle), prefetch=0):
        until(lambda: count(store, engine, "condition IN ('ready', 'processing')") == 0)
    assert calls.number["acked with a claim"] == 15
    assert {name for name, number in calls.number.items() if number} <= {
        "round",
        "poll",
        "acked with a claim",
    }
    assert count(store, engine, "condition = 'delayed'") == 30
    assert count(store, engine, "condition = 'dead'") == 15


def test_a_queue_whose_claims_fail_does_not_block_the_others(store, monkeypatch, caplog):
    run_round = store._calls.run_round

    def failing(execute, work):
        if "bad" in work.wanted:
            raise Busy("locked")
        return run_round(execute, work)

    monkeypatch.setattr(store._calls, "run_round", failing)
    jobs = {name: store.queue(name).enqueue_batch(range(30)) for name in ("a", "bad", "c")}
    with running(store, dict.fromkeys(jobs, lambda job: None), concurrency=3):
        until(lambda: all(is_gone(store.queue(name), *jobs[name]) for name in "ac"))
    assert {message.partition("; ")[0] for message in warnings(caplog)} == {
        "queue 'bad': claim failed: locked"
    }


def test_idle_queues_are_polled_together_and_never_claimed(store, monkeypatch):
    names = [f"q{number}" for number in range(60)]
    run_round, due_in_s = store._calls.run_round, store._calls.due_in_s
    claimed, polls = set(), []
    monkeypatch.setattr("alkstore._consume.polls._MAX_UNPOLLED", 0)
    monkeypatch.setattr(
        store._calls, "run_round", lambda e, work: claimed.update(work.wanted) or run_round(e, work)
    )
    monkeypatch.setattr(
        store._calls, "due_in_s", lambda queues: polls.append(len(queues)) or due_in_s(queues)
    )
    with running(store, dict.fromkeys(names, lambda job: None), poll_s=0.05):
        until(lambda: polls.count(60) >= 3 and is_waiting_for_jobs(store, set(names)))
        job_id = store.queue("q7").enqueue(1)
        until(lambda: is_gone(store.queue("q7"), job_id))
    assert claimed == {"q7"}


def due_queues(n):
    queues = DueQueues(map(str, range(n)), None, Wakeup(), 5, skipped=(), unanswered=())
    return queues.due(now=1000)


@pytest.mark.parametrize(
    ("wanted", "free", "backlogs", "shares"),
    [
        (10, 10, "yyy", [(4, 4), (3, 3), (3, 3)]),
        (2, 2, "nnn", [(1, 1), (1, 1)]),
        (110, 3, "y" * 20, [(55, 2), (55, 1)]),
        (110, 10, "nyn", [(1, 1), (108, 5), (1, 1)]),
        (110, 0, "nn", [(55, 0), (55, 0)]),
    ],
)
def test_a_round_divides_its_capacity_among_the_due_queues(wanted, free, backlogs, shares):
    due = due_queues(len(backlogs))
    for queue_state, backlog in zip(due, backlogs, strict=True):
        queue_state.has_backlog = backlog == "y"
    assert list(divide(wanted, free, due, 55 * len(due)).values()) == shares


@pytest.mark.parametrize(
    ("wanted", "free", "shares"), [(5, 1, [(2, 1), (2, 0), (1, 0)]), (3, 3, [(2, 2), (1, 1)])]
)
def test_many_queues_take_short_turns(wanted, free, shares):
    due = due_queues(500)
    assert list(divide(wanted, free, due, 2 * len(due)).values()) == shares


@pytest.mark.parametrize(
    ("prefetch", "run_s", "capacity"), [(100, 0.00001, 100), (100, 0.001, 0), (99, 0.00001, 0)]
)
def test_the_next_claim_overlaps_only_jobs_that_are_shorter_than_it(
    local, prefetch, run_s, capacity, monkeypatch
):
    skip_slow_start(monkeypatch)
    [claimed] = claim_all(local, "q")
    in_flight = InFlight(1, prefetch, Completer(local._engine))
    in_flight.add([ClaimedJob(claimed.job, time.monotonic()) for _ in range(1 + prefetch)])
    in_flight.start_jobs()
    in_flight._policy._average_run_s = in_flight._pace._s_per_job = run_s
    in_flight._pace._round_s = 0.004
    in_flight._stale_at = lambda: float("inf")
    assert in_flight.capacity() == capacity


@pytest.mark.parametrize(
    ("starts", "payload_bytes", "size"),
    [(1000, 500, 100), (70, 500, 70), (40, 500, 50), (1000, FETCH_BYTES // 6, 75)],
)
def test_a_chained_claim_grows_as_far_as_prefetch_speed_and_memory_allow(
    local, starts, payload_bytes, size, monkeypatch
):
    skip_slow_start(monkeypatch)
    in_flight = InFlight(1, 100, Completer(local._engine))
    in_flight._policy._average_run_s = 0.00001
    in_flight._pace.starts_per_round = lambda: starts
    assert in_flight.next_claim_size(50, payload_bytes) == size


@pytest.fixture
def chained(store, engine, monkeypatch):
    """Makes workers chain their rounds whenever they may. Lists the sizes of those rounds."""
    if engine != "postgres":
        pytest.skip("only a server can work during a claim")
    monkeypatch.setattr(in_flight_module.Pace, "starts_per_round", lambda _: 1000)
    monkeypatch.setattr("alkstore.worker.prefetch._PREFETCH_WINDOW_S", LONG_S)
    keep_prefetched_jobs(monkeypatch)
    monkeypatch.setattr(dispatcher, "_MAX_CHAIN_S", LONG_S)
    commit, sizes = dispatcher.Rounds._commit, []

    def watched(self, session, due, wanted, *more, **options):
        if self._undelivered:
            sizes.append(wanted)
        commit(self, session, due, wanted, *more, **options)
        if not self._shutdown.is_requested():  # as if the handlers were always faster
            until(lambda: self._shutdown.is_requested() or not self._in_flight._prefetched)

    monkeypatch.setattr(dispatcher.Rounds, "_commit", watched)
    return sizes


def test_chained_rounds_run_every_job_once_and_in_order(store, chained):
    queue, seen = store.queue("q"), []
    jobs = queue.enqueue_batch(range(700))
    jobs.append(queue.enqueue(0, max_attempts=1))  # a chained round stops before it
    Worker(store, {"q": lambda job: seen.append((job.id, job.attempt))}, burst=True).run()
    assert seen == [(job_id, 1) for job_id in jobs]
    assert chained


def test_a_shutdown_during_chained_rounds_strands_no_job(store, engine, chained):
    store.queue("q").enqueue_batch(range(3000))
    stop, done = StopToken(), []

    def handle(job):
        done.append(job.id)
        if len(chained) >= 2:
            stop.set()

    Worker(store, {"q": handle}, stop=stop, burst=True).run()
    assert stop.is_set()
    assert count(store, engine, "state = 'processing'") == 0
    assert count(store, engine, "attempts = released") == 3000 - len(done)


def test_an_executor_that_fails_during_chained_rounds_strands_no_job(
    store, engine, chained, monkeypatch
):
    store.queue("q").enqueue_batch(range(3000))
    start_jobs = Dispatcher._start_jobs

    def failing(self):
        start_jobs(self)
        if len(chained) >= 2 and threading.current_thread().name == "dispatcher":
            raise RuntimeError("the event loop is closed")

    monkeypatch.setattr(Dispatcher, "_start_jobs", failing)
    with pytest.raises(RuntimeError, match="the event loop is closed"):
        Worker(store, {"q": lambda job: None}, burst=True).run()
    assert count(store, engine, "state = 'processing'") == 0
    assert count(store, engine, "attempts <> released") == 0


def test_the_pace_is_measured_only_while_jobs_are_waiting(monkeypatch):
    now = 0.0
    monkeypatch.setattr(in_flight_module, "time", SimpleNamespace(monotonic=lambda: now))
    estimate = in_flight_module.Pace()
    estimate.claimed(2**-6, 0, 0)  # no job had to wait, so nothing is known
    estimate.all_started()
    assert estimate.starts_per_round() == 0
    estimate.claimed(2**-8, 0, 64)
    now += 2**-10
    estimate.all_started()
    now += 60  # idle time does not count
    estimate.claimed(2**-8, 0, 0)
    assert estimate.starts_per_round() == 256  # 2**-8 s at 2**16 jobs/s
    estimate.forget()
    assert estimate.starts_per_round() == 0


@pytest.mark.parametrize("engine", ["postgres"], indirect=True)
def test_postgres_caches_the_plan_of_a_round(store):
    """Planning the statement in every round would cost as much as claiming ten jobs."""
    store.queue("q").enqueue_batch(range(20))
    acks = []
    with store._engine.claiming_session("w") as session:
        for request in range(20):
            work = Round({"q": acks} if acks else {}, {"q": (1, 1)}, "w", False, "i", request + 1)
            acks = [(row[0], 1, "ack", None, None) for row in session.run_round(work).rows]
        sql = "SELECT sum(generic_plans), sum(custom_plans) FROM pg_prepared_statements"
        assert session.execute(Call(sql, (), list)) == [(14, 6)]
