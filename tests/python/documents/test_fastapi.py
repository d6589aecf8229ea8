"""The examples of docs/guides/fastapi.md do what the page says."""

import asyncio
import re
import signal
import subprocess
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path
from types import ModuleType
from typing import Annotated
from urllib.parse import urlsplit

import psycopg
import pytest
from fastapi import Depends, HTTPException
from fastapi.testclient import TestClient
from sqlalchemy import Engine, create_engine, text
from sqlalchemy.exc import IntegrityError

import alkstore
from alkstore.testing import adrain, enqueued, use_database
from tests.harness import pgbouncer
from tests.python.documents.guides import granted, read
from tests.python.helpers.manual import blocks, run_python
from tests.python.helpers.tiers import on_sqlite
from tests.python.helpers.waiting import until

pytestmark = pytest.mark.slow

PAGE = read("guides/fastapi", "python")
*SHOP, RUN_WORKER = blocks(PAGE, "python")
PROGRAM = "\n\n".join(SHOP)
WITH_WORKER = PROGRAM.replace(
    "api = FastAPI()", f"{RUN_WORKER}\napi = FastAPI(lifespan=run_worker)"
)
FAILING_WORKER = WITH_WORKER.replace("    yield\n    await engine.dispose()", "    yield 1 / 0")
TABLE = "orders (id integer PRIMARY KEY, state text)"


@pytest.fixture
def database(engine: str, target: str, monkeypatch: pytest.MonkeyPatch) -> Iterator[Engine]:
    """Prepare the database as the page says, and yield a sync engine for it."""
    assert f"`{TABLE}`" in PAGE
    alkstore.install(target)
    with granted(PAGE, target) as granted_target:
        is_sqlite = engine == "sqlite"
        rest = f"/{target}" if is_sqlite else granted_target.removeprefix("postgresql://")
        driver = "sqlite+aiosqlite" if is_sqlite else "postgresql+asyncpg"
        assert f"`{driver}://" in PAGE
        monkeypatch.setenv("ALKSTORE_URL", f"{driver}://{rest}")
        database = create_engine(f"{'sqlite' if is_sqlite else 'postgresql+psycopg'}://{rest}")
        with database.begin() as connection:
            connection.execute(text(f"CREATE TABLE {TABLE}"))
        yield database
        database.dispose()


@pytest.fixture
def shop(database: Engine) -> Iterator[ModuleType]:
    page = ModuleType("shop")
    run_python(WITH_WORKER, names=vars(page))
    yield page
    page.tasks.close()


def orders(database: Engine) -> list[tuple[int, str]]:
    with database.connect() as connection:
        return [tuple(row) for row in connection.execute(text("SELECT * FROM orders"))]


def test_the_test_of_the_page_passes(shop: ModuleType, database: Engine) -> None:
    shop.test_an_order_is_confirmed()
    assert orders(database) == [(7, "confirmed")]


def test_a_worker_process_runs_the_job_of_a_request(
    shop: ModuleType, database: Engine, tmp_path: Path
) -> None:
    with TestClient(shop.api) as client:
        client.post("/orders/7")
        with pytest.raises(IntegrityError):
            client.post("/orders/7")
        client.portal.call(shop.engine.dispose)
    assert (orders(database), enqueued(shop.confirm)) == ([(7, "new")], [{"id": 7}])
    (tmp_path / "shop.py").write_text(PROGRAM)
    command = [sys.executable, "-m", "alkstore", "worker", "shop:tasks", "--burst"]
    subprocess.run(command, cwd=tmp_path, check=True)
    assert (orders(database), enqueued(shop.confirm)) == ([(7, "confirmed")], [])


def test_an_endpoint_uses_the_async_store_of_the_current_database(
    shop: ModuleType, tmp_path: Path
) -> None:
    with TestClient(shop.api) as client:
        client.post("/imports", json=[1, 2]).raise_for_status()
        with use_database(shop.tasks, tmp_path / "other.db"):
            client.post("/imports", json=[3]).raise_for_status()
            assert enqueued(shop.confirm) == [{"id": 3}]
    assert enqueued(shop.confirm) == [{"id": 1}, {"id": 2}]


def test_a_task_commits_through_a_dependency(shop: ModuleType, database: Engine) -> None:
    with TestClient(shop.api) as client:
        client.post("/orders/7")
        client.post("/orders/8")
        shop.delete_order.enqueue(7)
        assert client.portal.call(adrain, shop.tasks) == 3
    assert orders(database) == [(8, "confirmed")]


