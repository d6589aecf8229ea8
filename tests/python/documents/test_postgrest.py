"""examples/sql/postgrest.sql exposes one task to signed-in users, and nothing else."""

import json
import re
from contextlib import closing
from urllib.parse import unquote, urlsplit

import psycopg
import pytest
from psycopg.errors import InsufficientPrivilege, InvalidParameterValue

from alkstore.tasks import App
from tests.python.documents.guides import granted
from tests.python.helpers.manual import ROOT
from tests.python.helpers.roles import Roles

pytestmark = pytest.mark.slow

SCRIPT = (ROOT / "examples/sql/postgrest.sql").read_text()
SUPABASE = (
    "ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT ALL ON FUNCTIONS TO anon, authenticated;"
)
# Like PostgREST, this reads the body as a record with the types of the function's arguments.
RPC = "SELECT request_export(options := b.options) FROM json_to_record(%s) b (options jsonb)"


@pytest.fixture
def urls(pg_url):
    """Installs the wrapper under Supabase's default privileges, and yields the API roles' URLs."""
    with closing(Roles(pg_url)) as roles, granted(SCRIPT, pg_url) as owner:
        urls = {name: roles.create() for name in ("anon", "authenticated")}
        script = SUPABASE + SCRIPT
        for name, url in urls.items():
            script = re.sub(rf"\b{name}\b", f'"{unquote(urlsplit(url).username)}"', script)
        with psycopg.connect(owner, autocommit=True) as connection:
            connection.execute(script)
        yield urls


def post(url, options, claims='{"sub": "user-1"}'):
    with psycopg.connect(url) as connection:
        connection.execute("SELECT set_config('request.jwt.claims', %s, true)", [claims])
        return connection.execute(RPC, [json.dumps({"options": options})]).fetchone()[0]


def test_reserved_keys_reach_the_task_as_data(urls, pg_url):
    options = {"task": "other", "metadata": {"a": 1}, "timeout_s": 0, "user_id": "user-2"}
    assert post(urls["authenticated"], options) == 1
    calls = []
    with closing(App(pg_url)) as app:

        @app.task(name="export", queue="exports")
        def export(user_id, options):
            calls.append((user_id, options))

        assert set(app.store.queue("exports").get_job(1).payload) == {"task", "kwargs"}
        app.worker(burst=True).run()
    assert calls == [("user-1", options)]


def test_invalid_options_are_rejected(urls):
    for options in (None, [], "{}", {"a": "x" * 1000}):
        with pytest.raises(InvalidParameterValue, match="options must be"):
            post(urls["authenticated"], options)


def test_only_a_signed_in_user_can_enqueue_and_only_through_the_wrapper(urls):
    with pytest.raises(InsufficientPrivilege, match="function request_export"):
        post(urls["anon"], {})
    for claims in ("", "{}", '{"sub": ""}'):
        with pytest.raises(InsufficientPrivilege, match="sign in"):
            post(urls["authenticated"], {}, claims)
    for url in urls.values():
        with pytest.raises(InsufficientPrivilege), psycopg.connect(url) as connection:
            connection.execute("SELECT alkstore.enqueue('exports', '{}')")
