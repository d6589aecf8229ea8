"""Creating, deleting and firing schedules, including concurrent calls, on both engines."""

import subprocess
import sys
import threading
from collections import Counter
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from datetime import timedelta
from typing import Any

import pytest

import alkstore
from alkstore import (
    Fired,
    InvalidName,
    InvalidOption,
    InvalidPayload,
    InvalidSpec,
    RawJson,
    Store,
    StoreClosed,
)
from tests.python.helpers.clock import Clock, after
from tests.python.helpers.schedules import FIRE, FORBID, PERMIT, SCHEDULES, boundaries, last_errors
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import execute

# -- the calls ------------------------------------------------------------------------------------


def test_a_schedule_fires_at_its_boundaries(store: Store, clock: Clock) -> None:
    assert store.schedule("s", "@every 10s", "q", {"a": 1}) == after(10)
    clock.advance(25)
    assert store.fire_schedules() == [Fired("s", "q", 1, after(10)), Fired("s", "q", 2, after(20))]
    assert store.fire_schedules() == []
    job = store.queue("q").claim_one("w")
    assert job is not None
    assert (job.id, job.payload, job.run_at, job.created_at) == (1, {"a": 1}, after(10), after(25))
    assert (job.priority, job.max_attempts, job.expires_at) == (0, 3, None)
    assert job.ack()
    clock.advance(5)
    assert store.fire_schedules("s") == [Fired("s", "q", 3, after(30))]


def test_options_and_raw_payloads_reach_the_job(store: Store, clock: Clock) -> None:
    payload = RawJson('{"b":1, "a":[1.0,1e2], "a":2}')
    store.schedule("s", "@every 1s", "q", payload, priority=-3, max_attempts=7, expires_s=60)
    clock.advance(1)
    store.fire_schedules()
    job = store.queue("q").claim_one("w")
    assert job is not None
    assert (job.payload_text, job.priority, job.max_attempts) == (payload.text, -3, 7)
    assert job.expires_at == after(61)


@pytest.mark.slow
def test_unschedule_deletes_the_schedule(store: Store, clock: Clock) -> None:
    store.schedule("s", "@every 1s", "q", 1)
    clock.advance(1)
    assert store.unschedule("s") is True
    assert store.unschedule("s") is False
    assert store.fire_schedules() == []


def test_schedule_and_unschedule_in_a_transaction(store: Store, clock: Clock) -> None:
    with suppress(ZeroDivisionError), store.transaction() as tx:
        store.schedule("s", "@every 1s", "q", 1, tx=tx)
        raise ZeroDivisionError
    with store.transaction() as tx:
        store.schedule("t", "@every 1s", "q", 1, tx=tx)
        assert store.unschedule("t", tx=tx)
        store.schedule("u", "@every 1s", "q", 1, tx=tx)
    clock.advance(1)
    assert [fired.name for fired in store.fire_schedules()] == ["u"]


REFUSED: list[tuple[type[Exception], tuple[Any, ...], dict[str, Any]]] = [
    *((InvalidSpec, ("s", spec, "q", 1), {}) for spec in ("@daily", "0 2 * * *", "@every 0s", "")),
    (InvalidName, ("", "@every 1s", "q", 1), {}),
    (InvalidName, ("s", "@every 1s", "__alkstore_x", 1), {}),
    (InvalidName, ("s\0", "@every 1s", "q", 1), {}),
    (InvalidName, (7, "@every 1s", "q", 1), {}),
    (InvalidSpec, ("s", 5, "q", 1), {}),
    (InvalidSpec, ("s", "@every 1s\0", "q", 1), {}),
    (InvalidSpec, ("s", None, "q", 1), {}),
    (InvalidPayload, ("s", "@every 1s", "q", object()), {}),
    (InvalidPayload, ("s", "@every 1s", "q", RawJson("{")), {}),
    (InvalidOption, ("s", "@every 1s", "q", 1), {"max_attempts": 0}),
    (InvalidOption, ("s", "@every 1s", "q", 1), {"priority": 2**31}),
    (InvalidOption, ("s", "@every 1s", "q", 1), {"expires_s": -1.5}),
]


def test_invalid_arguments_raise_the_same_error_on_both_engines(store: Store, engine: str) -> None:
    for error, arguments, options in REFUSED:
        with pytest.raises(error):
            store.schedule(*arguments, **options)
    assert execute(store, f"SELECT * FROM {SCHEDULES[engine]}") == []


