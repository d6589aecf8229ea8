"""Stale connections, abandoned transactions and rotating credentials."""

import logging
import os
import time
from contextlib import ExitStack, closing, contextmanager, suppress
from importlib.util import find_spec
from pathlib import Path
from threading import Thread
from unittest import skipUnless
from unittest.mock import Mock, patch

import django
import psycopg
from django.core.exceptions import ImproperlyConfigured
from django.db import OperationalError, connections, transaction
from django.test import TransactionTestCase

import alkstore
from alkstore._engines.retries import LogThrottle
from alkstore._ops.connections import connect_views
from alkstore.django import connections as connections_module
from alkstore.django.database import fresh_connections, target
from alkstore.handlers import current_handler
from alkstore.testing import enqueued
from alkstore.worker.orm import check_django_connections

from .handlers import record_login
from .models import Note

LOGIN = Path(os.environ["LOGIN_FILE"])
connection, notes = connections["jobs"], Note.objects.using("jobs")


def until(condition):
    deadline = time.monotonic() + 60
    while not condition():
        assert time.monotonic() < deadline, "timed out waiting for the condition"
        time.sleep(0.01)


def set_login(login):
    LOGIN.with_suffix(".new").write_text(login)
    LOGIN.with_suffix(".new").replace(LOGIN)


class PrivateInterfaces(TransactionTestCase):
    databases = frozenset({"jobs"})

    def test_overwriting_a_missing_attribute_raises(self):
        with self.assertRaisesRegex(ImproperlyConfigured, r"needs DatabaseWrapper\.renamed,"):
            connections_module.overwrite(connection, renamed=True)

    def test_a_connection_records_that_it_was_closed_in_atomic(self):
        def flags():
            return connection.in_atomic_block, connection.closed_in_transaction

        with transaction.atomic(using="jobs"):
            assert flags() == (True, False)
            connection.close()
            assert flags() == (True, True)
        assert notes.count() == 0
        assert flags() == (False, False)


class AbandonedTransactions(TransactionTestCase):
    databases = frozenset({"jobs"})

    def test_the_next_task_is_not_affected(self):
        def closed_in_atomic():
            transaction.atomic(using="jobs").__enter__()
            connection.close()

        for begin in (
            lambda: transaction.atomic(using="jobs").__enter__(),
            lambda: connection.cursor().execute("BEGIN"),
            closed_in_atomic,
        ):
            for is_broken in (False, True):
                with self.assertLogs("alkstore", "WARNING"), fresh_connections():
                    begin()
                    with suppress(django.db.Error):
                        for _ in range(1 + is_broken):
                            notes.create(id=1)
                with fresh_connections():
                    notes.create(id=2)
                connection.close()
                assert [note.id for note in notes.all()] == [2]
                notes.all().delete()