def test_a_sync_dependency_yields_a_transaction(shop: ModuleType) -> None:
    def transaction() -> Iterator[alkstore.Transaction]:
        with shop.tasks.store.transaction() as tx:
            yield tx

    @shop.api.post("/confirm/{id}")
    def confirm(
        id: int, tx: Annotated[alkstore.Transaction, Depends(transaction, scope="function")]
    ) -> None:
        shop.confirm.using(tx=tx).enqueue(id)
        if id % 2:
            raise HTTPException(409)

    with TestClient(shop.api) as client, ThreadPoolExecutor(4) as threads:
        responses = threads.map(client.post, [f"/confirm/{id}" for id in range(20)])
        assert [each.status_code for each in responses] == [200, 409] * 10
    assert sorted(call["id"] for call in enqueued(shop.confirm)) == [*range(0, 20, 2)]


def test_a_job_that_is_enqueued_after_the_last_commit_is_discarded(shop: ModuleType) -> None:
    async def enqueue_late() -> int:
        async with shop.Session() as session:
            await session.commit()
            job_id = await shop.confirm.using(tx=session).aenqueue(7)
        await shop.engine.dispose()
        return job_id

    assert (asyncio.run(enqueue_late()), enqueued(shop.confirm)) == (1, [])


def test_the_web_process_runs_a_worker(
    shop: ModuleType, database: Engine, monkeypatch: pytest.MonkeyPatch
) -> None:
    assert "`RUN_WORKER=1 uvicorn shop:api`" in PAGE
    monkeypatch.setenv("RUN_WORKER", "1")
    with TestClient(shop.api) as client:
        client.post("/orders/7")
        until(lambda: orders(database) == [(7, "confirmed")])


APPLICATION_TESTS = """
from threading import Event

def test_no_worker_starts(monkeypatch):
    monkeypatch.setattr(type(tasks), "worker", None)
    with TestClient(api):
        pass

def test_with_a_worker(monkeypatch):
    has_ended, stop = Event(), stop_server
    monkeypatch.setitem(globals(), "stop_server", lambda worker: (stop(worker), has_ended.set()))
    monkeypatch.setenv("RUN_WORKER", "1")
    with TestClient(api):
        assert has_ended.wait(60)
"""


@on_sqlite
def test_pytest_starts_no_worker_unless_asked_and_reports_its_failure(
    database: Engine, pytester: pytest.Pytester, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    pytester.makepyfile(test_shop=FAILING_WORKER + APPLICATION_TESTS)
    result = pytester.runpytest_subprocess("-k", "worker", "--tb=line")
    result.assert_outcomes(passed=1, failed=1)
    result.stdout.fnmatch_lines(["*ZeroDivisionError*", "FAILED *test_with_a_worker*"])


def test_a_worker_that_fails_to_start_stops_the_server(
    database: Engine, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("RUN_WORKER", "1")
    (tmp_path / "shop.py").write_text(FAILING_WORKER)
    command = [sys.executable, "-m", "uvicorn", "shop:api", "--port", "0"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=120)
    assert done.returncode == -signal.SIGTERM
    assert "ZeroDivisionError" in done.stderr


@pytest.mark.skipif(not pgbouncer.program(), reason="PgBouncer is not installed")
def test_the_example_works_behind_pgbouncer(pg_url: str, monkeypatch: pytest.MonkeyPatch) -> None:
    [option] = re.findall(r"`(connect_args=.*?)`", PAGE)
    with psycopg.connect(pg_url) as connection:
        connection.execute(f"CREATE TABLE {TABLE}")
    server, shop = urlsplit(pg_url), ModuleType("shop")
    with pgbouncer.PgBouncer(server.port) as pooler:
        url = pooler.url(server.path[1:])
        monkeypatch.setenv("ALKSTORE_URL", url.replace("postgresql:", "postgresql+psycopg:"))
        run_python(PROGRAM.replace('_URL"]', f'_URL"], {option}', 1), names=vars(shop))
        with TestClient(shop.api) as client, closing(shop.tasks):
            for order in range(20):  # psycopg would prepare a statement after five executions
                client.post(f"/orders/{order}")
            assert client.portal.call(adrain, shop.tasks) == 20
            client.portal.call(shop.engine.dispose)
