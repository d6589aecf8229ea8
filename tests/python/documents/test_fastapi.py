"""The examples of docs/guides/fastapi.md do what the page says."""

from __future__ import annotations

import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from threading import Event
from types import ModuleType

import pytest
from fastapi import FastAPI
from fastapi.testclient import TestClient
from sqlalchemy import Engine, create_engine, text
from sqlalchemy.exc import IntegrityError

import alkstore
from alkstore.tasks import App
from alkstore.testing import enqueued
from tests.python.documents.guides import granted, read
from tests.python.documents.test_readme import blocks, run_python
from tests.python.helpers.waiting import until

PAGE = read("guides/fastapi", "python")
PROGRAM = "\n\n".join(blocks(PAGE, "python"))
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
    run_python(PROGRAM, names=vars(page))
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


def test_the_web_process_runs_a_worker(shop: ModuleType, database: Engine) -> None:
    api = FastAPI(lifespan=shop.run_worker)
    api.include_router(shop.api.router)
    with TestClient(api) as client:
        client.post("/orders/7")
        until(lambda: orders(database) == [(7, "confirmed")])


def test_a_worker_that_fails_to_start_raises_at_shutdown(shop: ModuleType) -> None:
    shop.tasks = App()
    shop.tasks.task(name="confirm")(lambda: None)
    entered = Event()

    @shop.tasks.lifespan
    def broken() -> None:
        entered.set()
        raise ZeroDivisionError

    with pytest.raises(ZeroDivisionError), TestClient(FastAPI(lifespan=shop.run_worker)):
        entered.wait(60)
    shop.tasks.close()
