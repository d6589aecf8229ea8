"""A lock that is taken inside atomic() lasts until the transaction ends."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from unittest import skipIf

from django.db import connections, transaction
from django.tasks import task
from django.test import TestCase, TransactionTestCase, override_settings

from alkstore import LockHeld
from alkstore.django import store
from alkstore.django.testing import run_tasks

held = []


@task
def report():
    with store.lock("report", ttl_s=60) as lock, transaction.atomic():
        held.append(lock.held)


def take():
    with store.lock("report", ttl_s=60):
        pass


def is_free():
    def ask():
        with suppress(LockHeld):
            take()
            return True
        return False

    with ThreadPoolExecutor() as threads:
        return threads.submit(ask).result()


def backend(name, **others):
    path = f"alkstore.django.tasks.{name}"
    return override_settings(TASKS={"default": {"BACKEND": path, **others}})


class LockCases:
    databases = frozenset({"default", "jobs"})

    def setUp(self):
        held.clear()

    def test_a_lock_can_be_taken_again_in_a_transaction_of_any_database(self):
        for block in (transaction.atomic(), transaction.atomic("jobs"), store.transaction()):
            with block:
                take()
                with store.lock("report", ttl_s=60), self.assertRaises(LockHeld):
                    take()
            take()

    def test_a_lock_works_around_a_transaction(self):
        report.call()
        assert held == [True]

    def test_an_inline_task_takes_a_lock_in_the_transaction_of_its_caller(self):
        with backend("InlineBackend"), transaction.atomic():
            take()
            report.enqueue()
        assert held == [True]

    def test_run_tasks_ignores_the_transaction_around_it(self):
        with backend("AlkstoreBackend"), transaction.atomic():
            report.enqueue()
            run_tasks()
        assert held == [True]


class WithCommits(LockCases, TransactionTestCase):
    def test_a_lock_lasts_until_the_commit_or_rollback_of_every_database(self):
        for commits in True, False:
            with suppress(KeyError), transaction.atomic():
                with transaction.atomic("jobs"), transaction.atomic():
                    take()
                assert not is_free()
                if not commits:
                    raise KeyError
            assert is_free()

    @skipIf(connections["jobs"].vendor == "sqlite", "a rival waits for the write lock instead")
    def test_a_rival_does_not_wait_for_the_transaction(self):
        with transaction.atomic("jobs"):
            take()
            assert not is_free()

    def test_callbacks_find_the_lock_free(self):
        for using in "default", "jobs":
            with transaction.atomic(using):
                transaction.on_commit(lambda: held.append(is_free()), using)
                take()
        assert held == [True, True]


class WithoutCommits(LockCases, TestCase):
    def test_a_lock_adds_no_callback(self):
        with self.captureOnCommitCallbacks() as callbacks, transaction.atomic():
            take()
        assert callbacks == []
