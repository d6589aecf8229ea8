"""Random combinations of nested blocks, rollbacks, locks and tasks. SEEDS=500 runs more of them."""

import asyncio
import os
import sys
from contextlib import closing
from urllib.parse import urlsplit

import pytest

import alkstore
from alkstore.tasks import App
from tests.harness import pgbouncer
from tests.model.transactions import Program, run_sync
from tests.python.helpers.case_files import run_cases

pytestmark = pytest.mark.slow

SEEDS = int(os.environ.get("SEEDS", "15"))


@pytest.fixture(params=["sqlite", "postgres", "postgres-pgbouncer"])
def url(request):
    if request.param == "sqlite":
        yield str(request.getfixturevalue("sqlite_path"))
    elif request.param == "postgres":
        yield request.getfixturevalue("pg_url")
    elif pgbouncer.program() is None:
        pytest.skip("no pgbouncer")
    else:
        direct = request.getfixturevalue("pg_url")
        with pgbouncer.PgBouncer(urlsplit(direct).port, "transaction") as pooler:
            yield pooler.url(direct.rpartition("/")[2])


@pytest.mark.parametrize("is_async", [False, True], ids=["sync", "async"])
def test_blocks_follow_the_model(url, is_async):
    with closing(App(url)) as app, alkstore.open(url) as rival:
        async_store = asyncio.run(app.async_store()) if is_async else None
        for seed in range(SEEDS):
            print("seed", seed)
            program = Program(seed, app.store, rival, async_store=async_store, app=app)
            if is_async:
                asyncio.run(program.run())
            else:
                run_sync(program)


def test_blocks_of_djangos_store_follow_the_model(url):
    run_cases([sys.executable, "-m", "tests.model.transactions", url, str(SEEDS)])
