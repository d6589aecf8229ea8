"""The statements under "Sweep everything" leave nothing to sweep."""

import pytest

from tests.python.documents.guides import for_engine, read, run_sql
from tests.python.helpers.manual import blocks
from tests.python.helpers.tiers import on_sqlite
from tests.python.helpers.workers import count, execute

pytestmark = pytest.mark.slow

SWEEP = blocks(read("guides/sql", "sql").partition("\n## Sweep everything\n")[2], "sql")[0]


@pytest.fixture
def step(store, engine, target):
    """Runs the statement once, and returns the names for which `more` is true."""

    def step():
        rows = run_sql(SWEEP, target, for_engine(engine, SWEEP))
        return [row[:-2] for row in rows if row.endswith("|1")]

    return step


@pytest.fixture
def sweep(step):
    def sweep():
        assert any(not step() for _ in range(20))

    return sweep


def test_queues_outboxes_and_tenants_are_swept(sweep, store, engine, clock):
    sweep()  # an empty database
    for name in ("it's", "q/tenant=acme"):
        store.queue(name, dead_letter_retention_s=5).enqueue(1, expires_s=5)
        store.outbox(name).enqueue(1, expires_s=5)
    store.queue("q").enqueue(2)
    for dead in (4, 2):  # the outboxes keep their dead messages
        clock.advance(6)
        sweep()
        assert count(store, engine, "state = 'dead'") == dead
        assert count(store, engine, "state <> 'dead'") == 1


@pytest.mark.parametrize("turned_off", [False, True])
def test_queues_with_only_history_are_swept(sweep, store, clock, turned_off):
    queues = acked, cancelled = store.queue("acked/tenant=acme"), store.queue("cancelled")
    for queue in queues:
        queue.set_history(keep_s=5)
    ids = {queue: queue.enqueue(1) for queue in queues}
    job = acked.claim_one("a test")
    assert job.set_result(1)
    assert job.ack()
    assert cancelled.cancel(ids[cancelled])  # leaves a record that job_history does not show
    if turned_off:
        for queue in queues:
            queue.set_history(keep_s=None)
    for states in (["succeeded", "cancelled"], ["unknown", "unknown"]):
        sweep()
        assert [queue.get_status(ids[queue]).state for queue in queues] == states
        clock.advance(606 if turned_off else 6)


def test_names_that_a_sweep_rejects_do_not_stop_it(sweep, store, engine, clock):
    pause = (
        "INSERT INTO alkstore_pause(queue) VALUES"
        if engine == "sqlite"
        else "SELECT alkstore.pause"
    )
    for name in ("/tenant=acme", "__alkstore_outbox_/tenant=acme", "__alkstore_other"):
        execute(store, f"{pause} ('{name}')")
    store.queue("q").enqueue(1, expires_s=5)
    clock.advance(6)
    sweep()
    assert count(store, engine, "state = 'dead'") == 1


def enqueue_for_tenants(store, engine, tenants):
    insert = {
        "sqlite": "INSERT INTO alkstore_enqueue (queue, payload, expires_s) SELECT {}, '1', 5",
        "postgres": "SELECT alkstore.enqueue({}, '1', expires_s => 5)",
    }[engine].format("'m/tenant=' || i")
    numbers = f"WITH RECURSIVE t(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM t WHERE i < {tenants})"
    execute(store, f"{numbers} {insert} FROM t")


@on_sqlite
def test_a_step_is_bounded_and_names_the_unfinished_queue(step, store, engine, clock):
    enqueue_for_tenants(store, engine, 1001)
    for name in ("a", "z"):
        store.queue(name).enqueue(1, expires_s=5)
    clock.advance(6)
    assert (step(), count(store, engine, "state = 'dead'")) == (["m"], 1002)
    assert (step(), count(store, engine, "state = 'dead'")) == ([], 1003)


def test_ten_thousand_tenants_are_swept(sweep, store, engine, clock):
    enqueue_for_tenants(store, engine, 10_000)
    clock.advance(6)
    sweep()
    assert count(store, engine, "state = 'dead'") == 10_000
