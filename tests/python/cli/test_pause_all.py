"""Pausing and resuming everything, with the commands and with the SQL guide's recipe."""

import pytest

from alkstore._ops import pauses
from tests.python.documents.guides import for_engine, run_sql, section
from tests.python.helpers.check_ins import check_in
from tests.python.helpers.commands import objects
from tests.python.helpers.manual import blocks
from tests.python.helpers.tiers import on_sqlite


@pytest.fixture(params=["commands", "sql"])
def everything(request, command, engine, target):
    """A function that pauses or resumes all queues and schedules."""

    def with_commands(verb):
        for name in (verb, f"{verb}-schedule"):
            assert command(name, "--all")[::2] == (0, "")

    def with_sql(verb):
        recipe = blocks(section("guides/sql", "Pause everything"), "sql")
        [block] = (block for block in recipe if f"alkstore.{verb}(" in block)
        run_sql(block, target, for_engine(engine, block))

    return with_sql if request.param == "sql" else with_commands


def test_every_known_queue_is_paused_even_if_it_is_empty(store, everything):
    store.queue("jobs").tenant("a").enqueue(1, delay_s=3600)
    store.schedule("s", "@every 1h", "scheduled/tenant=a", 1)
    store.queue("hooked").set_dead_notice("alerts")
    store.queue("limited").tenant("a").set_limit(concurrency=5)
    check_in(store, "w", "served", 1)
    store.queue("jobs").tenant("new").pause()
    everything("pause")
    bases = [*map(store.queue, ("jobs", "scheduled", "hooked", "alerts", "limited", "served"))]
    queues = [*bases, *(base.tenant("new") for base in bases)]
    for queue in queues:
        queue.enqueue(1)
        assert queue.claim_one("w") is None, queue.name
    everything("resume")
    assert all(queue.claim_one("w") for queue in queues)


def test_outboxes_and_names_that_only_resemble_a_tenant_are_paused(store, everything):
    queues = [store.outbox("mail"), store.outbox("sms/tenant=a"), store.queue("/tenant=a")]
    for queue in queues:
        queue.enqueue(1)
    claims = [store._calls.claim(queue._queue, "w", 1) for queue in queues]
    everything("pause")
    assert not any(map(store._engine.execute, claims))
    everything("resume")
    assert all(map(store._engine.execute, claims))


def test_every_schedule_skips_its_runs(store, clock, everything, monkeypatch):
    monkeypatch.setattr(pauses, "_PER_TRANSACTION", 2)
    for n in range(5):
        store.schedule(f"s{n}", "@every 1h", f"q{n}", 1)
    everything("pause")
    clock.advance(3600)
    assert store.fire_schedules() == []
    clock.advance(3600)
    everything("resume")
    clock.advance(3600)
    assert len(store.fire_schedules()) == 5


def test_only_changes_are_listed(store, command):
    store.outbox("mail").enqueue(1)
    for name in ("a", "b"):
        store.schedule(name, "@every 1h", f"{name}/tenant=1", 1)
    store.queue("a").pause()
    store.pause_schedule("a")
    assert command("pause", "--all")[1] == "paused outbox mail\npaused queue b\n"
    assert command("pause", "--all")[1] == "no queues to pause\n"
    assert command("pause-schedule", "--all")[1] == "paused schedule b\n"
    assert objects(command("resume", "--all", "--json")[1]) == [
        {"queue": queue, "paused": False} for queue in ("__alkstore_outbox_mail", "a", "b")
    ]
    assert objects(command("resume-schedule", "--all", "--json")[1]) == [
        {"name": name, "paused": False} for name in "ab"
    ]
    assert command("resume-schedule", "--all")[1] == "no schedules to resume\n"


@on_sqlite
def test_an_unclear_selection_changes_nothing(store, command):
    store.schedule("s", "@every 1h", "q", 1)
    for name in ("resume", "resume-schedule", "pause", "pause-schedule"):
        for arguments in ("", "q --all", "--all --outbox", "--all --tenant a"):
            assert command(name, *arguments.split())[:2] == (2, "")
    assert store.queue("q").pause()
    assert store.pause_schedule("s")
