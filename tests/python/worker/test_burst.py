"""A burst worker also runs the jobs that its own claims and sweeps make ready."""

import threading
import time
from itertools import count

import pytest

import alkstore
from alkstore import Busy, Retry, StopToken, Unavailable, Worker
from alkstore._calls import chunks
from alkstore._consume import maintenance
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import LONG_S, is_gone, locked, record, running


def add_parent(queue, child_queue, **child_options):
    parent = queue.enqueue("parent")
    child = child_queue.enqueue("child", **child_options)
    queue.add_children(parent, child_queue.name, [child], always=True)
    return parent


def burst(store, handler=lambda job: None, **options):
    with running(store, {"a": handler, "b": handler}, burst=True, tenants=True, **options) as run:
        run.join()


@pytest.mark.parametrize("name", ["a", "a/tenant=acme"])
@pytest.mark.parametrize("successor", ["parent", "notice"])
def test_a_job_that_an_empty_claim_makes_ready_runs(store, clock, name, successor):
    children, queues = store.queue("b", visibility_timeout_s=5, max_attempts=1), []
    if successor == "parent":
        add_parent(store.queue(name), children)
    else:
        children.set_dead_notice(name)
        children.enqueue(1)
    assert children.claim_one("crashes")
    clock.advance(6)
    burst(store, lambda job: queues.append(job.queue))
    assert queues == [name]


def test_a_plain_worker_sweeps_only_with_sweep_s(store, clock):
    parent = add_parent(store.queue("a"), store.queue("b"), expires_s=5)
    clock.advance(6)
    burst(store)
    assert record(store.queue("a"), parent).condition == "waiting"
    burst(store, sweep_s=LONG_S)
    assert is_gone(store.queue("a"), parent)


@pytest.mark.slow
@pytest.mark.parametrize("name", ["b", "b/tenant=acme"])
@pytest.mark.sampled
def test_a_child_may_expire_behind_a_limit(store, silent, name):
    children = store.queue(name)
    children.set_limit(rate=1, per_s=LONG_S)
    children.enqueue("uses the rate")
    parent = add_parent(store.queue("a"), children, expires_s=1)
    burst(store, sweep_s=LONG_S)
    assert is_gone(store.queue("a"), parent)


@pytest.mark.slow
def test_a_limit_may_hold_back_the_parent_after_the_last_sweep(store, silent):
    parents, children = store.queue("a"), store.queue("b")
    parents.set_limit(rate=1, per_s=4)
    children.set_limit(rate=1, per_s=LONG_S)
    for queue in parents, children:
        queue.enqueue("uses the rate")
    parent = add_parent(parents, children, expires_s=1)
    burst(store, sweep_s=LONG_S)
    assert is_gone(parents, parent)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("error", "failures", "commits"),
    [(Busy, 1, False), (Unavailable, 4, False), (Unavailable, 1, True)],
    ids=["conflict", "outage", "lost reply"],
)
@pytest.mark.sampled
def test_the_last_sweep_is_retried(store, clock, silent, monkeypatch, error, failures, commits):
    parents, sweep, calls = store.queue("a").tenant("acme"), chunks.sweep, count()
    parent = add_parent(parents, store.queue("b"), expires_s=5)
    store.queue("b").pause()
    parents.enqueue("slow")

    def failing(*arguments):
        if arguments[-1] == "b" and 0 < next(calls) <= failures:
            if commits:
                list(sweep(*arguments))
            raise error("injected")
        yield from sweep(*arguments)

    monkeypatch.setattr(chunks, "sweep", failing)
    burst(store, lambda job: clock.advance(6), sweep_s=LONG_S)
    assert is_gone(parents, parent)


@pytest.mark.slow
def test_the_worker_waits_for_its_periodic_sweep(store, clock, monkeypatch):
    parents, sweep = store.queue("a").tenant("acme"), chunks.sweep
    parent = add_parent(parents, store.queue("b"), expires_s=5)
    store.queue("b").pause()
    slow, has_started, has_swept = parents.enqueue("slow"), threading.Event(), threading.Event()

    def commits_late(*arguments):
        if has_started.is_set() and not has_swept.is_set():
            clock.advance(6)
            with store.transaction() as tx:
                store.queue("b").sweep_expired(tx=tx)
                has_swept.set()
                time.sleep(0.5)  # a slow commit, during which the worker runs out of jobs
        yield from sweep(*arguments)

    def handle(job):
        has_started.set()
        until(has_swept.is_set)

    monkeypatch.setattr(maintenance, "_INITIAL_DELAY_S", 0)
    monkeypatch.setattr(chunks, "sweep", commits_late)
    burst(store, handle, sweep_s=0.05)
    assert is_gone(parents, slow, parent)


@pytest.mark.slow
def test_an_open_write_transaction_does_not_keep_an_idle_worker_running(sqlite_path, caplog):
    with alkstore.open(sqlite_path, busy_timeout_s=0.01) as store, locked(str(sqlite_path)):
        burst(store, sweep_s=LONG_S)
    assert "queue 'a': sweep failed" in caplog.text


def test_a_stop_request_ends_the_first_sweep(local, monkeypatch):
    stop, job_id = StopToken(), local.queue("q").enqueue(1)

    def endless(*arguments):
        while True:
            stop.set()
            yield 1000, 0

    monkeypatch.setattr(chunks, "sweep", endless)
    Worker(local, {"q": print}, burst=True, sweep_s=LONG_S, stop=stop).run()
    assert record(local.queue("q"), job_id).attempts == 0


@pytest.mark.parametrize("names", [["a/tenant=x"], ["a", "a/tenant=x", "a/tenant=y"]], ids=len)
def test_delayed_jobs_behind_a_used_up_shared_rate_are_not_awaited(store, names):
    store.queue("a").set_shared_limit(rate=1, per_s=LONG_S)
    for name in names:
        store.queue(name).enqueue("later", delay_s=LONG_S)
    job_id = store.queue(names[-1]).enqueue("uses the rate")
    burst(store)
    assert is_gone(store.queue(names[-1]), job_id)


def test_a_burst_also_runs_jobs_that_become_ready_during_it(store):
    first, second, done = store.queue("first"), store.queue("second", backoff_base_s=0), []

    def handle(job):
        done.append(job.payload)
        if job.payload == "parent":
            first.enqueue("child")
        elif job.payload == "flaky" and job.counted_attempt == 1:
            raise Retry(delay_s=0)

    second.enqueue_batch(["flaky", "parent"], serial_key="k")
    delayed = first.enqueue("delayed", delay_s=1000)
    paused = store.queue("paused")
    paused.enqueue("paused")
    paused.pause()
    stop = alkstore.StopToken()
    handlers = dict.fromkeys(["first", "second", "paused"], handle)
    Worker(store, handlers, burst=True, poll_s=600, stop=stop).run()
    assert done == ["flaky", "flaky", "parent", "child"]
    assert not is_gone(first, delayed)
    assert not stop.is_set()
