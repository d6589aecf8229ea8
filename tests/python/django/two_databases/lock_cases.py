"""A lock is refused inside atomic(), unless a test or an inline task's caller has opened it."""

from unittest import skipIf

from django.db import connections, transaction
from django.test import TestCase, TransactionTestCase, override_settings

from alkstore import AlkstoreError
from alkstore.django import store
from alkstore.django.testing import run_tasks

try:
    from django.tasks import task
except ImportError:
    from django_tasks import task

held = []


@task
def report():
    with store.lock("report", ttl_s=60) as lock, transaction.atomic():
        held.append(lock.held)


@task
def careless():
    with transaction.atomic(), store.lock("report", ttl_s=60):
        pass


def backend(name, **others):
    path = f"alkstore.django.tasks.{name}"
    return override_settings(TASKS={"default": {"BACKEND": path, **others}})


class LockCases:
    databases = frozenset({"default", "jobs"})

    def setUp(self):
        held.clear()

    def refused(self):
        return self.assertRaisesRegex(AlkstoreError, r"free again before atomic\(\) commits")

    def test_a_lock_is_refused_inside_a_transaction_of_any_database(self):
        for block in (transaction.atomic(), transaction.atomic("jobs"), store.transaction()):
            with self.refused(), block, store.lock("report", ttl_s=60):
                pass

    def test_a_lock_works_around_a_transaction(self):
        report.call()
        assert held == [True]

    def test_an_inline_task_answers_only_for_its_own_transactions(self):
        with backend("InlineBackend"), transaction.atomic():
            report.enqueue()
            with self.refused():
                careless.enqueue()
        assert held == [True]

    def test_run_tasks_ignores_the_transaction_around_it(self):
        with backend("AlkstoreBackend"), transaction.atomic():
            report.enqueue()
            run_tasks()
        assert held == [True]


class WithCommits(LockCases, TransactionTestCase):
    pass


@skipIf(connections["jobs"].vendor == "sqlite", "the test holds the write lock that a lock needs")
class WithoutCommits(LockCases, TestCase):
    pass
