"""Consumers claim less often under an old snapshot, and while other workers get the jobs."""

from contextlib import contextmanager
from math import inf

import psycopg
import pytest
from psycopg.sql import SQL, Identifier

import alkstore
from alkstore.calls import Round, SlowClaim
from alkstore.calls.rows import CLAIMED_AT, RUN_AT
from alkstore.consume import cooldown
from alkstore.consume.cooldown import Cooldown
from alkstore.engines.postgres import notifier
from tests.python.helpers.consumers import Consumer
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import (
    LONG_S,
    Gate,
    is_gone,
    record,
    running,
    until_heartbeat,
    warnings,
)

pytestmark = pytest.mark.slow

DEAD_ROWS = 11_000


@pytest.fixture
def store(pg_url):
    with alkstore.open(pg_url) as store:
        yield store


@contextmanager
def old_snapshot(url, queue, schema="alkstore"):
    """Keep the rows of many finished jobs, which come first in the queue."""
    with psycopg.connect(url, autocommit=True) as dump:
        dump.execute("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1")
        queue.enqueue_batch([0] * DEAD_ROWS, priority=1)
        with psycopg.connect(url) as other:
            other.execute(SQL("DELETE FROM {}._job").format(Identifier(schema)))
        yield


@pytest.fixture
def endless_pauses(monkeypatch):
    record = Cooldown.record_slow_claim

    def record_in_debt(self, *arguments):
        self._paid_until = inf
        record(self, *arguments)

    monkeypatch.setattr(Cooldown, "record_slow_claim", record_in_debt)
    monkeypatch.setattr(cooldown, "_MAX_PAUSE_S", LONG_S)


def slowdowns(caplog):
    return [text for text in warnings(caplog) if "claiming less often" in text]


@pytest.mark.parametrize("tenant", [None, "a"])
def test_a_round_reports_only_the_claim_that_read_dead_rows(store, pg_url, tenant):
    queue = store.queue("q").tenant(tenant) if tenant else store.queue("q")
    wanted = dict.fromkeys(["before", "q", "after"], (5, 5))
    with old_snapshot(pg_url, queue):
        work = Round({}, wanted, "w", with_tenants=[*wanted] if tenant else [])
        [(name, slow)] = store._engine.run_round(work).slow_claims.items()
    assert (name, slow.dead_rows % DEAD_ROWS) == ("q", 0)
    assert slow.server_s > 0


def test_a_tenants_turn_reads_its_dead_rows_once(store, pg_url):
    queue = store.queue("q").tenant("a")
    with old_snapshot(pg_url, queue):
        queue.enqueue(1)
        result = store._engine.run_round(Round({}, {"q": (1, 1)}, "w", with_tenants=["q"]))
    assert result.slow_claims["q"].dead_rows == DEAD_ROWS


def test_an_outbox_is_measured_too(store, pg_url):
    outbox = store.outbox("o")
    with psycopg.connect(pg_url) as uncommitted:
        sql = "SELECT count(alkstore.outbox_enqueue('o', 0)) FROM generate_series(1, %s)"
        uncommitted.execute(sql, [DEAD_ROWS])
        result = store._engine.run_round(Round({}, {outbox._queue: (1, 1)}, "w"))
    assert [*result.slow_claims] == [outbox._queue]


def test_claims_are_measured_in_a_schema_whose_name_needs_quoting(empty_pg_url):
    schema = "it's \\ \"alkstore."
    alkstore.install(empty_pg_url, schema=schema)
    with (
        alkstore.open(empty_pg_url, schema=schema) as store,
        old_snapshot(empty_pg_url, store.queue("q"), schema),
    ):
        result = store._engine.run_round(Round({}, {"q": (1, 1)}, "w"))
    assert result.slow_claims["q"].dead_rows == DEAD_ROWS


def test_a_claim_among_many_waiting_tenants_is_not_slow(store, pg_url):
    with psycopg.connect(pg_url) as producer:
        producer.execute(
            "SELECT count(alkstore.enqueue('q/tenant=' || n, 0, delay_s => 600))"
            " FROM generate_series(1, %s) n",
            [DEAD_ROWS],
        )
    result = store._engine.run_round(Round({}, {"q": (5, 5)}, "w", with_tenants=["q"]))
    assert result.slow_claims == {}


@pytest.mark.usefixtures("endless_pauses")
def test_a_pause_delays_no_heartbeat_ack_other_queue_or_shutdown(store, pg_url, caplog):
    queue, other, gate = store.queue("q", visibility_timeout_s=4), store.queue("other"), Gate()
    with old_snapshot(pg_url, queue):
        first = queue.enqueue(1)
        with running(store, {"q": gate, "other": gate}, concurrency=4, poll_s=0.05):
            try:
                until(lambda: slowdowns(caplog))
                second, elsewhere = queue.enqueue(2), other.enqueue(3)
                until_heartbeat(queue, first)
            finally:
                gate.open()
            until(lambda: is_gone(queue, first) and is_gone(other, elsewhere))
    assert record(queue, second).attempts == 0


