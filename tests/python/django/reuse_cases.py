"""Reuse of SQLite connections. test_reuse.py runs this project in an empty directory."""

import asyncio
import os
import shutil
import sqlite3
import subprocess
import sys
import unittest
from contextlib import closing, contextmanager, suppress
from itertools import count
from pathlib import Path
from unittest.mock import patch
from wsgiref.util import setup_testing_defaults

import django
from django.conf import settings
from django.core.asgi import get_asgi_application
from django.core.management import call_command
from django.core.wsgi import get_wsgi_application
from django.db import connection, transaction
from django.db.backends.signals import connection_created
from django.db.migrations.recorder import MigrationRecorder
from django.db.utils import ConnectionHandler
from django.http import HttpResponse
from django.urls import path

import alkstore
from alkstore.django import store
from alkstore.testing import enqueued

ENGINE = "alkstore.django.sqlite3"
settings.configure(
    INSTALLED_APPS=["alkstore.django"],
    DATABASES={"default": {"ENGINE": ENGINE, "NAME": "site.db"}},
    ROOT_URLCONF=__name__,
    ALLOWED_HOSTS=["*"],
)
django.setup()
drivers, numbers = [], count()


def view(request):
    if "abandon" in request.GET:
        transaction.atomic().__enter__()
    with store.transaction():
        store.queue("q").enqueue("abandon" in request.GET)
    drivers.append(connection.connection)
    return HttpResponse()


urlpatterns = [path("", view)]


def is_closed(driver):
    with suppress(sqlite3.ProgrammingError):
        return driver.total_changes < 0
    return True


class Requests(unittest.TestCase):
    def setUp(self):
        call_command("migrate", verbosity=0)
        connection.close()
        drivers.clear()

    def test_wsgi(self):
        setup_testing_defaults(environ := {})
        for _ in range(3):
            get_wsgi_application()(environ, lambda *_: None).close()
        assert drivers == [drivers[0]] * 3

    def test_asgi(self):
        async def get(query):
            received = asyncio.Queue()
            received.put_nowait({"type": "http.request"})
            scope = {"type": "http", "method": "GET", "path": "/", "query_string": query}
            await get_asgi_application()(scope, received.get, asyncio.Queue().put)

        for query in (b"", b"", b"abandon", b""):
            asyncio.run(get(query))
        assert [driver is drivers[0] for driver in drivers] == [True, True, True, False]
        assert set(enqueued(store, "q")) == {False}

    def test_a_loop_over_iterator_can_write_after_another_connection_has(self):
        with alkstore.open("site.db") as worker:
            for _ in range(3):
                MigrationRecorder(connection).record_applied("shop", "looped")
            for row in MigrationRecorder.Migration.objects.iterator(chunk_size=1):
                worker.queue("other").enqueue(None)
                store.queue("looped").enqueue(row.name)
                row.save()
        assert enqueued(store, "looped").count("looped") == 3


class WithFile(unittest.TestCase):
    def setUp(self):
        self.name = self.new_file()

    def new_file(self):
        with closing(sqlite3.connect(name := f"file {next(numbers)}.db")) as other:
            other.executescript("CREATE TABLE t (x); INSERT INTO t VALUES ('a'), ('b'), ('c')")
        return name

    def wrapper(self, alias="default", **changes):
        database = {"ENGINE": ENGINE, "NAME": self.name, **changes}
        wrapper = ConnectionHandler({"default": {}, alias: database})[alias]
        self.addCleanup(wrapper.close)
        return wrapper

    @contextmanager
    def request(self, **changes):
        wrapper = self.wrapper(**changes)
        wrapper.ensure_connection()
        yield wrapper
        wrapper.close_if_unusable_or_obsolete()

    def driver(self, **changes):
        with self.request(**changes) as wrapper:
            return wrapper.connection


