"""How often a waiting thread wakes up without a notification."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from alkstore.wakeup import Wakeup


def test_only_the_main_thread_wakes_up_for_signals(monkeypatch: pytest.MonkeyPatch) -> None:
    wakeup, sleeps = Wakeup(), []
    monkeypatch.setattr(wakeup, "_receive", lambda seconds: sleeps.append(seconds) or True)
    wakeup.wait()
    with ThreadPoolExecutor() as pool:
        pool.submit(wakeup.wait).result()
    assert sleeps == [0.5, 60]
