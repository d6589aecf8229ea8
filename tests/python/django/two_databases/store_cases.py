"""The alias, `store.transaction()` and `flush`."""

import sqlite3
from contextlib import closing, suppress
from io import StringIO
from unittest import skipUnless
from unittest.mock import patch

from django.core.exceptions import ImproperlyConfigured
from django.core.management import call_command, load_command_class
from django.core.management.sql import emit_post_migrate_signal
from django.db import IntegrityError, connections, transaction
from django.db.models.signals import post_migrate
from django.test import TestCase, TransactionTestCase

from alkstore import AlkstoreError, TransactionAborted, Unavailable
from alkstore.django import store
from alkstore.django.database import alias, fresh_connections, target
from alkstore.tasks.core.schedules.calendars import Daily
from alkstore.tasks.core.schedules.periodic import register, stored_schedules
from alkstore.tasks.core.schedules.schedule_rows import PeriodicTask
from alkstore.testing import enqueued

from .models import Note

queue, notes = store.queue("q"), Note.objects.using(alias())
connection = connections[alias()]
INSERT = "INSERT INTO two_databases_note VALUES (1)"


def contents():
    return [note.id for note in notes.order_by("id")], enqueued(store, "q")


class TransactionCases:
    databases = frozenset({alias()})

    def test_a_job_belongs_to_the_transaction_of_its_alias(self):
        with transaction.atomic(using=alias()):
            queue.enqueue(1)
            transaction.set_rollback(True, using=alias())
        assert contents() == ([], [])

    def test_the_block_commits(self):
        with store.transaction() as tx:
            tx.connection.execute(INSERT)
            notes.create(id=2)
            queue.enqueue(1, tx=tx)
            queue.enqueue(2)
            with suppress(IntegrityError), transaction.atomic(using=alias()):
                notes.create(id=2)
        assert contents() == ([1, 2], [1, 2])
        with self.assertRaisesRegex(AlkstoreError, "has ended"):
            queue.enqueue(3, tx=tx)

    def test_the_block_is_a_savepoint(self):
        with transaction.atomic(using=alias()):
            queue.enqueue(1)
            with suppress(ZeroDivisionError), store.transaction() as tx:
                notes.create(id=1)
                queue.enqueue(2, tx=tx)
                raise ZeroDivisionError
        assert contents() == ([], [1])

    def test_the_block_rolls_back_with_the_outer_transaction(self):
        with suppress(ZeroDivisionError), transaction.atomic(using=alias()):
            with store.transaction() as tx:
                queue.enqueue(1, tx=tx)
            raise ZeroDivisionError
        assert contents() == ([], [])

    def test_a_caught_orm_error_is_not_a_silent_rollback(self):
        with self.assertRaises(TransactionAborted), store.transaction() as tx:
            queue.enqueue(1, tx=tx)
            with suppress(IntegrityError):
                notes.create(id=1)
                notes.create(id=1)
        assert contents() == ([], [])

    @skipUnless(connection.vendor == "postgresql", "on SQLite the transaction continues")
    def test_a_caught_driver_error_is_not_a_silent_rollback(self):
        with self.assertRaises(TransactionAborted), store.transaction() as tx:
            tx.connection.execute(INSERT)
            with suppress(connection.Database.IntegrityError):
                tx.connection.execute(INSERT)
        assert contents() == ([], [])

    def test_periodic_tasks_register_and_fire(self):
        task = PeriodicTask(
            name="report", schedule=Daily("03:00", "Europe/Berlin"), queue="q", payload={"due": 1}
        )
        register(store, "app", [task], ["q"])
        assert contents() == ([], [])
        assert stored_schedules(store)[1]["app:report"].runs_ahead > 64
        assert store.trigger_schedule("app:report").queue == "q"
        assert [job["due"] for job in contents()[1]] == [1]


class InsideATransaction(TransactionCases, TestCase):
    def test_a_task_leaves_the_transaction_of_its_caller_alone(self):
        with fresh_connections():
            queue.enqueue(1)
        assert contents() == ([], [1])

    def test_an_unknown_alias_raises_improperly_configured(self):
        with (
            self.settings(ALKSTORE_DATABASE="job"),
            self.assertRaisesRegex(ImproperlyConfigured, "'job', which is not in DATABASES"),
        ):
            queue.enqueue(1)


class OutsideATransaction(TransactionCases, TransactionTestCase):
    def test_nothing_runs_after_a_rollback_inside_the_block(self):
        for statement in (lambda tx: tx.connection.execute(INSERT), lambda _: queue.enqueue(1), id):
            with (
                self.assertRaises(TransactionAborted),
                store.transaction(),
                store.transaction() as tx,
            ):
                tx.connection.execute("ROLLBACK")
                statement(tx)
            assert contents() == ([], [])

    def test_a_connection_lost_before_the_commit_raises_unavailable(self):
        with self.assertRaises(Unavailable), store.transaction() as tx:
            queue.enqueue(1, tx=tx)
            tx.connection.close()
        assert contents() == ([], [])

    @skipUnless(connection.vendor == "sqlite", "PostgreSQL has no write lock")
    def test_the_block_holds_the_write_lock(self):
        with (
            closing(sqlite3.connect(target(), timeout=0)) as other,
            store.transaction(),
            self.assertRaisesRegex(sqlite3.OperationalError, "locked"),
        ):
            other.execute("BEGIN IMMEDIATE")