@skipUnless(connection.vendor == "postgresql", "SQLite has no server")
class Server(TransactionTestCase):
    databases = frozenset({"jobs", "same"})

    def setUp(self):
        self.admin = self.enterContext(psycopg.connect(target(), autocommit=True))
        self.addCleanup(connections.close_all)
        self.addCleanup(set_login, "")

    def disconnect_all(self):
        sql = """
            SELECT pid, pg_terminate_backend(pid) FROM pg_stat_activity
            WHERE datname = current_database() AND pid <> pg_backend_pid()
              AND backend_type = 'client backend'"""
        pids = [pid for pid, _ in self.admin.execute(sql)]
        remaining = "SELECT FROM pg_stat_activity WHERE pid = ANY(%s)"
        until(lambda: not self.admin.execute(remaining, [pids]).rowcount)

    def create_role(self, name):
        role = f"{name}_{os.getpid()}"
        self.admin.execute(f"CREATE ROLE {role} LOGIN PASSWORD 'secret'")
        self.addCleanup(self.admin.execute, f"DROP OWNED BY {role}; DROP ROLE {role}")
        self.admin.execute("SELECT alkstore.grant_operator(%s)", [role])
        return role

    @contextmanager
    def on_warning(self, action):
        """Call `action` for each warning, and collect the messages."""
        messages = []

        def record(entry):
            messages.append(logging.Formatter().format(entry))
            action()

        with patch.object(logging.getLogger("alkstore"), "filters", [record]):
            yield messages

    def test_stale_connections_are_replaced(self):
        for number in range(2):
            with fresh_connections():
                with transaction.atomic(using="jobs"):
                    notes.create(id=number)
                assert Note.objects.using("same").count() == number + 1
            self.disconnect_all()

    def test_a_busy_connection_is_checked_again_only_if_the_server_has_closed_it(self):
        notes.count()
        connections_module._next_check_at.clear()
        self.addCleanup(connections_module._next_check_at.clear)
        with (
            patch.object(connections_module, "_CHECK_INTERVAL_S", 600),
            patch.object(connection, "is_usable", wraps=connection.is_usable) as check,
        ):
            for number in range(4):
                with fresh_connections():
                    if number == 3:
                        self.disconnect_all()
                    assert notes.count() == 0
                assert check.call_count == 1 + (number == 3)

    def test_only_a_reused_connection_is_checked_and_only_once(self):
        connection.close()
        connections_module._next_check_at.clear()
        with patch.object(connection, "is_usable", wraps=connection.is_usable) as check:
            for queries, checks in ((2, 0), (0, 0), (2, 1)):
                with fresh_connections():
                    for _ in range(queries):
                        notes.count()
                assert check.call_count == checks

    @skipUnless(find_spec("psycopg_pool"), "psycopg_pool is not installed")
    def test_stale_pooled_connections_are_replaced(self):
        pooled = connections["same"]
        pooled.close()
        options = {"CONN_MAX_AGE": 0, "OPTIONS": {"pool": {"min_size": 8, "timeout": 20}}}
        for has_checks in (False, True):  # the pool's own check would exceed the timeout
            options["CONN_HEALTH_CHECKS"] = has_checks
            with patch.dict(pooled.settings_dict, options), ExitStack() as cleanup:
                cleanup.callback(pooled.close_pool)
                pooled.pool.open(wait=True)
                self.disconnect_all()
                with fresh_connections():
                    assert Note.objects.using("same").count() == 0

    @skipUnless(find_spec("psycopg_pool"), "psycopg_pool is not installed")
    def test_the_projects_own_pool_check_runs(self):
        pooled, check = connections["same"], Mock()
        pooled.close()
        options = {"CONN_MAX_AGE": 0, "OPTIONS": {"pool": {"check": check}}}
        with patch.dict(pooled.settings_dict, options), ExitStack() as cleanup:
            cleanup.callback(pooled.close_pool)
            with fresh_connections():
                assert Note.objects.using("same").count() == 0
                check.assert_called_once_with(pooled.connection)

    def test_the_workers_check_of_plain_handlers_adds_no_query_to_a_task(self):
        check_django_connections()
        notes.count()
        self.addCleanup(current_handler.reset, current_handler.set((Mock(), Mock())))
        with patch.object(connection, "is_usable", wraps=connection.is_usable) as check:
            connections_module._next_check_at.clear()
            with fresh_connections():
                notes.count()
        assert check.call_count == 1

    def test_a_failed_cleanup_does_not_hide_a_renamed_attribute(self):
        def without_the_attribute(target, **values):
            if "closed_in_transaction" in values:
                raise ImproperlyConfigured("renamed")

        self.addCleanup(connection.close)
        with (
            patch.object(connections_module, "overwrite", without_the_attribute),
            self.assertLogs("alkstore"),
            self.assertRaisesRegex(ImproperlyConfigured, "renamed"),
            fresh_connections(),
        ):
            connection.cursor().execute("BEGIN")

    def test_a_task_waits_until_it_can_connect(self):
        for login, reason in (("sealed", "RuntimeError at "), ("nobody", '"nobody"')):
            connection.close()
            set_login(login)
            with (
                patch.object(connections_module, "_log_throttled", LogThrottle()),
                self.on_warning(lambda: set_login("")) as messages,
                fresh_connections(),
            ):
                assert notes.count() == 0
            [message] = messages
            assert reason in message
            assert "hunter2" not in message

    def test_a_task_does_not_wait_forever(self):
        connection.close()
        set_login("nobody")
        with (
            patch.object(connections_module, "_CONNECT_TIMEOUT_S", 0),
            self.assertRaisesRegex(OperationalError, "nobody"),
            fresh_connections(),
        ):
            notes.count()

    def test_every_connection_uses_the_current_credentials(self):
        old, new = self.create_role("old"), self.create_role("new")
        set_login(old)
        database, stop = target(), alkstore.StopToken()
        own = self.enterContext(alkstore.open(database))
        handlers = {"q": record_login}
        worker = alkstore.Worker(own, handlers, processes=1, initializer=django.setup, stop=stop)
        threads = [Thread(target=worker.run), Thread(target=own.run_schedules, args=[stop])]

        def run_job():
            self.admin.execute("SELECT alkstore.enqueue('q', '1')")
            until(lambda: own.queue("q").next_due() is None)

        with self.on_warning(lambda: None) as messages, ExitStack() as cleanup:
            for thread in threads:
                thread.start()
                cleanup.callback(thread.join)
            cleanup.callback(stop.set)
            run_job()
            set_login("sealed")
            self.admin.execute(f"ALTER ROLE {old} NOLOGIN")
            self.disconnect_all()
            until(lambda: any("DATABASES['jobs']: RuntimeError" in text for text in messages))
            with self.assertRaises(alkstore.Unavailable):
                own.queue("q").enqueue(1)
            set_login(new)
            run_job()
            assert enqueued(own, "logins") == [old, new]
            with connect_views(database, "alkstore") as views:
                assert list(views.rows("SELECT session_user", ())) == [(new,)]
            # This needs the listener's connection.
            with closing(own.listen("news")) as news:
                own.notify("news", 1)
                assert next(news) == 1
        assert not any("hunter2" in text for text in messages)