def test_unschedule_and_leadership_calls_reject_invalid_arguments(store: Store) -> None:
    for call in (store.unschedule, store.resign_schedules):
        with pytest.raises(InvalidName):
            call("")
    with pytest.raises(InvalidName):
        store.lead_schedules("", 1)
    with pytest.raises(InvalidName):
        store.unschedule("__alkstore_x")
    with pytest.raises(InvalidOption):
        store.lead_schedules("a", 0)
    # fire_schedules() does not reject an invalid name. It fires nothing.
    assert store.fire_schedules("") == []


def test_one_owner_leads_until_it_resigns_or_its_lease_expires(store: Store, clock: Clock) -> None:
    assert store.lead_schedules("a", 30) is True
    assert store.lead_schedules("b", 30) is False
    assert store.lead_schedules("a", 10) is True
    assert store.resign_schedules("b") is False
    clock.advance(11)
    assert store.resign_schedules("a") is False
    assert store.lead_schedules("b", 30) is True
    assert store.resign_schedules("b") is True
    assert store.lead_schedules("a", 30) is True


def test_schedule_calls_on_a_closed_store_raise_store_closed(target: str) -> None:
    with alkstore.open(target) as store:
        pass
    calls: list[Callable[[], Any]] = [
        lambda: store.schedule("s", "@every 1s", "q", 1),
        lambda: store.unschedule("s"),
        lambda: store.fire_schedules(),
        lambda: store.lead_schedules("a", 1),
        lambda: store.resign_schedules("a"),
        lambda: store.run_schedules(alkstore.StopToken()),
    ]
    for call in calls:
        with pytest.raises(StoreClosed):
            call()


# -- one bad schedule -----------------------------------------------------------------------------


@pytest.mark.slow
def test_one_bad_schedule_does_not_stop_the_others(store: Store, clock: Clock, engine: str) -> None:
    for name, payload in (("a", "good"), ("b", "bad"), ("c", "good")):
        store.schedule(name, "@every 10s", "q", payload)
    execute(store, FORBID[engine])
    clock.advance(10)
    assert [fired[::3] for fired in store.fire_schedules()] == [("a", after(10)), ("c", after(10))]
    assert last_errors(store, engine) == {"a": None, "b": "no bad payloads", "c": None}
    # The failing schedule is retried, also when fired by name, and keeps its missed runs.
    assert store.fire_schedules() == []
    assert store.fire_schedules("b") == []
    clock.advance(10)
    assert [fired.name for fired in store.fire_schedules()] == ["a", "c"]
    execute(store, PERMIT[engine])
    assert [fired[::3] for fired in store.fire_schedules()] == [("b", after(10)), ("b", after(20))]
    assert last_errors(store, engine) == {"a": None, "b": None, "c": None}


def test_a_failing_schedule_does_not_count_toward_the_batch_size(
    store: Store, clock: Clock, engine: str
) -> None:
    for name, payload in (("a", "bad"), ("b", "good"), ("c", "good")):
        store.schedule(name, "@every 10s", "q", payload)
    execute(store, FORBID[engine])
    clock.advance(10)
    batches = [[fired.name for fired in store.fire_schedules(n=1)] for _ in range(3)]
    assert batches == [["b"], ["c"], []]


# -- concurrent calls ------------------------------------------------------------------------------


@pytest.mark.slow
def test_concurrent_callers_fire_each_boundary_once(
    store: Store, clock: Clock, target: str
) -> None:
    callers, rounds, step = 6, 15, 3
    for name in "abc":
        store.schedule(name, "@every 1s", name, 1)
    start = threading.Barrier(callers, action=lambda: clock.advance(step), timeout=60)
    end = threading.Barrier(callers, timeout=60)

    def fire() -> list[Fired]:
        fired = []
        with alkstore.open(target) as own:
            for _ in range(rounds):
                start.wait()
                fired += own.fire_schedules()
                end.wait()
        return fired

    with ThreadPoolExecutor(callers) as pool:
        tasks = [pool.submit(fire) for _ in range(callers)]
        fired = Counter((f.name, f.boundary) for task in tasks for f in task.result())
    expected = [after(second) for second in range(1, rounds * step + 1)]
    assert fired == Counter((name, boundary) for name in "abc" for boundary in expected)
    for name in "abc":
        assert boundaries(store, name) == expected


