"""The examples of docs/guides/fastapi.md do what the page says."""

from __future__ import annotations

import re
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from types import ModuleType
from urllib.parse import urlsplit

import psycopg
import pytest
from fastapi import FastAPI
from fastapi.testclient import TestClient
from sqlalchemy import Engine, create_engine, text
from sqlalchemy.exc import IntegrityError

import alkstore
from alkstore.testing import adrain, enqueued
from tests.harness import pgbouncer
from tests.python.documents.guides import granted, read
from tests.python.helpers.manual import blocks, run_python
from tests.python.helpers.waiting import until

pytestmark = pytest.mark.slow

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


def test_a_worker_that_fails_to_start_stops_the_server(database: Engine, tmp_path: Path) -> None:
    program = PROGRAM.replace("    yield\n    await engine.dispose()", "    yield 1 / 0")
    (tmp_path / "shop.py").write_text(f"{program}\napi = FastAPI(lifespan=run_worker)")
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
        run_python(PROGRAM.replace('_URL"])', f'_URL"], {option})'), names=vars(shop))
        with TestClient(shop.api) as client, closing(shop.tasks):
            for order in range(20):  # psycopg would prepare a statement after five executions
                client.post(f"/orders/{order}")
            assert client.portal.call(adrain, shop.tasks) == 20
            client.portal.call(shop.engine.dispose)