@pytest.mark.usefixtures("endless_pauses")
@pytest.mark.parametrize("holder", ["serial key", "limit", None])
def test_a_backlog_is_drained_without_a_pause(store, pg_url, holder):
    queue = store.queue("q")
    with old_snapshot(pg_url, queue):
        if holder == "limit":
            queue.set_limit(concurrency=1)
        key = "k" if holder == "serial key" else None
        ids = [queue.enqueue(n, serial_key=key) for n in range(20)]
        with psycopg.connect(pg_url) as other:
            other.execute("UPDATE alkstore._job SET run_at = run_at - interval '1 hour'")
        with running(store, {"q": lambda job: None}, concurrency=4):
            until(lambda: is_gone(queue, *ids))


@pytest.mark.usefixtures("endless_pauses")
def test_consume_resumes_after_each_pause_and_explains_once(store, pg_url, caplog, monkeypatch):
    monkeypatch.setattr(cooldown, "_MAX_PAUSE_S", 0.1)
    queue = store.queue("q")
    with old_snapshot(pg_url, queue), Consumer(queue, poll_s=LONG_S):
        until(lambda: slowdowns(caplog))
        for n in range(3):
            job_id = queue.enqueue(n)
            until(lambda job_id=job_id: is_gone(queue, job_id))
    assert len(slowdowns(caplog)) == 1


@pytest.mark.usefixtures("endless_pauses")
def test_a_burst_ends_although_every_claim_is_slow(store, pg_url, caplog, monkeypatch):
    monkeypatch.setattr(cooldown, "_MAX_PAUSE_S", 0.1)
    queue = store.queue("q")
    with old_snapshot(pg_url, queue):
        job_id = queue.enqueue(1)
        with running(store, {"q": lambda job: None}, burst=True) as worker:
            worker.join()
    assert is_gone(queue, job_id)
    assert slowdowns(caplog)


def pauses(*server_s):
    """Return the pause after each of these empty claims."""
    state, now, result = Cooldown("q"), 1000.0, []
    for each in server_s:
        state.record_slow_claim(SlowClaim(DEAD_ROWS, each), 1, 0, None, now)
        result.append(round(max(0, state.until - now), 3))
        now = max(now, state.until)
    return result


def test_slow_claims_get_a_second_and_then_a_twentieth_of_the_time():
    assert pauses(*12 * [0.1], 0.01, 60) == [*10 * [0], 2, 2, 0.2, 3]


def test_a_single_slow_claim_causes_no_pause():
    assert pauses(60) == [0]


@pytest.mark.usefixtures("endless_pauses")
@pytest.mark.parametrize(
    ("stopped_by", "found", "waited_s", "is_paused"),
    [
        ("more", 1, 3, True),
        ("more", 1, 4, False),
        ("more", 0, 0, False),
        ("limit", 0, 3, True),
        ("limit", 0, 4, False),
        ("capacity", 1, 0, False),
    ],
)
def test_a_stopped_claim_pauses_unless_jobs_are_left(stopped_by, found, waited_s, is_paused):
    state = Cooldown("q")
    state.record_jobs([{RUN_AT: 0, CLAIMED_AT: waited_s}], stopped_by, away_s=3.5, now=10)
    state.record_slow_claim(SlowClaim(DEAD_ROWS, 1), 5, found, stopped_by, 10)
    assert (state.until > 10) == is_paused


def test_a_lost_race_pauses_no_recent_winner_and_no_freed_key():
    state = Cooldown("q")
    state.record_jobs([], None, 0, now=10)
    state.record_lost_race(10.05)
    assert state.until == 0
    state.record_lost_race(11)
    assert state.until == 11.1
    state.record_freed()
    assert state.until <= 11


def test_an_empty_claim_is_a_lost_race_only_beside_another_listener(store, pg_url, monkeypatch):
    queue, lost, checks = store.queue("q"), [], []
    check = notifier._Channels._check_listeners
    monkeypatch.setattr(notifier, "_LISTENERS_CHECK_S", 0)
    monkeypatch.setattr(notifier._Channels, "_check_listeners", lambda *a: checks.append(check(*a)))
    monkeypatch.setattr(Cooldown, "record_lost_race", lambda _, at: lost.append(at))

    def wake_in_vain():
        return [queue.enqueue(n, delay_s=LONG_S) for n in range(3)]

    with running(store, {"q": print}), psycopg.connect(pg_url, autocommit=True) as other:
        until(lambda: wake_in_vain() and len(checks) >= 3)
        assert lost == []
        other.execute("SELECT alkstore.wake_channel('q')")
        until(lambda: wake_in_vain() and lost)
