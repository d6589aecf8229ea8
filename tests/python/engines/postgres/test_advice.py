"""An error about a missing privilege or another driver's parameter says what to do."""

import asyncio

import asyncpg
import psycopg
import pytest
import sqlalchemy

import alkstore
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import running

PRODUCER = ["grant the role access with alkstore.grant_producer or alkstore.grant_application"]


@pytest.mark.parametrize(
    ("kind", "call", "grant"),
    [
        ("worker", lambda queue: queue.enqueue(1), "producer or alkstore.grant_application"),
        ("producer", lambda queue: queue.claim_one("w"), "worker"),
        ("producer", lambda queue: queue.dead_jobs(), "viewer"),
        ("producer", lambda queue: queue.pause(), "operator"),
        ("producer", lambda queue: queue.get_limit(), "worker or alkstore.grant_viewer"),
    ],
)
def test_a_refused_call_names_the_grant_function(roles, kind, call, grant):
    with (
        alkstore.open(roles.create(kind)) as store,
        pytest.raises(psycopg.errors.InsufficientPrivilege) as refused,
    ):
        call(store.queue("q"))
    assert refused.value.__notes__ == [f"grant the role access with alkstore.grant_{grant}"]


def test_a_refused_sqlalchemy_call_names_the_grant_function(roles):
    url = roles.create("worker")
    engine = sqlalchemy.create_engine("postgresql+psycopg://", creator=lambda: psycopg.connect(url))
    with (
        alkstore.open(url) as store,
        engine.connect() as tx,
        pytest.raises(sqlalchemy.exc.ProgrammingError) as refused,
    ):
        store.queue("q").enqueue(1, tx=tx)
    engine.dispose()
    assert refused.value.__notes__ == PRODUCER


def test_refused_async_calls_name_the_grant_function(roles):
    async def enqueue(url):
        connection = await asyncpg.connect(url)
        async with alkstore.open_async(url) as store:
            for tx in (None, connection):
                with pytest.raises(Exception, match="permission denied") as refused:
                    await store.queue("q").enqueue(1, tx=tx)
                assert refused.value.__notes__ == PRODUCER
        await connection.close()

    asyncio.run(enqueue(roles.create("worker")))


def test_a_role_without_any_grant_is_told_about_the_grant_functions(roles):
    with pytest.raises(alkstore.Unavailable, match=r"grant_producer .* alkstore.grant_worker"):
        alkstore.open(roles.create())


@pytest.mark.slow
def test_the_worker_log_names_the_grant_function(roles, caplog):
    with alkstore.open(roles.create("producer")) as store, running(store, {"q": print}):
        until(lambda: "; grant the role access with alkstore.grant_worker; " in caplog.text)
