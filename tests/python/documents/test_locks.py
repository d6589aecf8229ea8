"""The examples of docs/guides/locks.md do what the page says."""

import asyncio
from pathlib import Path

import pytest

from alkstore import InvalidPayload, Snooze, Store
from alkstore.testing import enqueued
from tests.python.documents.guides import for_engine, loaded, read, run_sql
from tests.python.helpers.manual import blocks

pytestmark = pytest.mark.slow

PAGE = read("guides/locks", "python", "sql")
SHOP = """It needs `grant_producer`:
```python
from alkstore.tasks import App

app = App("app.db")

@app.task
def welcome(account_id: int) -> None: ...

"""


def test_the_task_snoozes_while_the_lock_is_held(store: Store, target: str) -> None:
    with loaded(PAGE, target) as page:
        with store.lock("nightly", ttl_s=60) as lock:
            assert lock.held
            with pytest.raises(Snooze):
                page.rebuild()
        page.rebuild()
    assert store.acquire_lock("nightly", "a test", 60)


def test_the_async_task_waits_without_blocking_the_owner(store: Store, target: str) -> None:
    async def main() -> None:
        awaited = await page.app.async_store()
        async with awaited.lock("account 7", ttl_s=60):
            waiting = asyncio.create_task(page.refresh(7))
            await page.refresh(8)
            assert not waiting.done()
        await waiting

    with loaded(PAGE, target) as page:
        asyncio.run(main())
    assert store.acquire_lock("account 7", "a test", 60)


def test_the_alert_of_a_failed_import_outlasts_the_rollback(sqlite_path: Path) -> None:
    guide = blocks(read("guides/transactions", "python", "sql"), "python")
    [example] = [each for each in guide if "def import_accounts" in each]
    with loaded(f"{SHOP}{example}```\n", str(sqlite_path)) as page:
        page.import_accounts([1])
        with pytest.raises(InvalidPayload):
            page.import_accounts([2, "three"])
        assert enqueued(page.welcome) == [{"account_id": 1}]
        assert len(enqueued(page.alert)) == 1


def test_the_sql_calls_succeed_unless_the_lock_is_held(
    store: Store, engine: str, target: str
) -> None:
    script = for_engine(engine, *blocks(PAGE, "sql"))
    assert run_sql(PAGE, target, script) == 3 * ["nightly" if engine == "sqlite" else "t"]
    assert store.acquire_lock("nightly", "host-2", 60)
    assert run_sql(PAGE, target, script) == ([] if engine == "sqlite" else 3 * ["f"])
