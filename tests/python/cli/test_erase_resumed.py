"""An erasure after an interrupted one."""

import psycopg
import pytest

import alkstore
from alkstore._calls import chunks
from alkstore.cli.main import main
from tests.python.helpers.erasure import search, step


@pytest.mark.parametrize("is_command", [False, True])
def test_a_resumed_erasure_finds_a_job_that_was_committed_behind_it(pg_url, is_command):
    with alkstore.open(pg_url) as store, psycopg.connect(pg_url) as tx:
        with tx.transaction():
            store.queue("q").tenant("acme").enqueue("secret", tx=tx)
            store.queue("q").enqueue_batch(range(2100))
            assert step(store, "acme", n=1) == (0, False)
        if is_command:
            assert not main(["erase-tenant", "acme", "--yes", "--url", pg_url])
        else:
            assert store.erase_tenant("acme") == 1
    assert search(pg_url, "secret") == []


def test_repeated_calls_finish_if_a_scan_exceeds_the_time_limit(pg_url, monkeypatch, caplog):
    monkeypatch.setattr(chunks, "SCAN_TIMEOUT_S", 0)
    monkeypatch.setattr(chunks, "BATCH_SIZE", 10)
    with alkstore.open(pg_url) as store:
        store.queue("q").enqueue_batch(range(2100))
        store.queue("q").tenant("acme").enqueue("secret")
        with pytest.raises(alkstore.Busy):
            store.erase_tenant("acme")
        assert store.erase_tenant("acme") == 1
    assert "the first scan finished, but the second did not" in caplog.text
