"""Store.lock when acquire_lock has to wait for longer than ttl_s."""

import time
from types import SimpleNamespace

import pytest

from alkstore import Busy, LockHeld, locks


@pytest.fixture
def waits(store, clock, monkeypatch):
    """Functions that run after the next acquire_lock calls, each of which takes 100 seconds."""
    pending, waited, make = [], [], store._engine.execute
    monotonic = SimpleNamespace(monotonic=lambda: time.monotonic() + sum(waited))
    monkeypatch.setattr(locks, "time", monotonic)

    def slow(call):
        answer = make(call)
        if pending and "acquire_lock" in call.sql:
            waited.append(100)
            clock.advance(100)
            pending.pop()()
        return answer

    monkeypatch.setattr(store._engine, "execute", slow)
    return pending


@pytest.mark.parametrize("engine", ["sqlite", "postgres"])
def test_the_lock_is_renewed_before_the_block(store, waits):
    waits.append(lambda: None)
    with store.lock("nightly", ttl_s=60) as lock:
        assert lock.held
        assert not store.acquire_lock("nightly", "other", 60)


@pytest.mark.parametrize("engine", ["sqlite", "postgres"])
def test_the_block_does_not_run_if_another_owner_took_the_lock(store, waits):
    waits.append(lambda: store.acquire_lock("nightly", "other", 60))
    with pytest.raises(LockHeld), store.lock("nightly", ttl_s=60):
        pytest.fail("the block ran")


@pytest.mark.parametrize("engine", ["sqlite", "postgres"])
def test_the_block_does_not_run_if_every_call_is_too_slow(store, waits):
    waits.extend([lambda: None] * 3)
    with pytest.raises(Busy, match="longer than its ttl_s of 60"), store.lock("nightly", ttl_s=60):
        pytest.fail("the block ran")
