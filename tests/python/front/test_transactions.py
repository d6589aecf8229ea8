"""A router cannot roll back, so it refuses transactions. A shard's connection still has them."""

import asyncio
import json
import subprocess
import sys
from contextlib import closing

import psycopg
import pytest
import sqlalchemy
from psycopg.conninfo import conninfo_to_dict
from sqlalchemy.orm import Session

import alkstore
from alkstore import InvalidOption
from alkstore.cli import main
from alkstore.tasks import App
from tests.harness.front import rows, shards_of

REFUSAL = "is connected to a router, whose shards commit each call at once"
JOBS = "SELECT payload::text FROM alkstore.jobs"
DJANGO = """
import json, sys, django
from django.conf import settings
settings.configure(DATABASES={"default": json.loads(sys.argv[1])})
django.setup()
from alkstore.django import store
with store.transaction():
    store.queue("b").enqueue(1)
"""


def test_a_transaction_and_a_tx_are_refused(pg_url):
    url = pg_url.replace("postgresql:", "postgresql+psycopg:")
    engine = sqlalchemy.create_engine(url, poolclass=sqlalchemy.NullPool)
    with closing(App(pg_url)) as app, psycopg.connect(pg_url) as connection:
        work = app.task(lambda: None, name="work")
        with pytest.raises(InvalidOption, match=REFUSAL), app.store.transaction():
            pass
        with Session(engine) as session:
            for tx in (connection, session):
                with pytest.raises(InvalidOption, match=REFUSAL):
                    app.store.queue("b").enqueue(1, tx=tx)
                with pytest.raises(InvalidOption, match=REFUSAL):
                    work.using(tx=tx).enqueue()
    assert rows(pg_url, JOBS) == []


def test_an_async_transaction_and_tx_are_refused(pg_url):
    async def refused():
        connection = await psycopg.AsyncConnection.connect(pg_url)
        async with alkstore.open_async(pg_url) as store, connection:
            with pytest.raises(InvalidOption, match=REFUSAL):
                async with store.transaction():
                    pass
            with pytest.raises(InvalidOption, match=REFUSAL):
                await store.queue("b").enqueue(1, tx=connection)

    asyncio.run(refused())
    assert rows(pg_url, JOBS) == []


def test_the_transaction_of_djangos_store_is_refused(pg_url):
    database = {key.upper().removeprefix("DB"): it for key, it in conninfo_to_dict(pg_url).items()}
    settings = json.dumps(database | {"ENGINE": "django.db.backends.postgresql"})
    done = subprocess.run([sys.executable, "-c", DJANGO, settings], capture_output=True, text=True)
    assert REFUSAL in done.stderr
    assert rows(pg_url, JOBS) == []


def test_a_tx_may_be_connected_to_a_shard_or_be_in_autocommit_mode(pg_url):
    with alkstore.open(pg_url) as store:
        queue = store.queue("b")  # on shard 0
        with psycopg.connect(shards_of(pg_url)[0]) as shard:
            queue.enqueue("rolled back", tx=shard)
            shard.rollback()
            queue.enqueue(1, tx=shard)
        with psycopg.connect(pg_url, autocommit=True) as router:
            queue.enqueue(2, tx=router)
    assert sorted(rows(pg_url, JOBS)) == [("1",), ("2",)]


def test_the_commands_that_use_transactions_still_work(pg_url):
    def command(*words):
        assert main([*words, "--url", pg_url]) == 0

    command("enqueue", "b", "1\n2\n3", "--lines")
    with alkstore.open(pg_url) as store:
        jobs = store.queue("b").claim_batch("w", 2)
        assert [job.fail() for job in jobs] == [True, True]
    command("revive", "b", str(jobs[0].id))
    command("discard", "b", "--all", "--yes")
    command("pause", "--all")
    assert sorted(rows(pg_url, JOBS)) == [("1",), ("3",)]
