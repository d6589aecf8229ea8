"""How Worker tracks in-flight jobs, and handles outcomes that do not reach the database."""

import time
from collections.abc import Callable, Iterator
from math import inf
from typing import Any

import pytest

from alkstore import StopToken, Store, Unavailable, VersionMismatch
from alkstore._consume.claimed_job import ClaimedJob
from alkstore._consume.claimers import Claimers
from alkstore._engines.interface import Session
from alkstore.stop import Wakeup
from alkstore.worker.completer import Completer
from alkstore.worker.heartbeats import Heartbeats
from alkstore.worker.in_flight import InFlight
from alkstore.worker.outcomes import Outcome
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import Running, execute, warnings

VISIBILITY_S = 60


@pytest.fixture
def session(store: Store) -> Iterator[Session]:
    with store._engine.claiming_session("w") as session:
        yield session


@pytest.fixture
def claimed(store: Store) -> ClaimedJob:
    queue = store.queue("q", visibility_timeout_s=VISIBILITY_S)
    queue.enqueue(1)
    asked_at = time.monotonic()
    job = queue.claim_one("w")
    assert job is not None
    return ClaimedJob(job, asked_at)


@pytest.fixture
def completer(store: Store) -> Completer:
    return Completer(store._engine)


def test_a_prefetched_job_whose_claim_is_lost_is_not_started(
    store: Store, claimed: ClaimedJob, completer: Completer
) -> None:
    in_flight = InFlight(1, 100, completer)
    in_flight.add([claimed])
    assert store.queue("q").cancel(claimed.job.id)
    claimed.heartbeat_at = 0
    with Heartbeats(store._engine, in_flight.claims, "w"):
        until(lambda: claimed.lost)
    assert in_flight.start_jobs() == []


@pytest.mark.parametrize(("waiting", "capacity", "needs_refill"), [(51, 0, False), (50, 50, True)])
def test_the_prefetch_buffer_is_refilled_when_half_empty(
    claimed: ClaimedJob,
    completer: Completer,
    monkeypatch: pytest.MonkeyPatch,
    waiting: int,
    capacity: int,
    needs_refill: bool,
) -> None:
    monkeypatch.setattr(InFlight, "_prefetch_target", lambda in_flight: 100)
    in_flight = InFlight(1, 100, completer)
    in_flight.add([ClaimedJob(claimed.job, time.monotonic()) for _ in range(1 + waiting)])
    in_flight.start_jobs()
    assert (in_flight.capacity(), in_flight.needs_refill()) == (capacity, needs_refill)


def test_an_unreadable_row_is_logged_as_a_failed_claim(
    store: Store, engine: str, session: Session, caplog: pytest.LogCaptureFixture
) -> None:
    damage = {
        "sqlite": "UPDATE __alkstore_job_2 SET created_at = created_at * 1000",
        "postgres": "UPDATE alkstore._job SET created_at = '20000-01-01' RETURNING id",
    }
    store.queue("q").enqueue("damaged")
    execute(store, damage[engine])
    store.queue("q").enqueue("good")
    with Claimers(store, ["q"], Wakeup(), "w", 60).subscribed() as claimers:
        assert claimers.claim(session, claimers.queues.by_queue["q"], 1) == []
        [good] = claimers.claim(session, claimers.queues.by_queue["q"], 1)
    assert good.job.payload == "good"
    assert good.job.alone is False
    assert "queue 'q': claim failed: date value out of range; trying again" in caplog.text


