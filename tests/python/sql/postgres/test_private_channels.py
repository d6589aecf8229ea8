"""[listen] [tenant-wake] Only a role that can call wake_channel receives payloads."""

import subprocess
from contextlib import closing
from itertools import takewhile

import psycopg
import pytest
from psycopg.sql import SQL, Identifier

import alkstore
from alkstore._engines.postgres import notifier
from tests.python.helpers.postgres_install import by_one_file
from tests.python.helpers.postgres_upgrade import install_release
from tests.python.helpers.roles import Roles
from tests.python.helpers.waiting import until

pytestmark = pytest.mark.slow

SEND = """
    SELECT alkstore.notify('q', '"message"'), alkstore.enqueue('q', '1'),
      alkstore.enqueue('q/tenant=acme', '1')"""


def connect(url):
    return psycopg.connect(url, autocommit=True)


def channel(connection, name, schema="alkstore"):
    [(result,)] = connection.execute(f"SELECT {schema}.wake_channel(%s)", [name])
    return result


def listen(connection, *channels):
    for name in (*channels, "done"):
        connection.execute(SQL("LISTEN {}").format(Identifier(name)))


def heard(listener, sender):
    """Return the channels and payloads of all notifications so far."""
    sender.execute("NOTIFY done")
    earlier = takewhile(lambda each: each.channel != "done", listener.notifies())
    return [(each.channel, each.payload) for each in earlier]


def restore(source, target, *options):
    dump = subprocess.check_output(["pg_dump", "-d", source, *options])
    psql = ["psql", "-Xq", "-v", "ON_ERROR_STOP=1", "-d", target]
    subprocess.run(psql, input=dump, check=True, stdout=subprocess.DEVNULL)


def test_a_role_without_grants_gets_only_empty_wake_ups(pg_url):
    with (
        closing(Roles(pg_url)) as roles,
        connect(roles.create("stranger")) as stranger,
        connect(roles.create("worker")) as worker,
        connect(roles.create("producer")) as producer,
    ):
        own, tenants = channel(worker, "q"), channel(worker, "q/tenant=")
        listen(worker, own, tenants)
        listen(stranger, "q", "q/tenant=")
        producer.execute(SEND)
        assert heard(worker, producer) == [
            (own, '"message"'),
            (own, ""),
            (tenants, "q/tenant=acme"),
        ]
        assert heard(stranger, producer) == [("q", ""), ("q/tenant=", "")]
        secret = "SELECT last_value FROM pg_sequences WHERE sequencename = '_channel_secret'"
        assert stranger.execute(secret).fetchall() == [(None,)]


def test_messages_stay_in_their_schema_even_with_the_same_secret(pg_url):
    by_one_file(pg_url, "other")
    with connect(pg_url) as listener, connect(pg_url) as sender:
        sender.execute(
            "SELECT setval('other._channel_secret', last_value) FROM alkstore._channel_secret"
        )
        listen(listener, other := channel(listener, "q", "other"))
        sender.execute("SELECT alkstore.notify('q', '1'), other.notify('q', '2')")
        assert heard(listener, sender) == [(other, "2")]


@pytest.mark.parametrize("options", [[], ["--schema-only"]], ids=["whole", "schema only"])
def test_a_dump_has_the_secret_unless_it_has_no_data(pg_url, empty_pg_url, options):
    restore(pg_url, empty_pg_url, *options)
    with connect(pg_url) as source, connect(empty_pg_url) as copy, connect(empty_pg_url) as sender:
        sender.execute("SELECT alkstore.notify('q', '1')")  # before there is a secret
        listen(copy, name := channel(copy, "q"))
        sender.execute("SELECT alkstore.notify('q', '2')")
        assert heard(copy, sender) == [(name, "2")]
        assert (name == channel(source, "q")) == (not options)


def test_a_listener_from_before_the_upgrade_keeps_its_wake_ups(empty_pg_url):
    install_release("0.31.0", empty_pg_url, fill=False)
    with connect(empty_pg_url) as listener, connect(empty_pg_url) as sender:
        listen(listener, channel(listener, "q"), channel(listener, "q/tenant="))
        alkstore.install(empty_pg_url)
        sender.execute(SEND)
        assert heard(listener, sender) == [("q", ""), ("q/tenant=", "")]
        listen(listener, name := channel(listener, "q"))
        sender.execute("SELECT alkstore.notify('q', '1')")
        assert heard(listener, sender) == [(name, "1")]


def test_a_connected_store_follows_a_new_secret(pg_url, monkeypatch):
    monkeypatch.setattr(notifier, "_PING_AFTER_S", 0.05)
    listening = """
        SELECT pid FROM pg_locks WHERE locktype = 'advisory' AND mode = 'ShareLock'
        AND database = (SELECT oid FROM pg_database WHERE datname = current_database())"""
    with alkstore.open(pg_url) as store, connect(pg_url) as admin:
        messages = store.listen("prices")
        [first] = admin.execute(listening)
        admin.execute("ALTER SEQUENCE alkstore._channel_secret RESTART")
        until(lambda: admin.execute(listening).fetchall() not in ([], [first]))
        store.listen("later").close()  # returns once the new connection listens
        store.notify("prices", 7)
        assert next(messages) == 7
        messages.close()
