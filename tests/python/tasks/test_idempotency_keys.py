"""`idempotency_key` in the binding, in tasks and in the command. The SQL tests cover its rules."""

import asyncio
import random
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from urllib.parse import urlsplit

import pytest

import alkstore
from alkstore import InvalidName, InvalidOption
from alkstore.cli.main import main
from alkstore.testing import enqueued
from tests.harness.proxy import Proxy


@pytest.fixture
def ran():
    return []


@pytest.fixture
def charge(engine_app, ran):
    return engine_app.task(lambda cents: ran.append(cents), name="charge")


def test_a_duplicate_returns_the_first_id_and_does_not_run_inline(engine_app, charge, ran):
    engine_app.inline = True
    once = charge.using(idempotency_key="k", tenant="a")
    job_ids = [once.enqueue(1), once.enqueue(2), asyncio.run(once.aenqueue(3))]
    job_ids.append(engine_app.store.queue(once.queue).enqueue(4, idempotency_key="k"))
    assert ({*job_ids}, {*map(type, job_ids)}, ran) == ({job_ids[0]}, {int}, [1])


def test_an_inline_duplicate_leaves_a_waiting_job_alone(engine_app, charge, ran):
    first = charge.using(idempotency_key="k").enqueue(1)
    engine_app.inline = True
    assert (charge.using(idempotency_key="k").enqueue(2), ran) == (first, [])


def test_combinations_without_a_meaning_are_refused(engine_app, charge):
    once = charge.using(idempotency_key="k")
    for call in (
        lambda: once.using(unique_key="u").enqueue(1),
        lambda: once.using(unique_key="u", debounce_s=1).enqueue(1),
        lambda: charge.using(idempotency_ttl_s=5).enqueue(1),
        lambda: once.enqueue_batch([charge.prepare(1)]),
        lambda: once.schedule("key", "@every 1h", 1),
        lambda: engine_app.store.outbox("o").enqueue(1, idempotency_key="k"),
    ):
        with pytest.raises(InvalidOption, match="idempotency_key"):
            call()
    with pytest.raises(InvalidName, match="idempotency_key"):
        charge.using(idempotency_key="").enqueue(1)
    assert enqueued(engine_app.store, "default") == []


@pytest.mark.parametrize(
    "key", [{"idempotency_key": "k"}, {"unique_key": "k"}, {"unique_key": "k", "debounce_s": 60}]
)
def test_the_key_of_another_task_is_refused(engine_app, charge, key):
    refund = engine_app.task(lambda cents: None, name="refund").using(**key)
    charge.using(**key).enqueue(1)
    for enqueue in refund.enqueue, lambda cents: asyncio.run(refund.aenqueue(cents)):
        with pytest.raises(InvalidOption, match="another task has this key"):
            enqueue(2)
    assert (enqueued(charge), enqueued(refund)) == ([{"cents": 1}], [])


def test_the_command_prints_the_first_id_until_the_key_expires(store, target, clock, capsys):
    command = ["enqueue", "q", "1", "--url", target, "--idempotency-key", "k"]
    for seconds in (0, 60, 1):
        clock.advance(seconds)
        assert main([*command, "--idempotency-ttl-s", "1m"]) == 0
    output, notes = capsys.readouterr()
    first, duplicate, later = output.split()
    assert notes == f"alkstore: not enqueued: job {first} already used idempotency key 'k'\n"
    assert first == duplicate != later


@pytest.mark.slow
def test_keys_move_to_postgres(sqlite_path, pg_url):
    with alkstore.open(sqlite_path) as file, alkstore.open(pg_url) as server:
        queue = file.queue("q/tenant=a")
        assert queue.cancel(first := queue.enqueue(1, idempotency_key="k"))
        assert main(["move", str(sqlite_path), pg_url]) == 0
        assert server.queue(queue.name).enqueue(1, idempotency_key="k") == first
        assert enqueued(server, "q") == []


@pytest.mark.slow
def test_six_producers_with_rollbacks_and_broken_connections_add_each_event_once(
    store, target, engine
):
    def produce(seed):
        rng, job_ids = random.Random(seed), {}
        with ExitStack() as stack:
            url, faults = target, []
            if engine == "postgres":
                proxy = stack.enter_context(Proxy("127.0.0.1", urlsplit(target).port))
                url, faults = proxy.url(target), [proxy.cut_request, proxy.cut_reply]
            own = stack.enter_context(alkstore.open(url, busy_timeout_s=120))
            queue = own.queue("q")
            while (event := len(job_ids)) < 300:
                if faults and rng.random() < 0.03:
                    rng.choice(faults)(lambda message: b"enqueue_once" in message.sql)
                with suppress(alkstore.Unavailable, InterruptedError):
                    if rng.random() < 0.2:
                        with own.transaction() as tx:
                            queue.enqueue(event, idempotency_key=str(event), tx=tx)
                            raise InterruptedError
                    job_ids[event] = queue.enqueue(event, idempotency_key=str(event))
        return job_ids

    with ThreadPoolExecutor(6) as pool:
        answers = list(pool.map(produce, range(6)))
    jobs = store.queue("q").claim_batch("w", 2000)
    assert (len(jobs), answers) == (300, [{job.payload: job.id for job in jobs}] * 6)