@pytest.mark.slow
def test_the_lease_deadline_is_measured_from_the_start_of_the_call(
    store: Store, session: Session, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The database may grant the claim immediately, and its reply may be delayed."""
    calls: Any = store._calls

    def late(call: Callable[..., Any]) -> Callable[..., Any]:
        def answer(*values: Any) -> Any:
            answer = call(*values)
            time.sleep(0.5)
            return answer

        return answer

    monkeypatch.setattr(calls, "run_round", late(calls.run_round))
    store.queue("q", visibility_timeout_s=VISIBILITY_S).enqueue(1)
    with Claimers(store, ["q"], Wakeup(), "w", 60).subscribed() as claimers:
        [claimed] = claimers.claim(session, claimers.queues.by_queue["q"], 1)
    assert claimed.deadline <= time.monotonic() - 0.5 + VISIBILITY_S

    first, claimed.heartbeat_at = claimed.deadline, 0
    Heartbeats(store._engine, lambda: [claimed], "w")._send_due(session)
    assert first < claimed.deadline <= time.monotonic() - 0.5 + VISIBILITY_S


def test_a_claim_is_tracked_while_its_outcome_is_being_sent(
    store: Store,
    session: Session,
    claimed: ClaimedJob,
    completer: Completer,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    held: list[list[ClaimedJob]] = []
    calls: Any = store._calls
    settle = calls.run_round

    def watched(*values: Any) -> Any:
        held.append(completer.claims())
        return settle(*values)

    monkeypatch.setattr(calls, "run_round", watched)
    completer.add(Outcome(claimed, "ack"))
    completer.flush(session)
    assert held == [[claimed]]
    assert completer.claims() == []


def test_sending_an_outcome_is_retried_until_the_lease_expires(
    store: Store,
    session: Session,
    claimed: ClaimedJob,
    completer: Completer,
    monkeypatch: pytest.MonkeyPatch,
    caplog: pytest.LogCaptureFixture,
) -> None:
    def settle(*_: Any) -> Any:
        raise Unavailable("not now")

    monkeypatch.setattr(store._calls, "run_round", settle)
    completer.add(Outcome(claimed, "ack"))
    completer.flush(session)
    assert completer.claims() == [claimed]
    claimed.renewed(time.monotonic() - VISIBILITY_S - 10)
    until(lambda: completer.due_in_s() == 0)
    completer.flush(session)
    assert completer.claims() == []
    assert completer.due_in_s() == inf
    assert (
        warnings(caplog)[-1]
        == "job 1 in queue 'q': the ack could not be sent; the job may run again"
    )


def test_a_permanent_error_stops_the_worker_consumer_and_scheduler(
    store: Store, monkeypatch: pytest.MonkeyPatch
) -> None:
    def mismatch(*_: Any) -> Any:
        raise VersionMismatch("another schema")

    monkeypatch.setattr(store._calls, "run_round", mismatch)
    monkeypatch.setattr(store._calls, "due_in_s", mismatch)
    monkeypatch.setattr(store._calls, "next_boundary_s", mismatch)
    worker = Running(store, {"q": print})
    worker.join()
    assert isinstance(worker.error, VersionMismatch)
    with pytest.raises(VersionMismatch):
        next(store.queue("q").consume("w"))
    with pytest.raises(VersionMismatch):
        store.run_schedules(StopToken())


def test_a_skipped_job_does_not_count_toward_the_average_run_time(store: Store) -> None:
    """Otherwise each expired lease would increase prefetching, until jobs died without running."""
    queue = store.queue("q")
    queue.enqueue(1)
    job = queue.claim_one("w")
    assert job is not None
    in_flight = InFlight(1, 100, Completer(store._engine))
    in_flight.add([claimed := ClaimedJob(job, time.monotonic() - 300)])
    assert in_flight.start_jobs() == []
    assert in_flight.unconfirmed() == [claimed]
    claimed.lost = True
    assert in_flight.start_jobs() == []
    assert in_flight.claims() == set()
    assert in_flight._policy._average_run_s is None


def test_an_abandoned_handlers_late_ack_does_not_replace_its_retry(store: Store) -> None:
    store.queue("q").enqueue(1)
    job = store.queue("q").claim_one("w")
    assert job is not None
    completer = Completer(store._engine)
    in_flight, claimed = InFlight(1, 100, completer), ClaimedJob(job, time.monotonic())
    in_flight.add([claimed])
    assert in_flight.start_jobs() == in_flight.abandon([claimed]) == [claimed]
    assert in_flight.claims() == set()
    completer.add(Outcome(claimed, "retry"))
    assert in_flight.claims() == {claimed}
    in_flight.finish(claimed, Outcome(claimed, "ack"))  # too late
    assert completer._pending == [Outcome(claimed, "retry")]
