"""When a waiting thread wakes up, with and without a notification."""

import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from alkstore import Store
from alkstore.stop import Wakeup
from tests.python.helpers.consumers import Consumer, ConsumerSpy, until_idle


def test_only_the_main_thread_wakes_up_for_signals(monkeypatch: pytest.MonkeyPatch) -> None:
    wakeup, sleeps = Wakeup(), []
    monkeypatch.setattr(wakeup, "_receive", lambda seconds: sleeps.append(seconds) or True)
    wakeup.wait()
    with ThreadPoolExecutor() as pool:
        pool.submit(wakeup.wait).result()
    assert sleeps == [0.5, 60]


def test_wake_ups_without_a_waiter_do_not_accumulate() -> None:
    """A consumer that always finds a job never waits for its wake-ups."""
    wakeup = Wakeup()
    for _ in range(1000):
        wakeup.notify()
    assert wakeup._pending.qsize() == 1
    assert wakeup.wait(0)
    assert not wakeup.wait(0)


@pytest.mark.sync_only
def test_wake_ups_work_after_a_thread_failed_to_start(
    store: Store, target: str, monkeypatch: pytest.MonkeyPatch, seen: ConsumerSpy
) -> None:
    def start(thread: threading.Thread) -> None:
        raise RuntimeError("can't start new thread")

    queue = store.queue("q")
    with monkeypatch.context() as patch:
        patch.setattr(threading.Thread, "start", start)
        with pytest.raises(RuntimeError, match="can't start new thread"):
            next(queue.consume("w"))
    with Consumer(queue) as consumer:
        until_idle(seen, target)
        queue.enqueue("told by a wake")
        consumer.expect("told by a wake")
