"""ALKSTORE_DATABASE names an alias for which the test runner creates no database of its own."""

from django.test import TransactionTestCase

from alkstore.django import store
from alkstore.django.database import alias
from alkstore.testing import enqueued


class SharedTestDatabase(TransactionTestCase):
    databases = frozenset({"jobs", alias()})

    def test_the_queue_starts_empty(self):
        store.queue("q").enqueue(1)
        assert enqueued(store, "q") == [1]

    test_the_queue_starts_empty_again = test_the_queue_starts_empty

    def test_a_lock_does_not_keep_the_test_database_from_being_dropped(self):
        with store.lock("report", ttl_s=60) as lock:
            assert lock.held
