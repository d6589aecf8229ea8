"""A setting that is made in store.transaction() ends with the block."""

import asyncio
from contextlib import ExitStack, suppress
from urllib.parse import urlsplit

import pytest

import alkstore
from tests.harness import pgbouncer
from tests.harness.proxy import Proxy
from tests.python.helpers.workers import execute

pytestmark = pytest.mark.sync_only

STATE = """
    SELECT pg_backend_pid(), session_user, current_user, current_setting('search_path'),
      current_setting('application_name'), nullif(current_setting('shop.customer', true), '')"""
CHANGES = [
    "SET search_path = acme",
    "SET application_name = 'other'",
    "SELECT set_config('shop.customer', 'acme', false)",
    "SET ROLE pg_monitor",
    "SET SESSION AUTHORIZATION pg_monitor",
    "SET search_path = acme; COMMIT; BEGIN",
]


@pytest.fixture
def store(request, pg_url, monkeypatch):
    """With a pool mode, the store uses a pooler that has one session, with settings of its own."""
    with ExitStack() as stack:
        if request.param != "direct":
            if pgbouncer.program() is None:
                pytest.skip("no pgbouncer")
            query = "SET shop.customer = ada; SET search_path = shop, public"
            text = pgbouncer.CONFIGURATION.replace("user=", f"connect_query='{query}' user=")
            text = text.replace("min_pool_size = 4", "server_reset_query =")
            monkeypatch.setattr(pgbouncer, "CONFIGURATION", text)
            pooler = pgbouncer.PgBouncer(urlsplit(pg_url).port, request.param, pool_size=1)
            pg_url = stack.enter_context(pooler).url(pg_url.rpartition("/")[2])
        yield stack.enter_context(alkstore.open(f"{pg_url}?application_name=shop"))


@pytest.mark.parametrize("has_options", [False, True])
def test_the_next_block_has_the_settings_and_the_role_of_the_url(pg_url, roles, has_options):
    if has_options:
        roles.create("application")
        role = roles._made[0].replace(" ", "%5C%20")
        pg_url += f"?options=-csearch_path%3Dshop%20-cshop.customer%3Dada%20-crole%3D{role}"
    with alkstore.open(pg_url) as store:
        [before] = execute(store, STATE)
        if has_options:
            assert before[2:] == (roles._made[0], "shop", "alkstore", "ada")
        for change in CHANGES:
            for fails in False, True:
                with suppress(KeyError), store.transaction() as tx:
                    tx.connection.execute(change)
                    if fails:
                        raise KeyError
                assert store.queue("q").enqueue(1)
                assert execute(store, STATE) == [before]


def test_an_async_block_resets_its_settings(pg_url):
    async def main():
        async with alkstore.open_async(pg_url) as store:
            async with store.transaction() as tx:
                await tx.execute("SET ROLE pg_monitor")
            return await store.queue("q").enqueue(1)

    assert asyncio.run(main()) == 1


@pytest.mark.parametrize("store", ["direct", "transaction"], indirect=True)
def test_a_deferred_trigger_still_sees_the_settings(store):
    execute(
        store,
        """CREATE TABLE public.note (customer text);
        CREATE FUNCTION stamp() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
          UPDATE public.note SET customer = current_setting('search_path'); RETURN NULL; END $$;
        CREATE CONSTRAINT TRIGGER stamp AFTER INSERT ON note INITIALLY DEFERRED
          FOR EACH ROW EXECUTE FUNCTION stamp()""",
    )
    execute(store, "SET search_path = acme; INSERT INTO public.note VALUES (NULL)")
    assert execute(store, "TABLE note") == [("acme",)]


def test_a_block_has_committed_although_its_reset_fails(pg_url):
    with (
        Proxy("127.0.0.1", urlsplit(pg_url).port) as proxy,
        alkstore.open(proxy.url(pg_url)) as store,
    ):
        with store.transaction() as tx:
            connection, job_id = tx.connection, store.queue("q").enqueue(1)
            proxy.cut_request(b"RESET ALL")
        assert connection.closed
        assert store.queue("q").get_job(job_id)


@pytest.mark.parametrize("store", ["session", "transaction"], indirect=True)
def test_a_pooler_keeps_its_own_settings_and_gets_back_the_search_path_and_role(store):
    [before] = execute(store, STATE)
    assert before[2:] == ("postgres", "shop, public", "shop", "ada")
    changes = "search_path = 'A, b', c", "ROLE pg_monitor", "session_authorization = pg_monitor"
    for scope in "SESSION", "LOCAL":
        for change in changes:
            execute(store, f"SET {scope} {change}")
            assert execute(store, STATE) == [before]
    execute(store, "SET TRANSACTION ISOLATION LEVEL SERIALIZABLE; SELECT 1")
    with store.transaction() as tx:
        job_id = store.queue("q").enqueue(1)
        tx.connection.execute("COMMIT")
    assert store.queue("q").get_job(job_id)
