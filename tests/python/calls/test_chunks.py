"""Sweeps and trims commit in batches, sync and async."""

import asyncio
import sqlite3
from contextlib import closing
from types import SimpleNamespace

import psycopg
import pytest

import alkstore
from alkstore._calls import chunks, postgres, sqlite
from alkstore._ops.jobs.bulk import change_in_batches
from tests.python.helpers.batches import (
    bury,
    dead_ids,
    raise_after,
    record_results,
    set_batch_size,
)


@pytest.fixture(autouse=True)
def small_batches(monkeypatch):
    set_batch_size(monkeypatch, 3)


def test_a_sweep_continues_until_both_counts_are_below_the_batch_size(store, clock, monkeypatch):
    bury(store.queue("q", dead_letter_retention_s=1), 7)
    store.queue("q").enqueue_batch(range(4), expires_s=1)
    clock.advance(2)
    results = record_results(monkeypatch, "sweep_expired")
    assert store.queue("q").sweep_expired() == (4, 7)
    assert results == [(3, 3), (1, 3), (0, 1)]


def test_a_failed_sweep_keeps_its_earlier_batches(store, clock, monkeypatch):
    queue = store.queue("q")
    queue.enqueue_batch(range(7), expires_s=1)
    clock.advance(2)
    record_results(monkeypatch, "sweep_expired", raise_after(2, alkstore.Unavailable("gone")))
    with pytest.raises(alkstore.Unavailable):
        queue.sweep_expired()
    assert len(dead_ids(queue)) == 6


def test_a_sweep_with_n_or_tx_is_one_call(store, clock, monkeypatch):
    queue = store.queue("q")
    queue.enqueue_batch(range(9), expires_s=1)
    clock.advance(2)
    results = record_results(monkeypatch, "sweep_expired")
    queue.sweep_expired(n=4)
    with store.transaction() as tx:
        queue.sweep_expired(tx=tx)
    assert results == [(4, 0), (5, 0)]


def test_a_trim_is_batched_unless_n_or_tx_is_given(store, monkeypatch):
    stream = store.stream("s")
    stream.publish_batch(range(16))
    offsets = [event.offset for event in stream.read_after(0)]
    results = record_results(monkeypatch, "trim_stream")
    assert stream.trim_to(offsets[5]) == 6
    assert stream.trim_to(offsets[14], n=4) == 4
    with store.transaction() as tx:
        assert stream.trim_to(offsets[14], tx=tx) == 5
    assert results == [3, 3, 0, 4, 5]
    assert [event.payload for event in stream.read_after(0)] == [15]


def test_async_sweep_and_trim_are_batched_on_postgres(pg_url, monkeypatch):
    with psycopg.connect(pg_url) as connection:
        connection.execute("SELECT alkstore.enqueue_batch('q', '[1,2,3,4]', expires_s => 1)")
        connection.execute("UPDATE alkstore._job SET expires_at = '2000-01-01'")
    swept = record_results(monkeypatch, "sweep_expired")
    trimmed = record_results(monkeypatch, "trim_stream")

    async def main():
        async with alkstore.open_async(pg_url) as store:
            stream = store.stream("s")
            await stream.publish_batch(range(5))
            assert await store.queue("q").sweep_expired() == (4, 0)
            assert await stream.trim_to(await stream.last_offset()) == 5

    asyncio.run(main())
    assert (swept, trimmed) == ([(3, 0), (1, 0)], [3, 2])


def test_another_sqlite_writer_can_write_in_every_pause(sqlite_path, monkeypatch):
    def write(seconds):
        assert seconds > 0
        other.execute("INSERT INTO alkstore_enqueue(queue, payload) VALUES ('other', '1')")

    with (
        alkstore.open(sqlite_path) as store,
        closing(sqlite3.connect(sqlite_path, timeout=0, isolation_level=None)) as other,
    ):
        store.stream("s").publish_batch(range(7))
        monkeypatch.setattr(chunks, "time", SimpleNamespace(monotonic=lambda: 0, sleep=write))
        assert store.stream("s").trim_to(7) == 7
        assert len(store.queue("other").claim_batch("w", 9)) == 2


def test_only_sqlite_pauses_and_no_longer_than_a_waiting_writer_needs():
    assert chunks.pause_after(postgres, 5.0) == 0
    assert chunks.pause_after(sqlite, 0.01) == pytest.approx(0.012)
    assert chunks.pause_after(sqlite, 5.0) == pytest.approx(0.102)


def busy(cause):
    error = alkstore.Busy("busy")
    error.__cause__ = cause
    return error


def test_a_batch_that_times_out_is_repeated_smaller_without_losing_ids(monkeypatch):
    set_batch_size(monkeypatch, 20)
    sent = []

    def make(job_ids):
        if len(job_ids) > 2:
            raise busy(psycopg.errors.QueryCanceled())
        sent.extend(job_ids)
        return job_ids

    assert list(change_in_batches(postgres, range(25), make)) == [2] * 12 + [1]
    assert sent == list(range(25))


@pytest.mark.parametrize(
    ("cause", "sizes"),
    [(psycopg.errors.QueryCanceled(), [100, 10, 1]), (psycopg.errors.DeadlockDetected(), [100])],
)
def test_busy_is_raised_if_a_smaller_batch_cannot_help(monkeypatch, cause, sizes):
    set_batch_size(monkeypatch, 100)
    tried = []

    def batch(n):
        tried.append(n)
        raise busy(cause)

    with pytest.raises(alkstore.Busy):
        list(chunks.in_chunks(postgres, batch, int))
    assert tried == sizes
