"""Every public parameter in seconds takes an int, a float or a timedelta."""

import asyncio
import inspect
import math
import pkgutil
from annotationlib import Format
from contextlib import closing
from datetime import date, datetime, timedelta
from functools import partial
from typing import get_origin, get_type_hints

import pytest

import alkstore
from alkstore import InvalidOption, Retry, StopToken, Worker
from alkstore._calls.arguments import Duration
from alkstore.queue import Options
from alkstore.tasks import App
from alkstore.tasks.app import TaskOptions
from alkstore.tasks.task import CallOptions
from alkstore.worker import Route
from tests.python.helpers.clock import after
from tests.releases.surface import python as public


def stopped():
    stop = StopToken()
    stop.set()
    return stop


def claimed(store):
    store.queue("claims").enqueue({})
    return store.queue("claims").claim_one("w")


def hold(store, ttl_s=60, wait_s=0):
    with store.lock("block", ttl_s, wait_s=wait_s):
        pass


def open_app(**options):
    App(":memory:", **options).store.close()


def enqueue_task(declared, **options):
    if options.keys() & {"debounce_s", "max_delay_s"}:
        options = {"unique_key": "key", "debounce_s": 1} | options
    if "idempotency_ttl_s" in declared | options:
        options["idempotency_key"] = "key"
    app = App(":memory:")
    with app.store:
        app.task(lambda: None, name="t", **declared).using(**options).enqueue()


def wait_for_job(is_async, **timeout_s):
    with closing(App(":memory:")) as app:
        task = app.task(lambda: None, name="t")
        asyncio.run(task.await_job(1, **timeout_s)) if is_async else task.wait(1, **timeout_s)


def calls(store):
    """A way to call each public function that has a duration, given only that duration."""
    queue = store.queue("q")
    return {
        "open": lambda **given: alkstore.open(":memory:", **given).close(),
        "open_async": lambda **given: alkstore.open_async(":memory:", **given)._open().close(),
        "Store.queue": lambda **given: store.queue("q", **given).enqueue({}),
        "Store.schedule": partial(store.schedule, "s", "@every 1h", "q", {}),
        "Store.set_schedule": partial(store.set_schedule, "s", "@every 1h", "q", {}),
        "Store.lead_schedules": partial(store.lead_schedules, "me"),
        "Store.run_schedules": partial(store.run_schedules, stopped()),
        "Store.lock": partial(hold, store),
        "Store.acquire_lock": partial(store.acquire_lock, "l", "me"),
        "Store.renew_lock": partial(store.renew_lock, "l", "me"),
        "Lock": partial(alkstore.Lock, store, "l"),
        "Queue.enqueue": partial(queue.enqueue, {}, idempotency_key="key"),
        "Queue.enqueue_batch": partial(queue.enqueue_batch, [{}]),
        "Queue.consume": lambda **given: list(queue.consume("w", stop=stopped(), **given)),
        "Outbox.enqueue": partial(store.outbox("o").enqueue, {}),
        "Stream.consume": partial(store.stream("s").consume, "c", stop=stopped()),
        "JobHandle.retry": lambda **given: claimed(store).retry(**given),
        "Queue.set_limit": partial(store.queue("limited").set_limit, rate=1),
        "Outbox.set_limit": partial(store.outbox("limited").set_limit, rate=1),
        "Queue.set_shared_limit": partial(store.queue("limited").set_shared_limit, rate=1),
        "Queue.purge_history": queue.purge_history,
        "Outbox.purge_history": store.outbox("o").purge_history,
        "Queue.set_history": queue.set_history,
        "Outbox.set_history": store.outbox("o").set_history,
        "Queue.reschedule": partial(queue.reschedule, 1),
        "Outbox.reschedule": partial(store.outbox("o").reschedule, 1),
        "Queue.replace_job": partial(queue.replace_job, "key", {}, delay_s=1),
        "Queue.debounce": partial(queue.debounce, "key", {}, delay_s=1, max_delay_s=0),
        "JobHandle.release": lambda **given: claimed(store).release(**given),
        "Snooze": alkstore.Snooze,
        "JobHandle.heartbeat": lambda **given: claimed(store).heartbeat(**given),
        "StopToken.wait": stopped().wait,
        "Retry": partial(Retry, "429"),
        "Worker": partial(Worker, store, {"q": print}, processes=1),
        "Route": partial(Route, print),
        "App": open_app,
        "App.limit": lambda **given: App(":memory:").limit("q", rate=1, **given),
        "App.history": lambda **given: App(":memory:").history(**given),
        "App.task": lambda **given: enqueue_task(given),
        "Task.using": partial(enqueue_task, {}),
        "Task.wait": partial(wait_for_job, False),
        "Task.await_job": partial(wait_for_job, True),
    }


