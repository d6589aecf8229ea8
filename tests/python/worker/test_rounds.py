"""A round sends all outcomes and claims in one commit, and an error affects only its own job."""

from __future__ import annotations

import threading
import time
from collections import Counter
from types import SimpleNamespace

import pytest

from alkstore import Busy, Fail, Retry, Snooze, StopToken, Worker
from alkstore.calls import Call
from alkstore.calls.rounds import (
    NO_OUTCOMES,
    ClaimRefused,
    Outcomes,
    Round,
    RoundRolledBack,
    Settlement,
    WorkerLoad,
)
from alkstore.consume.claimed_job import ClaimedJob
from alkstore.consume.claimer import Claimer
from alkstore.worker import completer, pace, rounds
from alkstore.worker.completer import Completer
from alkstore.worker.dispatcher import Dispatcher
from alkstore.worker.in_flight import InFlight
from alkstore.worker.outcomes import Outcome
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import (
    LONG_S,
    Calls,
    count,
    is_gone,
    is_waiting_for_jobs,
    record,
    running,
    warnings,
)


@pytest.fixture
def direct(store):
    """A store that can roll a round back. A router sends each queue's calls separately."""
    if store._engine.is_router:
        pytest.skip("a router cannot roll back")
    return store


def claim_all(store, names):
    """Enqueue and claim one job in each of these queues."""
    for name in names:
        store.queue(name).enqueue(name)
    return [ClaimedJob(store.queue(name).claim_one("w"), time.monotonic()) for name in names]


def test_one_round_settles_and_claims_in_queues_and_outboxes(direct):
    acked, retried, failed, snoozed = claim_all(direct, "abcd")
    outbox = direct.outbox("o")
    new = [direct.queue("a").enqueue(1), direct.queue('it\'s "b"').enqueue(2), outbox.enqueue(3)]
    others = [
        Settlement("retry", "b", *retried.key, 'zu spät: \\ " $1', 600, True),
        Settlement("fail", "c", *failed.key, None, None, True),
        Settlement("release", "d", *snoozed.key, None, 600, True),
        Settlement("ack", "d", 10**9, 1, None, None, False),
    ]
    wanted = {"a": 5, 'it\'s "b"': 5, outbox._queue: 5, "empty": 5}
    rows = direct._engine.run_round(Round(Outcomes({"a": [acked.key]}, others), wanted, "w"))
    assert sorted(row[0] for row in rows) == new
    assert is_gone(direct.queue("a"), acked.job.id)
    assert record(direct.queue("b"), retried.job.id).retry_error == 'zu spät: \\ " $1'
    assert record(direct.queue("c"), failed.job.id).last_error == "failed"
    job = record(direct.queue("d"), snoozed.job.id)
    assert (job.condition, job.released) == ("delayed", 1)


@pytest.mark.parametrize("rejected", ["ack", "retry"])
def test_a_rejected_outcome_rolls_the_round_back(direct, engine, rejected):
    [held] = claim_all(direct, "a")
    direct.queue("b").enqueue(1)
    acks = {"a": [held.key], **({"b": [(10**9, 1)]} if rejected == "ack" else {})}
    others = [Settlement("retry", "b", 10**9, 1, None, None, rejected == "retry")]
    with pytest.raises(RoundRolledBack):
        direct._engine.run_round(Round(Outcomes(acks, others), {"b": 1}, "w"))
    assert (
        count(direct, engine, "queue = 'a' AND attempts = 1 OR queue = 'b' AND attempts = 0") == 2
    )


def test_a_job_that_must_run_alone_shares_no_round(direct, clock):
    poison = direct.queue("a", visibility_timeout_s=LONG_S).enqueue(1, max_attempts=2)
    direct.queue("a").claim_one("crashes")
    direct.queue("b").enqueue(2)
    clock.advance(LONG_S + 1)
    idle = WorkerLoad(free=5, others=False)
    with pytest.raises(ClaimRefused):
        direct._engine.run_round(Round(NO_OUTCOMES, {"a": 2, "b": 2}, "w", idle))
    inside, seen = Counter(), []

    def handle(job):
        inside[job.id] += 1
        seen.append((job.id, job.alone, inside.total() if job.alone else 1))
        inside[job.id] -= 1

    Worker(direct, {"a": handle, "b": handle}, concurrency=5, burst=True).run()
    assert sorted(seen) == [(poison, True, 1), (poison + 1, False, 1)]


