"""Listings on Django's connection. test_django.py runs this in the example project."""

# ruff: noqa: PT009

from asgiref.sync import sync_to_async
from django.db import connection
from django.test import TestCase

from alkstore.django import store


class Listings(TestCase):
    def setUp(self):
        self.queue = store.queue("q")
        self.tenant = self.queue.tenant("100%s")
        self.ids = [self.queue.enqueue({"n": 1}), self.tenant.enqueue({"n": 2})]
        self.tenant.claim_one("w")

    def test_uncommitted_acks_are_listed_by_task(self):
        self.queue.set_history(60)
        first, second = self.tenant.enqueue_batch([{"task": "100%s"}] * 2)
        self.tenant.ack_batch(self.tenant.claim_batch("w", 2))
        for queue in (self.queue, self.tenant):
            [job] = queue.finished_jobs(task="100%s", after=second)
            self.assertEqual((job.job_id, job.tenant), (first, "100%s"))

    def test_uncommitted_jobs_are_listed_by_state_and_tenant(self):
        waiting, running = map(self.queue.get_job, self.ids)
        self.assertEqual(self.queue.live_jobs(), [waiting, running])
        self.assertEqual(self.queue.live_jobs(state="waiting"), [waiting])
        self.assertEqual(self.queue.live_jobs(state="running"), [running])
        self.assertEqual(self.queue.live_jobs(after=waiting.id), [running])
        self.assertEqual(self.tenant.live_jobs(), [running])

    def test_a_tenant_lists_the_workers_of_its_queue(self):
        sql = "SELECT alkstore.check_in(worker_id => 'w', queue => 'q', handlers => 4)"
        if connection.vendor == "sqlite":
            sql = "INSERT INTO alkstore_check_in (worker_id, queue, handlers) VALUES ('w', 'q', 4)"
        with connection.cursor() as cursor:
            cursor.execute(sql)
        [worker] = self.tenant.workers()
        self.assertEqual((worker.worker_id, worker.handlers), ("w", 4))

    async def test_async_code_lists_jobs_in_a_thread(self):
        self.assertEqual([job.id for job in await sync_to_async(self.queue.live_jobs)()], self.ids)