@pytest.fixture(scope="module")
def parameters():
    """The (path, parameter) pairs of the public API whose names end in `_s`."""
    return sorted(
        {
            (key.removeprefix("python "), parameter.name)
            for key, signatures in public.surface(public.public_paths()).items()
            for signature in signatures
            for parameter in signature
            if (parameter.name or "").endswith("_s")
            and not key.endswith((":JobRecord", ":Limit"))  # results
        }
    )


@pytest.mark.slow
@pytest.mark.parametrize("engine", ["sqlite", "sqlite-awaited"], indirect=True)
def test_every_duration_parameter_takes_all_three_types(store, parameters):
    known = calls(store)
    # An async twin and Django's store share the methods of the sync class.
    # Django's task options need a project, and are validated by the same code as those of App.task.
    names = {
        (path.partition(":")[2].removeprefix("Async"), name)
        for path, name in parameters
        if not path.startswith("alkstore.django.tasks")
    }
    names = {(path.replace("store.", "Store."), name) for path, name in names}
    assert {path for path, _ in names} == known.keys()
    for path, name in sorted(names - {("Outbox.enqueue", "idempotency_ttl_s")}):  # it is refused
        for value in (60, 59.5, timedelta(minutes=1)):
            known[path](**{name: value})
        for value in (True, math.nan, "60"):
            with pytest.raises(InvalidOption, match=f"{name} must .*, not {value!r}"):
                known[path](**{name: value})


def test_every_duration_parameter_is_annotated_as_one(parameters):
    kinds = (Options, TaskOptions, CallOptions)
    options = {name: hint for kind in kinds for name, hint in get_type_hints(kind).items()}
    for path, name in parameters:
        value = pkgutil.resolve_name(path)
        signature = inspect.signature(get_origin(value) or value, annotation_format=Format.STRING)
        parameter = signature.parameters.get(name)
        if parameter is None:
            assert options[name] == Duration | None
        else:
            assert "Duration" in parameter.annotation, (path, name)


def test_stored_durations_are_rounded_up(store, clock):
    queue = store.queue(
        "q",
        visibility_timeout_s=timedelta(minutes=2),
        backoff_base_s=0.2,
        dead_letter_retention_s=timedelta(days=7),
    )
    job = queue.get_job(queue.enqueue({}, delay_s=0.001, expires_s=timedelta(seconds=600.5)))
    assert (job.run_at, job.expires_at) == (after(1), after(601))
    assert (job.visibility_timeout_s, job.backoff_base_s) == (120, 1)
    assert job.dead_letter_retention_s == 604800
    clock.advance(1)
    handle = queue.claim_one("w")
    assert handle.heartbeat(timedelta(seconds=9.1))
    assert queue.get_job(job.id).claim_expires_at == after(11)
    assert handle.retry("429", delay_s=120.0)
    assert queue.get_job(job.id).run_at == after(121)


def test_a_stop_token_takes_any_timeout_that_an_event_takes():
    for timeout_s in (-0.5, 0, timedelta(microseconds=1), timedelta(seconds=-1)):
        assert StopToken().wait(timeout_s) is False
    assert stopped().wait(math.inf) is True


@pytest.mark.parametrize(
    "value",
    [datetime(2030, 1, 31), date(2030, 1, 31), 1801011200, "2030-01-31T00:00Z", timedelta(hours=1)],
)
def test_an_ambiguous_time_is_refused(value):
    with alkstore.open(":memory:") as store:
        for name, call in [("run_at", "Queue.enqueue"), ("start_at", "Store.schedule")]:
            with pytest.raises(InvalidOption, match=f"{name} must be a timezone-aware") as raised:
                calls(store)[call](**{name: value})
            assert repr(value) in str(raised.value)
