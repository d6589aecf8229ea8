"""Store.outbox(): a message is delivered if and only if its transaction commits."""

import sqlite3
import threading
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, contextmanager, suppress
from dataclasses import replace
from queue import SimpleQueue
from typing import Any

import psycopg
import pytest

import alkstore
from alkstore import (
    InvalidName,
    InvalidOption,
    InvalidPayload,
    JobHandle,
    JobRecord,
    Outbox,
    Queue,
    StopToken,
    Store,
    StoreClosed,
    Worker,
)
from alkstore._calls.arguments import outbox_queue_name
from tests.python.binding.names import (
    BAD_NAMES,
    GOOD_NAMES,
    NOT_TEXT,
    RESERVED_NAMES,
    refusal,
)
from tests.python.helpers.clock import Clock, after
from tests.python.helpers.roles import Roles
from tests.python.helpers.waiting import until


@pytest.fixture
def outbox(store: Store) -> Outbox:
    return store.outbox("mail")


@contextmanager
def running(loop: Callable[..., None], *arguments: Any) -> Iterator[None]:
    """Run a loop such as outbox.run() in a thread, and stop it at the end of the block."""
    stop = StopToken()
    thread = threading.Thread(target=loop, args=arguments, kwargs={"stop": stop}, daemon=True)
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join(timeout=60)
        assert not thread.is_alive()


@pytest.fixture
def run() -> Iterator[Callable[..., None]]:
    """A function that runs a loop in a thread until the end of the test."""
    with ExitStack() as stack:
        yield lambda *arguments: stack.enter_context(running(*arguments))


def read(outbox: Outbox | Queue, job_id: int) -> JobRecord:
    job = outbox.get_job(job_id)
    assert job is not None
    return job


# -- the calls ------------------------------------------------------------------------------------


def test_a_message_is_a_job_with_the_default_options(
    store: Store, outbox: Outbox, clock: Clock
) -> None:
    queue = store.queue("mail")
    message, job = outbox.enqueue({"to": 7}), queue.enqueue({"to": 7})
    assert (message, job) == (1, 2)
    assert read(outbox, message) == replace(read(queue, job), id=1, queue="__alkstore_outbox_mail")
    assert (outbox.name, repr(outbox)) == ("mail", "<alkstore.Outbox 'mail'>")


def test_each_message_has_its_own_options(outbox: Outbox, clock: Clock) -> None:
    first = outbox.enqueue(
        1, delay_s=60, run_at=after(5), priority=-3, expires_s=90, max_attempts=9
    )
    job = read(outbox, first)
    assert (job.run_at, job.priority, job.expires_at, job.max_attempts) == (
        after(60), -3, after(90), 9,
    )  # fmt: skip
    assert read(outbox, outbox.enqueue(1, run_at=after(5))).run_at == after(5)


def test_wrong_arguments_are_refused_and_add_nothing(store: Store, outbox: Outbox) -> None:
    with pytest.raises(InvalidPayload):
        outbox.enqueue(alkstore.RawJson("{"))
    with pytest.raises(InvalidOption):
        outbox.enqueue(1, delay_s=-1)
    with pytest.raises(InvalidOption):
        outbox.enqueue(1, max_attempts=0)
    with pytest.raises(TypeError, match="tx must be"):
        outbox.enqueue(1, tx="a transaction")  # type: ignore[arg-type]
    with pytest.raises(InvalidOption):
        outbox.run(print, concurrency=0)
    with pytest.raises(InvalidName):
        outbox.run(print, worker_id="a\0b")
    assert store._engine.execute(store._calls.next_due(outbox._queue)) is None


def test_a_queue_and_an_outbox_of_the_same_name_are_independent(
    store: Store, outbox: Outbox
) -> None:
    queue, another = store.queue("mail"), store.outbox("post")
    message = outbox.enqueue("message")
    assert queue.next_due() is None
    assert queue.claim_one("w") is None
    job = queue.enqueue("job")
    for stranger in (queue, another):
        assert stranger.get_job(message) is None
        assert stranger.cancel(message) is False
    assert outbox.get_job(job) is None
    assert outbox.cancel(job) is False
    assert outbox.cancel(message) is True
    assert queue.cancel(job) is True