def test_a_flush_is_one_commit_and_blames_only_the_rejected_job(direct, monkeypatch, caplog):
    calls, buffer = Calls(direct, monkeypatch), Completer(direct._engine.log_throttled)

    def flush(claims):
        for claimed, call in zip(claims, ("ack", "ack", "retry", "fail"), strict=True):
            buffer.add(Outcome(claimed, call))
        buffer.flush(direct._engine)

    flush(claim_all(direct, "abcd"))
    assert calls.number == Counter(round=1)
    first, cancelled, retried, failed = claims = claim_all(direct, "efgh")
    direct.queue("f").cancel(cancelled.job.id)
    flush(claims)
    assert warnings(caplog) == [
        f"{cancelled}: the ack was rejected because the claim expired or the job was cancelled"
    ]
    assert is_gone(direct.queue("e"), first.job.id)
    assert record(direct.queue("g"), retried.job.id).state == "pending"
    assert record(direct.queue("h"), failed.job.id).state == "dead"


def test_every_kind_of_outcome_goes_with_the_claims(direct, engine, monkeypatch):
    monkeypatch.setattr(completer, "_BATCH_WINDOW_S", LONG_S)
    errors = [None, Retry("later", LONG_S), Fail("never"), Snooze(LONG_S)]
    for name in "abc":
        direct.queue(name).enqueue_batch(range(20))

    def handle(job):
        if error := errors[job.payload % 4]:
            raise error

    calls = Calls(direct, monkeypatch)
    with running(direct, dict.fromkeys("abc", handle), prefetch=0):
        until(lambda: count(direct, engine, "condition IN ('ready', 'processing')") == 0)
    assert calls.number["acked with a claim"] == 15
    assert {name for name, number in calls.number.items() if number} <= {
        "round",
        "poll",
        "acked with a claim",
    }
    assert count(direct, engine, "condition = 'delayed'") == 30
    assert count(direct, engine, "condition = 'dead'") == 15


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
    monkeypatch.setattr("alkstore.consume.claimers._MAX_UNPOLLED", 0)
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


@pytest.mark.parametrize(
    ("capacity", "backlogs", "is_prefetching", "shares"),
    [
        (10, "yyy", False, [4, 3, 3]),
        (2, "yyy", False, [1, 1]),
        (110, "y" * 20, True, [32, 32, 32, 14]),
        (110, "nyn", True, [1, 108, 1]),
        (110, "nn", True, [55, 55]),
    ],
)
def test_how_a_round_is_divided(capacity, backlogs, is_prefetching, shares):
    due = [Claimer(str(number)) for number in range(len(backlogs))]
    for claimer, backlog in zip(due, backlogs, strict=True):
        claimer.has_backlog = backlog == "y"
    assert list(rounds._divide(capacity, due, is_prefetching).values()) == shares


@pytest.mark.parametrize(
    ("prefetch", "run_s", "capacity"), [(100, 0.00001, 100), (100, 0.001, 0), (99, 0.00001, 0)]
)
def test_the_next_claim_overlaps_only_jobs_that_are_shorter_than_it(
    local, prefetch, run_s, capacity
):
    [claimed] = claim_all(local, "q")
    in_flight = InFlight(1, prefetch, Completer(local._engine.log_throttled))
    in_flight.add([ClaimedJob(claimed.job, time.monotonic()) for _ in range(1 + prefetch)])
    in_flight.start_jobs()
    in_flight._average_run_s = in_flight._pace._s_per_job = run_s
    in_flight._pace._round_s = 0.004
    in_flight._stale_at = lambda: float("inf")
    assert in_flight.capacity() == capacity


