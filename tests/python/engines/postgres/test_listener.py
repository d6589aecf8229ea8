"""[poll-net] The notifier finds jobs that come without a notification. Consumers do not poll."""

import random
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from typing import Any

import psycopg
import pytest

import alkstore
from alkstore import Store
from alkstore._engines.postgres import connections
from alkstore._engines.postgres import notifier as _postgres_notifier
from alkstore.stop import Wakeup
from tests.harness.server import Server
from tests.python.helpers.consumers import Consumer, ConsumerSpy, observer, until_idle
from tests.python.helpers.waiting import until

ASKED = """
    SELECT count(*) FROM pg_locks l JOIN pg_database d ON d.oid = l.database
    WHERE d.datname = current_database() AND l.locktype = 'advisory' AND l.mode = 'ShareLock'"""
WAITING = "SELECT pid FROM pg_stat_activity WHERE wait_event = %s"


def enqueue(url: str, payload: object, queue: str = "q") -> None:
    with psycopg.connect(url) as connection:
        connection.execute("SELECT alkstore.enqueue(%s, %s)", [queue, str(payload)])


def test_a_job_enqueued_before_listen_is_found_when_it_commits(
    store: Store, pg_url: str, seen: ConsumerSpy
) -> None:
    with psycopg.connect(pg_url) as first, psycopg.connect(pg_url) as second:
        first.execute("SELECT alkstore.enqueue('q', '1')")
        second.execute("SAVEPOINT s")  # from here on its rows have another transaction's id
        second.execute("SELECT alkstore.enqueue('q', '2')")
        with Consumer(store.queue("q")) as consumer:
            until_idle(seen, pg_url)
            first.commit()
            consumer.expect(1)
            until_idle(seen, pg_url)
            second.commit()
            consumer.expect(1, 2)


@pytest.mark.slow
def test_the_listener_polls_while_the_notify_lock_is_contended(
    seen: ConsumerSpy, monkeypatch: pytest.MonkeyPatch
) -> None:
    # Two notifications must count as a busy queue even on a slow machine.
    monkeypatch.setattr(_postgres_notifier, "_POLL_INTERVAL_S", 2.0)
    # A commit that waits for a missing standby keeps the NOTIFY lock.
    with Server(settings={"synchronous_standby_names": "nobody"}) as server:
        alkstore.install(server.url)
        slow = f"{server.url}?options=-c%20synchronous_commit%3Don"
        with (
            observer(server.url) as watcher,
            alkstore.open(server.url) as store,
            Consumer(store.queue("q")) as consumer,
            ThreadPoolExecutor(6) as producers,
        ):

            def let_one_commit() -> None:
                (pid,) = until(lambda: watcher.execute(WAITING, ["SyncRep"]).fetchone())
                watcher.execute("SELECT pg_cancel_backend(%s)", [pid])
                until(lambda: (pid,) not in watcher.execute(WAITING, ["SyncRep"]).fetchall())

            def asked() -> int:
                [(count,)] = watcher.execute(ASKED)
                return int(count)

            until_idle(seen, server.url)
            assert asked() == 1
            for number in range(6):
                producers.submit(enqueue, slow, number)
            until(lambda: watcher.execute(WAITING, ["object"]).rowcount == 5)
            for _ in range(2):
                let_one_commit()
            until(lambda: asked() == 0)
            for _ in range(4):
                let_one_commit()
            enqueue(server.url, 6)  # sends no notification
            until(lambda: len(consumer.jobs) == 7)
            until(lambda: asked() == 1)
            until_idle(seen, server.url)
            enqueue(server.url, 7)
            until(lambda: len(consumer.jobs) == 8)


@pytest.mark.slow
def test_jobs_are_found_while_another_session_holds_the_advisory_lock_of_a_queue(
    store: Store, pg_url: str, seen: ConsumerSpy
) -> None:
    with observer(pg_url) as stranger:
        stranger.execute("SELECT pg_advisory_lock(alkstore._wake_key('q'))")
        with Consumer(store.queue("q")) as consumer, ExitStack() as others:
            # In any order of the listener's requests, some of these would follow q.
            queues = [f"q{number}" for number in range(9)]
            consumers = [others.enter_context(Consumer(store.queue(queue))) for queue in queues]
            for payload in (1, 2):
                until(lambda: seen.waiting(10))
                for queue in ("q", *queues):
                    enqueue(pg_url, payload, queue)
                until(lambda n=payload: all(len(c.jobs) == n for c in (consumer, *consumers)))
            stranger.execute("SELECT pg_advisory_unlock_all()")
            until(lambda: stranger.execute(ASKED).fetchone() == (10,))