def test_outbox_calls_on_a_closed_store_raise_store_closed(store: Store, outbox: Outbox) -> None:
    store.close()
    for call in (
        lambda: outbox.enqueue(1),
        lambda: outbox.cancel(1),
        lambda: outbox.get_job(1),
        outbox.sweep_expired,
        lambda: outbox.run(print),
    ):
        with pytest.raises(StoreClosed):
            call()


# -- names ----------------------------------------------------------------------------------------


def test_creating_an_outbox_rejects_an_invalid_name(store: Store) -> None:
    for name in (*BAD_NAMES, *RESERVED_NAMES, *NOT_TEXT, "n" * 238, "é" * 119):
        with pytest.raises(InvalidName):
            store.outbox(name)


def test_python_and_sql_validate_outbox_names_identically(store: Store) -> None:
    good = [name for name in GOOD_NAMES if len(name.encode()) <= 237]
    bad = ["", "n" * 238, "é" * 119, *RESERVED_NAMES, "__alkstore_outbox_mail"]
    for name in [*good, "n" * 237, "é" * 118, *bad]:
        outbox = store.outbox("mail")
        outbox._queue = outbox_queue_name(name)  # bypass the validation in Python
        by_engine = refusal(lambda outbox=outbox: outbox.enqueue(1))
        assert by_engine is (InvalidName if name in bad else None), name
        assert refusal(lambda name=name: store.outbox(name)) is by_engine, name


# -- the transaction ------------------------------------------------------------------------------


class Abandon(Exception):
    pass


@pytest.fixture
def orders(store: Store) -> Callable[[], list[int]]:
    """Creates an application table. Returns a function that lists its committed rows."""
    with store.transaction() as tx:
        tx.connection.execute("CREATE TABLE orders (id integer)")

    def committed() -> list[int]:
        with store.transaction() as tx:
            rows = tx.connection.execute("SELECT id FROM orders ORDER BY id").fetchall()
        return [order for (order,) in rows]

    return committed


def place(outbox: Outbox, order: int, tx: Any) -> int:
    connection = getattr(tx, "connection", None) or tx
    connection.execute(f"INSERT INTO orders VALUES ({order})")
    return outbox.enqueue({"order": order}, tx=tx)


def test_a_message_is_delivered_if_and_only_if_its_transaction_commits(
    store: Store, outbox: Outbox, orders: Any, run: Any
) -> None:
    delivered: SimpleQueue[Any] = SimpleQueue()
    run(outbox.run, lambda job: delivered.put(job.payload))
    with suppress(Abandon), store.transaction() as tx:
        lost = place(outbox, 1, tx)
        assert outbox.get_job(lost, tx=tx) is not None
        raise Abandon
    with store.transaction() as tx:
        place(outbox, 2, tx)
        tx.connection.execute("SAVEPOINT s")
        place(outbox, 3, tx)
        tx.connection.execute("ROLLBACK TO SAVEPOINT s")
        place(outbox, 4, tx)
        assert delivered.empty()
    assert [delivered.get(timeout=60) for _ in range(2)] == [{"order": 2}, {"order": 4}]
    assert orders() == [2, 4]
    assert delivered.empty()


@pytest.mark.parametrize("engine", ["sqlite", "postgres"])  # sync connections only
def test_a_message_commits_and_rolls_back_with_the_callers_connection(
    engine: str, target: str, outbox: Outbox, orders: Any
) -> None:
    with closing(sqlite3.connect(target) if engine == "sqlite" else psycopg.connect(target)) as own:
        lost = place(outbox, 1, own)
        own.rollback()
        assert outbox.get_job(lost) is None
        kept = place(outbox, 2, own)
        assert outbox.get_job(kept) is None
        own.commit()
        assert read(outbox, kept).payload == {"order": 2}
        assert outbox.cancel(kept, tx=own) is True
        own.rollback()
        assert read(outbox, kept).state == "pending"
    assert orders() == [2]