class Reuse(WithFile):
    def test_settings_that_allow_reuse(self):
        class Custom(sqlite3.Connection):
            pass

        for changes in (
            {"NAME": Path(self.name)},
            {"NAME": f"{Path(self.name).resolve().as_uri()}?mode=ro"},
            {"CONN_MAX_AGE": None},
            {"CONN_MAX_AGE": 600},
            {"AUTOCOMMIT": False},
            {"OPTIONS": {"init_command": "PRAGMA journal_mode = WAL; PRAGMA foreign_keys = OFF"}},
            {"OPTIONS": {"factory": Custom}},
        ):
            assert self.driver(**changes) is self.driver(**changes), changes
        assert isinstance(self.driver(**changes), Custom)

    def test_other_settings_get_another_connection(self):
        for changes in (
            {"alias": "other"},
            {"NAME": self.new_file()},
            {"CONN_MAX_AGE": 1e-9},
            {"OPTIONS": {"timeout": 1}},
            {"OPTIONS": {"init_command": "PRAGMA cache_size = 10"}},
        ):
            assert self.driver() is not self.driver(**changes), changes

    def test_a_receiver_may_set_pragmas(self):
        def configure(connection, **_):
            connection.cursor().execute("PRAGMA synchronous = OFF")

        connection_created.connect(configure)
        self.addCleanup(connection_created.disconnect, configure)
        assert self.driver() is self.driver()

    def test_a_changed_connection_is_closed(self):
        for statement in (
            "BEGIN",
            "SAVEPOINT s",
            "CREATE TEMP TABLE scratch (x)",
            "ATTACH ':memory:' AS other",
            "PRAGMA foreign_keys = OFF",
            "PRAGMA query_only = ON",
            "PRAGMA synchronous = OFF",
            "PRAGMA journal_mode = MEMORY",
            "PRAGMA busy_timeout = 0",
            "PRAGMA case_sensitive_like = ON",
            "PRAGMA locking_mode = EXCLUSIVE",
        ):
            with self.request() as wrapper:
                (driver := wrapper.connection).execute(statement)
            assert is_closed(driver), statement

    def test_changes_to_the_driver_are_not_inherited(self):
        for change in (
            lambda wrapper: wrapper.connection.close(),
            lambda wrapper: wrapper.set_autocommit(False),
            lambda wrapper: setattr(wrapper.connection, "row_factory", sqlite3.Row),
        ):
            with self.request() as wrapper:
                change(wrapper)
            assert self.driver().isolation_level is None
            assert self.driver().execute("SELECT 1").fetchall() == [(1,)]

    def test_unfinished_reads_release_their_lock(self):
        with self.request() as wrapper:
            driver = wrapper.connection
            readers = [each.execute("SELECT * FROM t") for each in (wrapper.cursor(), driver)]
            readers.append(driver.blobopen("t", "x", 1, readonly=True))
        with closing(sqlite3.connect(self.name, timeout=0)) as other:
            other.executescript("DELETE FROM t")
        assert self.driver() is driver
        assert driver.execute("SELECT * FROM t").fetchall() == []

    def test_a_persistent_connection_keeps_its_open_cursors(self):
        for changes in ({"CONN_MAX_AGE": 600}, {"CONN_MAX_AGE": None, "NAME": "new.db"}):
            with self.request(**changes) as wrapper:
                cursor = wrapper.cursor().execute("VALUES (1), (2)")
            assert self.driver(**changes) is not wrapper.connection
            assert cursor.fetchall() == [(1,), (2,)]

    def test_a_replaced_or_deleted_file_is_opened_again(self):
        self.driver().execute("DELETE FROM t")
        Path(self.new_file()).replace(self.name)
        assert self.driver().execute("SELECT count(*) FROM t").fetchall() == [(3,)]
        Path(self.name).unlink()
        with self.request() as wrapper:
            assert wrapper.introspection.table_names() == []

    def test_close_also_closes_idle_connections(self):
        idle = self.driver(), self.driver(alias="other")
        self.wrapper().close()
        assert all(map(is_closed, idle))

    def test_an_in_memory_database_stays_with_its_thread(self):
        first, second = self.driver(NAME=":memory:"), self.driver(NAME=":memory:")
        assert first is not second
        assert not is_closed(first)

    def test_idle_connections_are_bounded(self):
        wrappers = [self.wrapper() for _ in range(20)]
        opened = [wrapper.cursor().connection for wrapper in wrappers]
        for wrapper in wrappers:
            wrapper.close_if_unusable_or_obsolete()
        assert list(map(is_closed, opened)) == [True] * 4 + [False] * 16

    def test_a_child_reuses_only_its_own_connections(self):
        with self.request() as wrapper:
            busy, idle = wrapper.connection, self.driver()
            child = os.fork()
        if child == 0:
            is_right = False
            try:
                is_right = is_closed(idle) and is_closed(busy) and self.driver() is self.driver()
            finally:
                os._exit(not is_right)
        assert os.waitpid(child, 0)[1] == 0
        assert self.driver() is busy


