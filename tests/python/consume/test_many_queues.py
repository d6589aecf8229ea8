"""The calls with which a worker serves many queues in few statements."""

from collections.abc import Sequence
from pathlib import Path
from typing import Any

import pytest

import alkstore
from alkstore import AlkstoreError, Store
from alkstore._calls import CheckIn
from alkstore._consume.maintenance import _CHECK_IN_INTERVAL_S, Maintenance, QueueActivity
from tests.python.helpers.clock import START
from tests.python.helpers.workers import execute, warnings

NAMES = [f"q{number}" for number in range(250)]


class CheckIns:
    """Sends the check-ins of a worker on many queues, and records the size of each statement."""

    def __init__(self, store: Store, engine: str, monkeypatch: pytest.MonkeyPatch) -> None:
        self._store = store
        self._prefix = "alkstore_" if engine == "sqlite" else "alkstore."
        self._activity = {name: QueueActivity() for name in NAMES}
        self._maintenance = Maintenance(store._engine, store._engine, "w", 4, self._activity)
        self.sizes: list[int] = []
        self.refused: set[str] = set()
        check_in = store._calls.check_in

        def recorded(reports: Sequence[CheckIn]) -> Any:
            self.sizes.append(len(reports))
            if any(report.queue in self.refused for report in reports):
                raise AlkstoreError("refused")
            return check_in(reports)

        monkeypatch.setattr(store._calls, "check_in", recorded)

    def finish_job(self, queue: str) -> None:
        self._activity[queue].finished.append(("ack", START, START, 1, START, 0, ""))

    def send(self) -> float:
        self._maintenance._aggregate()
        with self._store._engine.session() as session:
            return self._maintenance._check_in(session)

    def listed(self) -> set[str]:
        return {row[0] for row in execute(self._store, f"SELECT queue FROM {self._prefix}workers")}

    def done(self) -> list[tuple[Any, ...]]:
        sql = f"SELECT queue, done FROM {self._prefix}activity WHERE done > 0 ORDER BY queue"
        return execute(self._store, sql)


@pytest.fixture
def check_ins(store: Store, engine: str, monkeypatch: pytest.MonkeyPatch) -> CheckIns:
    return CheckIns(store, engine, monkeypatch)


def test_idle_queues_check_in_a_hundred_at_a_time(check_ins: CheckIns) -> None:
    check_ins.send()
    assert check_ins.sizes == [100, 100, 50]
    assert check_ins.listed() == set(NAMES)


@pytest.mark.slow
def test_a_refused_queue_blocks_no_other_and_keeps_its_counts(
    check_ins: CheckIns, caplog: pytest.LogCaptureFixture
) -> None:
    for queue in ("q5", "q7", "q9"):
        check_ins.finish_job(queue)
    check_ins.refused = {"q7", "q120"}
    assert check_ins.send() == _CHECK_IN_INTERVAL_S
    assert check_ins.listed() == set(NAMES) - check_ins.refused
    assert warnings(caplog) == ["queue 'q7': check-in failed: refused; jobs are not affected"]
    check_ins.refused = set()
    check_ins.send()
    assert check_ins.done() == [("q5", 1), ("q7", 1), ("q9", 1)]


def test_a_check_in_is_not_retried_for_every_queue_during_an_outage(check_ins: CheckIns) -> None:
    check_ins.refused = set(NAMES)
    assert check_ins.send() > _CHECK_IN_INTERVAL_S
    assert check_ins.sizes == [100, 1, 1]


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
        assert session.execute(session.calls.due_in_s([*names, *NAMES])).keys() == due_s.keys()
    assert 0 < due_s.pop("later") <= 1001
    assert due_s.keys() == {"ready", odd, "NULL", "1"}
    assert max(due_s.values()) <= 0


def test_due_in_s_on_sqlite_does_not_visit_other_queues(sqlite_path: Path) -> None:
    with alkstore.open(sqlite_path) as store, store.transaction() as tx:

        def steps() -> int:
            counted: list[None] = []
            call = store._calls.due_in_s(["q0"]).within(tx.connection)
            store._engine.execute(call)  # preparing the statement also takes steps
            tx.connection.set_progress_handler(lambda: counted.append(None), 1)
            assert store._engine.execute(call).keys() == {"q0"}
            tx.connection.set_progress_handler(None, 1)
            return len(counted)

        store.queue("q0").enqueue(1, delay_s=1000, tx=tx)
        alone = steps()
        for name in NAMES[1:]:
            store.queue(name).enqueue(1, delay_s=1000, tx=tx)
        assert steps() < 2 * alone