# -- delivery -------------------------------------------------------------------------------------


def test_a_delivered_message_is_acked(outbox: Outbox, run: Any) -> None:
    delivered: SimpleQueue[JobHandle] = SimpleQueue()
    run(outbox.run, delivered.put)
    for n in range(3):
        sent = outbox.enqueue({"n": n}, priority=n)
        job = delivered.get(timeout=60)
        assert (job.id, job.payload, job.priority, job.attempt) == (sent, {"n": n}, n, 1)
        assert job.queue == "__alkstore_outbox_mail"
        until(lambda sent=sent: outbox.get_job(sent) is None)
    assert delivered.empty()


@pytest.mark.slow
def test_a_message_wakes_the_worker_only_at_commit(store: Store, outbox: Outbox, run: Any) -> None:
    delivered: SimpleQueue[int] = SimpleQueue()

    def serve(stop: StopToken) -> None:  # the poll interval is too long to find a message
        Worker(store, {outbox: lambda job: delivered.put(job.id)}, stop=stop, poll_s=3600).run()

    run(serve)
    first = outbox.enqueue(1)
    assert delivered.get(timeout=60) == first
    with store.transaction() as tx:
        second = outbox.enqueue(2, tx=tx)
        assert delivered.empty()
    assert delivered.get(timeout=60) == second


def test_one_worker_serves_queues_and_outboxes(store: Store, outbox: Outbox, run: Any) -> None:
    done: SimpleQueue[tuple[str, int]] = SimpleQueue()

    def handler(kind: str) -> Callable[[JobHandle], None]:
        return lambda job: done.put((kind, job.id))

    def serve(stop: StopToken) -> None:
        handlers = {
            "mail": handler("name"),
            store.queue("jobs"): handler("queue"),
            outbox: handler("outbox"),
        }
        Worker(store, handlers, concurrency=3, stop=stop).run()

    run(serve)
    sent = {
        ("name", store.queue("mail").enqueue(1)),
        ("queue", store.queue("jobs").enqueue(1)),
        ("outbox", outbox.enqueue(1)),
    }
    assert {done.get(timeout=60) for _ in sent} == sent
    with pytest.raises(InvalidName):
        Worker(store, {"__alkstore_outbox_mail": print})


def test_no_message_is_delivered_after_shutdown_starts(outbox: Outbox) -> None:
    stop = StopToken()
    first, second = outbox.enqueue(1), outbox.enqueue(2)
    outbox.run(lambda job: stop.set(), stop=stop)  # returns after the first message
    assert outbox.get_job(first) is None
    assert read(outbox, second).state == "pending"


# -- roles ----------------------------------------------------------------------------------------


@pytest.mark.slow
def test_producer_worker_and_operator_roles_have_their_outbox_privileges(roles: Roles) -> None:
    with alkstore.open(roles.create("producer")) as store:
        outbox = store.outbox("mail")
        assert [outbox.enqueue(n) for n in range(2)] == [1, 2]
        with store.transaction() as tx:
            assert outbox.enqueue(3, delay_s=60, tx=tx) == 3
        for refused in (lambda: outbox.get_job(1), lambda: outbox.cancel(1), outbox.sweep_expired):
            with pytest.raises(psycopg.errors.InsufficientPrivilege):
                refused()
    with alkstore.open(roles.create("worker")) as store:
        outbox = store.outbox("mail")
        delivered: SimpleQueue[int] = SimpleQueue()
        with running(outbox.run, lambda job: delivered.put(job.id)):
            assert [delivered.get(timeout=60) for _ in range(2)] == [1, 2]
            until(lambda: outbox.get_job(2) is None)
        assert read(outbox, 3).state == "pending"
        assert outbox.sweep_expired() == (0, 0)
        for refused in (lambda: outbox.enqueue(4), lambda: outbox.cancel(3)):
            with pytest.raises(psycopg.errors.InsufficientPrivilege):
                refused()
    with alkstore.open(roles.create("operator")) as store:
        assert store.outbox("mail").cancel(3) is True
        assert store.outbox("mail").enqueue(5) == 4
