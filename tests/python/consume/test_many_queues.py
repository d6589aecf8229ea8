"""The calls with which a worker serves many queues in few statements."""

from __future__ import annotations

from alkstore import Store


def test_due_in_s_reports_the_given_queues_that_have_jobs(store: Store) -> None:
    odd = 'a "b", {é} \\ 😀'
    for name in ("ready", "paused", "other", odd, "NULL", "1"):
        store.queue(name).enqueue({})
    store.queue("later").enqueue({}, delay_s=1000)
    store.queue("paused").pause()
    with store._engine.session() as session:
        names = ["ready", "later", "paused", "empty", odd, "NULL", "1"]
        due_s = session.execute(session.calls.due_in_s(names))
        assert session.execute(session.calls.due_in_s([])) == {}
    assert 0 < due_s.pop("later") <= 1001
    assert due_s.keys() == {"ready", odd, "NULL", "1"}
    assert max(due_s.values()) <= 0
