"""A parent gets the results of all its children, or learns which are missing."""

import asyncio
from decimal import Decimal

import pytest

from alkstore._calls import Call
from alkstore.tasks import current_job
from alkstore.testing import drain

MISSING = (None, "the result is missing: its history was deleted or turned off")


def amount() -> Decimal:
    return Decimal(100)


@pytest.fixture
def seen(engine_app):
    """What a parent reads. One child has kept a result, and the other keeps none."""
    seen = []
    engine_app.history(keep_s=600)
    tasks = [engine_app.task(amount, keep_result=True), engine_app.task(lambda: 1, name="plain")]

    @engine_app.task(queue="totals")
    def total():
        seen.extend(child[2:] for child in current_job().child_results())

    total.after(task.prepare() for task in tasks).enqueue()
    drain(engine_app, queues=["default"])
    return seen


def test_a_result_keeps_its_type_after_the_period_of_the_history(engine_app, seen):
    store = engine_app.store
    prefix, past = ("__alkstore_", 0) if store._calls.IS_SQLITE else ("alkstore._", "'epoch'")
    for table in ("attempt", "status"):
        sql = f"UPDATE {prefix}{table} SET ended_at = {past}, prune_at = {past} RETURNING 1"
        store._engine.execute(Call(sql, (), list))
    store.queue("default").sweep_expired()
    assert store.queue("default").get_status(3).state == "unknown"
    drain(engine_app)
    assert seen == [(Decimal(100), None)]


def test_a_purged_result_has_an_error(engine_app, seen):
    engine_app.store.queue("default").purge_history(0)
    drain(engine_app)
    assert seen == [MISSING]


def test_a_result_has_an_error_if_history_is_turned_off_while_the_child_runs(engine_app):
    seen = []
    engine_app.history(keep_s=600)

    @engine_app.task(keep_result=True)
    def part() -> int:
        engine_app.store.queue("default").set_history(None)
        return 1

    total = engine_app.task(lambda: seen.extend(current_job().child_results()), name="total")
    total.after([part.prepare()]).enqueue()
    engine_app.worker(burst=True).run()
    assert [child[2:] for child in seen] == [MISSING]


@pytest.mark.parametrize("way", ["ack", "async", "continue_with"])
@pytest.mark.sampled
def test_a_late_result_has_an_error_as_soon_as_the_parent_can_start(engine_app, way):
    seen, store = [], engine_app.store
    engine_app.history(keep_s=600)

    def start_parent():
        seen.extend(store.queue("totals").claim_one("w").child_results())
        return 5

    def plain() -> int:
        if way == "ack":
            with store.transaction() as tx:
                current_job().ack(tx=tx)
        else:
            engine_app.continue_with([])
        return start_parent()

    async def awaited():
        await current_job().ack()
        return await asyncio.to_thread(start_parent)

    functions = amount, lambda: current_job().ack(result=1), awaited if way == "async" else plain
    parts = [engine_app.task(each, keep_result=True) for each in functions]
    total = engine_app.task(lambda: None, name="total", queue="totals")
    total.after(part.prepare() for part in parts).enqueue()
    drain(engine_app, queues=["default"])
    assert [child.result for child in seen] == ["100", 1, None]
    assert "ack(result=...)" in seen[2].result_error


def test_a_child_that_leaves_the_result_to_its_continuation_is_not_listed(engine_app):
    seen = []
    engine_app.history(keep_s=600)

    @engine_app.task(keep_result=True)
    def count(page: int) -> int | None:
        if page == 2:
            return page
        engine_app.continue_with([count.prepare(page + 1)])
        return None

    total = engine_app.task(lambda: seen.extend(current_job().child_results()), name="total")
    total.after([count.prepare(1)]).enqueue()
    drain(engine_app)
    assert [child[2:] for child in seen] == [(2, None)]