@unittest.skipUnless(sys.platform == "linux", "elsewhere, a copy is harmless or nothing is reused")
class Copies(WithFile):
    """Closing a copy's source releases all locks that SQLite has on it in this process."""

    def setUp(self):
        super().setUp()
        self.elsewhere("PRAGMA journal_mode = WAL")

    def elsewhere(self, sql, then="db.close()"):
        """Run a statement in another process, and return its first value."""
        program = (
            f"import os, sqlite3; db = sqlite3.connect({self.name!r}, isolation_level=None); "
            f"print(*db.execute({sql!r}).fetchone() or (), flush=True); {then}"
        )
        return subprocess.check_output([sys.executable, "-Sc", program], text=True).strip()

    def copy(self, suffix=""):
        shutil.copy(self.name + suffix, "copy")

    def assert_commits_are_shared(self):
        with self.request() as wrapper:
            [(count,)] = wrapper.connection.execute("SELECT count(*) FROM t")
            wrapper.connection.execute("INSERT INTO t VALUES ('d')")
        assert self.elsewhere("SELECT count(*) FROM t") == str(count + 1)
        return count

    def test_a_copy_while_the_connection_is_idle(self):
        os.symlink(self.name, "link.db")
        driver = self.driver(NAME="link.db")
        self.copy()
        self.elsewhere("DELETE FROM t")
        self.elsewhere("INSERT INTO t VALUES ('a')", then="os._exit(0)")
        assert self.driver(NAME="link.db") is driver
        assert self.assert_commits_are_shared() == 1

    def test_a_copy_during_overlapping_requests(self):
        with self.request():
            self.copy()
            self.elsewhere("SELECT count(*) FROM t")  # deletes the -wal and -shm files
            self.elsewhere("SELECT count(*) FROM t", then="os._exit(0)")  # leaves new ones
            self.driver()  # shares the deleted -shm file with the first connection
        self.elsewhere("DELETE FROM t")
        assert self.assert_commits_are_shared() == 0
        assert self.driver() is self.driver()

    def test_a_copy_of_the_index_does_not_let_another_process_truncate_it(self):
        self.driver()
        os.truncate(index := f"{self.name}-shm", 65536)  # as after a large transaction
        self.copy("-shm")
        self.elsewhere("SELECT count(*) FROM t")
        assert os.path.getsize(index) == 65536

    def test_the_locks_last_until_the_last_connection_is_closed(self):
        with self.request() as wrapper:
            self.driver()
        self.driver().execute("DELETE FROM t")
        wrapper.ensure_connection()
        self.wrapper().close()
        if (child := os.fork()) == 0:
            try:
                wrapper.close()
            finally:
                os._exit(0)
        os.waitpid(child, 0)
        self.copy()
        self.elsewhere("SELECT count(*) FROM t")
        assert os.path.exists(f"{self.name}-wal")
        wrapper.close()
        assert not os.path.exists(f"{self.name}-wal")

    def test_a_command_can_leave_wal_mode(self):
        cursor = self.wrapper().cursor()
        assert cursor.execute("PRAGMA journal_mode = DELETE").fetchall() == [("delete",)]

    def test_nothing_is_reused_without_such_locks(self):
        with patch("alkstore.django.sqlite3.pool.CAN_KEEP_LOCKS", False):
            assert is_closed(self.driver())
            assert not is_closed(self.driver(CONN_MAX_AGE=600))


if __name__ == "__main__":
    unittest.main()