@contextmanager
def firing(store: Store, engine: str) -> Iterator[None]:
    """Fire the schedules in a transaction that commits at the end of the block."""
    with store.transaction() as tx:
        tx.connection.execute(FIRE[engine]).fetchall()
        yield


KILLED = """
import sys
from alkstore import open
with open(sys.argv[1]) as store:
    assert store.lead_schedules("killed", 30)
    with store.transaction() as tx:
        tx.connection.execute(sys.argv[2]).fetchall()
        print("fired", flush=True)
        sys.stdin.read()
"""


@pytest.mark.slow
def test_a_leader_killed_between_firing_and_commit_has_fired_nothing(
    store: Store, clock: Clock, engine: str, target: str
) -> None:
    store.schedule("s", "@every 10s", "q", 1)
    clock.advance(30)
    process = subprocess.Popen(
        [sys.executable, "-c", KILLED, target, FIRE[engine]],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
    )
    with process:
        assert process.stdout is not None
        assert process.stdout.readline() == b"fired\n"
        process.kill()
    assert store.lead_schedules("next", 30) is False
    clock.advance(31)
    assert store.lead_schedules("next", 30) is True
    # PostgreSQL takes a moment to notice the disconnect, and skips the locked row until then.
    fired = until(store.fire_schedules)
    assert [f.boundary for f in fired] == [after(10 * n) for n in range(1, 7)]
    assert boundaries(store) == [after(10 * n) for n in range(1, 7)]


def test_a_calendar_is_stored_extended_fired_and_triggered(store, clock):
    options = {"job_payload": "extra", "backoff_base_s": timedelta(minutes=1), "catch_up": "all"}
    times = (after(seconds) for seconds in (20, 10))
    assert store.set_schedule(
        "s", "c", "q", 0, run_times=times, payloads=["b", "a"], **options
    ) == after(10)
    assert store.extend_calendar("s", "c", [after(20), after(30)], [None, alkstore.RawJson('"c"')])
    assert not store.extend_calendar("s", "outdated", [after(40)])
    clock.advance(60)
    fired = [*store.fire_schedules(), store.trigger_schedule("s")]
    assert [each.boundary for each in fired] == [after(10), after(20), after(30), after(60)]
    jobs = [store.queue("q").get_job(each.job_id) for each in fired]
    assert [job.payload for job in jobs] == ["a", "b", "c", "extra"]
    assert {job.backoff_base_s for job in jobs} == {60}
    assert store.trigger_schedule("missing") is None


@pytest.mark.slow
@pytest.mark.parametrize(
    ("spec", "options", "error"),
    [
        ("0 3 * * *", {}, alkstore.InvalidSpec),
        ("@every 1h", {"run_times": []}, alkstore.InvalidSpec),
        ("@every 1h", {"catch_up": "some"}, alkstore.InvalidOption),
        ("@every 1h", {"catch_up": True}, alkstore.InvalidOption),
        ("c", {"run_times": after(1)}, alkstore.InvalidOption),
        ("c", {"run_times": [None]}, alkstore.InvalidOption),
        ("c", {"run_times": [after(1).replace(tzinfo=None)]}, alkstore.InvalidOption),
        ("c", {"run_times": [after(1)], "payloads": [1, 2]}, alkstore.InvalidPayload),
        ("c", {"run_times": [after(1)], "payloads": "a"}, alkstore.InvalidPayload),
    ],
)
def test_set_schedule_rejects_invalid_arguments(store, spec, options, error):
    with pytest.raises(error):
        store.set_schedule("s", spec, "q", 0, **options)
    assert not store.unschedule("s")


def test_a_fraction_of_a_second_is_rounded_up_before_and_after_it_has_passed(store, clock):
    whole = after(10)
    at = whole - timedelta(microseconds=999_999)
    for seconds, fired in ((9, 0), (1, 2), (1, 0)):
        store.schedule("interval", "@every 1h", "q", 0, start_at=at)
        store.set_schedule("calendar", "once", "q", 0, run_times=[at])
        clock.advance(seconds)
        assert [run.boundary for run in store.fire_schedules()] == [whole] * fired