@pytest.mark.slow
def test_no_wake_up_is_lost_while_queues_are_muted_and_unmuted(
    store: Store, pg_url: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Each round ends without further traffic, so a job whose wake-up was lost would remain."""
    monkeypatch.setattr(_postgres_notifier, "_IS_NOTIFY_CONTENDED", b"SELECT true")
    monkeypatch.setattr(_postgres_notifier, "_UNMUTE_AFTER_S", 0.03)
    chance = random.Random(1)

    def produce(pauses_s: list[float]) -> None:
        with psycopg.connect(pg_url) as connection:
            for pause_s in pauses_s:
                connection.execute("SELECT alkstore.enqueue('q', '1')")
                time.sleep(pause_s)
                connection.commit()

    queue = store.queue("q")
    with Consumer(queue) as one, Consumer(queue) as two, ThreadPoolExecutor(6) as producers:
        for jobs in range(18, 26 * 18, 18):
            pauses_s = [chance.choices([0, 0.02, 0.1], k=3) for _ in range(6)]
            list(producers.map(produce, pauses_s))
            until(lambda jobs=jobs: len(one.jobs + two.jobs) == jobs)


def test_listening_on_many_queues_starts_and_stops_in_a_few_statements(
    store: Store, pg_url: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    queues = frozenset({'a "b" 100%s', "x" * 100, *(f"q{number}" for number in range(300))})
    with closing(connections.connect_background(connections.parameters(pg_url))) as connection:
        execute, statements = connection.execute, []

        def counted(*arguments: Any, **options: Any) -> Any:
            statements.append(arguments[0])
            return execute(*arguments, **options)

        monkeypatch.setattr(connection, "execute", counted)
        channels = _postgres_notifier._Channels(store._engine.notifier, connection, "alkstore.")
        listening = "SELECT count(*) FROM pg_listening_channels()"
        channels.listen(queues)
        assert execute(listening).fetchone() == (len(queues),)
        channels.listen(frozenset({"q0"}))
        assert execute(listening).fetchone() == execute(ASKED).fetchone() == (1,)
        assert len(statements) <= 8


@pytest.mark.slow
def test_a_refused_queue_leaves_no_extra_requests_behind(store: Store, pg_url: str) -> None:
    with (
        observer(pg_url) as stranger,
        closing(connections.connect_background(connections.parameters(pg_url))) as connection,
    ):
        stranger.execute("SELECT pg_advisory_lock(alkstore._wake_key('q'))")
        channels = _postgres_notifier._Channels(store._engine.notifier, connection, "alkstore.")
        channels.listen(frozenset({"a"}))
        channels.listen(frozenset({"a", "q", *(f"q{number}" for number in range(9))}))
        assert stranger.execute(ASKED).fetchone() == (10,)
        channels.listen(frozenset({"a"}))
        assert stranger.execute(ASKED).fetchone() == (1,)


@pytest.mark.parametrize("rounds", [0, 2], ids=["at once", "after more notifications"])
def test_a_prefix_is_unmuted_when_its_backlog_ends(store, pg_url, monkeypatch, rounds):
    monkeypatch.setattr(_postgres_notifier, "_UNMUTE_AFTER_S", 3600)
    notifier, wanted = store._engine.notifier, frozenset({"q/tenant="})
    notify = """
        SELECT pg_notify(alkstore._private_channel('q/tenant='), 'q/tenant=' || n)
        FROM generate_series(1, 2) n"""
    with closing(connections.connect_background(connections.parameters(pg_url))) as connection:
        channels = _postgres_notifier._Channels(notifier, connection, "alkstore.")
        monkeypatch.setattr(channels, "_in_progress_xids", set)
        channels.listen(wanted)
        monkeypatch.setattr(notifier, "has_backlog", lambda _: True)
        for _ in range(1 + rounds):
            connection.execute(notify)
            channels.listen(wanted)
            assert connection.execute(ASKED).fetchone() == (0,)
        monkeypatch.setattr(notifier, "has_backlog", lambda _: False)
        channels.listen(wanted)
        assert connection.execute(ASKED).fetchone() == (1,)


def test_the_listener_pauses_only_until_a_consumer_is_idle(
    store: Store, pg_url: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    notifier, pauses = store._engine.notifier, []
    wait = notifier._became_idle.wait

    def pause(timeout_s: float) -> None:
        if not wait(0):
            pauses.append(timeout_s)
            wait()

    def has_paused() -> bool:
        enqueue(pg_url, 1)
        return bool(pauses)

    monkeypatch.setattr(notifier._became_idle, "wait", pause)
    with notifier.subscribe("q", Wakeup()) as subscription:
        subscription.report_claim(found_jobs=True)
        until(has_paused)
        subscription.arm()
        enqueue(pg_url, 2)
        assert not subscription.woken
        subscription.report_claim(found_jobs=False)
        until(lambda: subscription.woken)