@pytest.fixture
def chained(direct, engine, monkeypatch):
    """Makes workers chain their rounds whenever they may. Lists the sizes of those rounds."""
    if engine != "postgres":
        pytest.skip("only a server can work during a claim")
    monkeypatch.setattr(pace.Pace, "starts_per_round", lambda _: 1000)
    monkeypatch.setattr("alkstore.worker.in_flight._PREFETCH_WINDOW_S", LONG_S)
    monkeypatch.setattr("alkstore.worker.in_flight._STALE_AFTER_S", LONG_S)
    monkeypatch.setattr(rounds, "_MAX_CHAIN_S", LONG_S)
    commit, sizes = rounds.Rounds._commit, []

    def watched(self, session, shares, *more):
        if self._undelivered:
            sizes.append(sum(shares.values()))
        succeeded = commit(self, session, shares, *more)
        if not self._shutdown.is_requested():  # as if the handlers were always faster
            until(lambda: self._shutdown.is_requested() or not self._in_flight._prefetched)
        return succeeded

    monkeypatch.setattr(rounds.Rounds, "_commit", watched)
    return sizes


def test_chained_rounds_run_every_job_once_and_in_order(direct, chained):
    queue, seen = direct.queue("q"), []
    jobs = queue.enqueue_batch(range(700))
    jobs.append(queue.enqueue(0, max_attempts=1))  # a chained round is refused because of it
    Worker(direct, {"q": lambda job: seen.append((job.id, job.attempt))}, burst=True).run()
    assert seen == [(job_id, 1) for job_id in jobs]
    assert chained


def test_a_shutdown_during_chained_rounds_strands_no_job(direct, engine, chained):
    direct.queue("q").enqueue_batch(range(3000))
    stop, done = StopToken(), []

    def handle(job):
        done.append(job.id)
        if len(chained) >= 2:
            stop.set()

    Worker(direct, {"q": handle}, stop=stop, burst=True).run()
    assert stop.is_set()
    assert count(direct, engine, "state = 'processing'") == 0
    assert count(direct, engine, "attempts = released") == 3000 - len(done)


def test_an_executor_that_fails_during_chained_rounds_strands_no_job(
    direct, engine, chained, monkeypatch
):
    direct.queue("q").enqueue_batch(range(3000))
    start_jobs = Dispatcher._start_jobs

    def failing(self):
        start_jobs(self)
        if len(chained) >= 2 and threading.current_thread().name == "dispatcher":
            raise RuntimeError("the event loop is closed")

    monkeypatch.setattr(Dispatcher, "_start_jobs", failing)
    with pytest.raises(RuntimeError, match="the event loop is closed"):
        Worker(direct, {"q": lambda job: None}, burst=True).run()
    assert count(direct, engine, "state = 'processing'") == 0
    assert count(direct, engine, "attempts <> released") == 0


def test_the_pace_is_that_of_the_jobs_that_waited(monkeypatch):
    now = 0.0
    monkeypatch.setattr(pace, "time", SimpleNamespace(monotonic=lambda: now))
    estimate = pace.Pace()
    estimate.claimed(2**-6, 0, 0)  # no job had to wait, so nothing is known
    estimate.all_started()
    assert estimate.starts_per_round() == 0
    estimate.claimed(2**-8, 0, 64)
    now += 2**-10
    estimate.all_started()
    now += 60  # idle time does not count
    estimate.claimed(2**-8, 0, 0)
    assert estimate.starts_per_round() == 128  # half of 2**-8 s at 2**16 jobs/s
    estimate.forget()
    assert estimate.starts_per_round() == 0


@pytest.mark.parametrize("engine", ["postgres"], indirect=True)
def test_postgres_caches_the_plan_of_a_round(direct):
    """Planning the statement in every round would cost as much as claiming ten jobs."""
    direct.queue("q").enqueue_batch(range(20))
    claims = []
    with direct._engine.claiming_session("w") as session:
        for _ in range(20):
            outcomes = Outcomes({"q": claims} if claims else {}, [])
            rows = session.run_round(Round(outcomes, {"q": 1}, "w", WorkerLoad(1, others=False)))
            claims = [(row[0], 1) for row in rows]
        sql = "SELECT sum(generic_plans), sum(custom_plans) FROM pg_prepared_statements"
        assert session.execute(Call(sql, (), list)) == [(14, 6)]
