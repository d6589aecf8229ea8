"""The commands `erase-tenant` and `purge-history`."""

import pytest

from tests.python.helpers.commands import feed
from tests.python.helpers.erasure import search

DECLINED = "alkstore: nothing was deleted; answer y, or pass --yes to skip the confirmation\n"


@pytest.fixture(autouse=True)
def jobs(store, clock):
    store.queue("q").set_history(3600)
    for name in ("q/tenant=a%s", "q/tenant=b/tenant=a%s", "q", "r/tenant=a%s"):
        store.queue(name).enqueue_batch(range(5))
        done, dead = store.queue(name).claim_batch("w", 2)
        done.ack()
        dead.fail("no")
        clock.advance(60)
    store.schedule("daily", "@every 1d", "s/tenant=a%s", 0)


def test_erase_tenant_shows_a_preview_and_asks(command, target, monkeypatch):
    asked = (
        "QUEUE  LIVE  DEAD  HISTORY  SCHEDULES\n"
        "q         3     1        2          0\n"
        "r         3     1        0          0\n"
        "s         0     0        0          1\n"
        "Permanently erase tenant a%s, including its notices, limits and settings? [y/N] "
    )
    feed(monkeypatch, b"n\ny\n")
    assert command("erase-tenant", "a%s") == (1, "", asked + DECLINED)
    assert command("erase-tenant", "a%s") == (0, "records deleted: 11\n", asked)
    status, _, error = command("erase-tenant", "a%s")
    assert (status, error[:17]) == (1, "No queue has jobs")
    printed = '{"tenant": "b/tenant=a%s", "deleted": 6}\n'
    assert command("erase-tenant", "b/tenant=a%s", "--yes", "--json") == (0, printed, "")
    assert search(target, "a%s") == []


def test_purge_history_counts_the_attempts_and_asks(command, monkeypatch):
    purge = ("purge-history", "q", "--older-than")
    asked = (
        "Permanently delete all history of queue q and its tenants that is at least 3m old "
        "(4 attempts)? [y/N] "
    )
    feed(monkeypatch, b"\ny\n")
    assert command(*purge, "3m") == (1, "", asked + DECLINED)
    asked = "Permanently delete all history of tenant a%s of queue q (2 attempts)? [y/N] "
    assert command(*purge, "0", "--tenant", "a%s") == (0, "records deleted: 2\n", asked)
    assert command(*purge, "3m", "--yes", "--json") == (0, '{"queue": "q", "deleted": 2}\n', "")


@pytest.mark.parametrize("engine", ["sqlite"])
def test_invalid_arguments_are_reported_before_the_question(command):
    for name in ("", "x" * 256, "__alkstore_notices"):
        assert command("erase-tenant", name)[2].startswith("alkstore: invalid_name: tenant")
    for age in ("-1", "-0.5", "99999d"):
        status, _, error = command("purge-history", "q", f"--older-than={age}")
        assert status != 0
        assert "--older-than" in error
    assert command("purge-history", "q", "--yes")[0] == 2