class Flush(TransactionTestCase):
    databases = frozenset({"default", alias()})

    def flush(self, **options):
        call_command("flush", **{"database": alias(), "interactive": False, **options})

    def filled_tables(self):
        if connection.vendor == "sqlite":
            names = [name for name in connection.introspection.table_names() if "__alk" in name]
        else:
            sql = "SELECT 'alkstore.' || tablename FROM pg_tables WHERE schemaname = 'alkstore'"
            names = [name for (name,) in connection.connection.execute(sql)]
        rows = connection.connection.execute
        return {name for name in names if rows(f"SELECT 1 FROM {name}").fetchall()}

    def test_flush_removes_all_data_and_keeps_ids_and_settings(self):
        queue.set_history(60)
        self.addCleanup(queue.set_history, None)
        dead_id = queue.enqueue("dead")
        queue.claim_one("w").fail("no")
        assert len(queue.get_history(dead_id)) == 1
        assert queue.cancel(queue.enqueue("leaves a status record"))
        job_id = queue.enqueue("x" * 5000, unique_key="u", serial_key="s")
        queue.enqueue("blocked", serial_key="s")
        if connection.vendor == "sqlite":
            claim = """
                INSERT INTO alkstore_claim_with_capacity(
                  queue, worker_id, n, capacity, instance, request)
                VALUES ('many', 'w', 2, 1, 'i', 1)"""
            calendar = """
                INSERT INTO alkstore_set_schedule(name, spec, queue, payload, run_times)
                VALUES ('yearly', 'c', 'q', '1', json_array(unixepoch('3000-01-01')))"""
        else:
            claim = "SELECT alkstore.claim_with_capacity('many', 'w', 2, 1, true, 'i', 1)"
            calendar = "SELECT alkstore.set_schedule('yearly', 'c', 'q', '1', '{3000-01-01}')"
        connection.cursor().execute(calendar)
        for name, columns, values in (
            ("check_in", "worker_id, queue, handlers", "'w', 'q', 1"),
            ("check_in_tasks", "queue, tasks", """'q', '[{"task": "a"}]'"""),
        ):
            connection.cursor().execute(
                f"INSERT INTO alkstore_{name}({columns}) VALUES ({values})"
                if connection.vendor == "sqlite"
                else f"SELECT alkstore.{name}({values})"
            )
        assert queue.add_children(queue.enqueue("parent"), queue.name, [queue.enqueue("child")])
        store.queue("many").enqueue_batch([1, 2], max_attempts=1)
        connection.cursor().execute(claim)  # Leaves a receipt, and on SQLite a stopped_by.
        queue.pause()
        queue.set_limit(rate=1)
        store.schedule("report", "@every 1h", "q", 1)
        assert store.acquire_lock("report", "me", 60)
        store.stream("s").publish(1)
        [event] = store.stream("s").read_after(0)
        store.stream("s").save_offset("c", event.offset)
        store.set_payload_limit(100 << 20)
        self.addCleanup(store.set_payload_limit, None)

        self.flush(inhibit_post_migrate=True)

        assert all(name.endswith("_setting") for name in self.filled_tables()), self.filled_tables()
        assert store.payload_limit() == 100 << 20
        assert not queue.set_history(60)
        assert queue.enqueue(1, unique_key="u", serial_key="s") > job_id
        assert queue.claim_one("w").payload == 1
        store.stream("s").publish(2)
        assert [later.offset > event.offset for later in store.stream("s").read_after(0)] == [True]

    def test_nothing_else_removes_data(self):
        queue.enqueue(1)
        call_command("migrate", database=alias(), verbosity=0)
        emit_post_migrate_signal(0, False, alias())
        self.flush(database="default")
        with patch("builtins.input", return_value="no"):
            self.flush(interactive=True, stdout=StringIO())
        connection.ops.execute_sql_flush(["DELETE FROM two_databases_note"])
        assert contents() == ([], [1])

    def test_a_post_migrate_receiver_can_create_schedules_again(self):
        def create(**_):
            store.schedule("report", "@every 1h", "q", 1)

        post_migrate.connect(create)
        self.addCleanup(post_migrate.disconnect, create)
        self.flush()
        assert list(stored_schedules(store)[1]) == ["report"]

    def test_migrate_installs_into_one_database(self):
        call_command("migrate", verbosity=0)
        tables = connections["default"].introspection.table_names()
        assert "two_databases_note" in tables
        assert not any("__alkstore" in table for table in tables)

    def test_the_flush_command_of_another_app_still_applies(self):
        assert load_command_class("alkstore.django", "flush").help == "The project's own flush."
