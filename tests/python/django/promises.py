"""Tests of the Django task backend. test_django.py runs them inside examples/django."""

# ruff: noqa: PT027 (there is no pytest)

from datetime import timedelta
from unittest import skipUnless
from unittest.mock import patch

import psycopg
from django.core.exceptions import ImproperlyConfigured
from django.db import IntegrityError, connection, transaction
from django.test import TestCase, TransactionTestCase
from django.utils import timezone
from shop.models import Order

from alkstore.django import store
from alkstore.django.database import target
from alkstore.django.tasks import task_finished, task_started
from alkstore.django.testing import run_tasks
from alkstore.testing import enqueued

try:
    from django.tasks import task
except ImportError:
    from django_tasks import task


@task(queue_name="emails")
def send(to):
    Order.objects.create(email=to)


@task(queue_name="emails")
def send_twice(to):
    send.enqueue(f"{to} 1")
    send.enqueue(to=f"{to} 2")


@task(queue_name="emails", takes_context=True)
async def tell(context, word):
    result = context.task_result
    await Order.objects.acreate(email=f"{word} {result.id} {result.task.queue_name}")


@task(queue_name="emails")
def refuse():
    Order.objects.create(pk=1000)
    Order(pk=1000).save(force_insert=True)


def sent():
    return list(Order.objects.order_by("pk").values_list("email", flat=True))


class Tasks(TestCase):
    def test_a_task_is_there_if_its_transaction_commits(self):
        try:
            with transaction.atomic():
                send.enqueue("nobody")
                raise ImproperlyConfigured
        except ImproperlyConfigured:
            pass
        with transaction.atomic():
            send.enqueue("ada")
        assert enqueued(store, "emails") == [
            {"task": f"{__name__}.send", "args": ["ada"], "kwargs": {}}
        ]
        assert run_tasks() == 1
        assert sent() == ["ada"]

    def test_by_priority_and_not_before_run_after(self):
        send.enqueue("last")
        send.using(priority=100).enqueue("first")
        later = timezone.now() + timedelta(hours=1)
        delayed = send.using(run_after=later).enqueue("later")
        assert run_tasks() == 2
        assert sent() == ["first", "last"]
        job = store.queue("emails").get_job(int(delayed.id))
        assert job.run_at == later.replace(microsecond=0)
        assert job.max_attempts == 5  # of OPTIONS

    def test_what_a_task_enqueues_runs_too(self):
        send_twice.enqueue("eve")
        assert run_tasks() == 3
        assert sent() == ["eve 1", "eve 2"]

    def test_a_coroutine_function_with_its_context(self):
        result = tell.enqueue("job")
        assert run_tasks() == 1
        assert sent() == [f"job {result.id} emails"]

    def test_what_a_task_raises_is_the_test_s(self):
        told = []
        with patch.object(task_finished, "send", lambda task_result, **_: told.append(task_result)):
            result = refuse.enqueue()
            with self.assertRaises(IntegrityError):
                run_tasks()
        assert [(end.status, end.errors[0].exception_class) for end in told] == [
            ("FAILED", IntegrityError)
        ]
        job = store.queue("emails").get_job(int(result.id))
        assert (job.attempts, job.state) == (1, "pending")
        assert "IntegrityError" in job.retry_error

    def test_a_task_tells_of_its_beginning_and_its_end(self):
        told = []

        def listen(task_result, **_):
            told.append((task_result.id, str(task_result.status), task_result.attempts))

        task_started.connect(listen)
        task_finished.connect(listen)
        result = send.enqueue("ada")
        run_tasks()
        assert told == [(result.id, "RUNNING", 1), (result.id, "SUCCESSFUL", 1)]

    def test_payloads_of_one_s_own(self):
        store.queue("thumbnails").enqueue({"image": 7})
        assert enqueued(store, "thumbnails") == [{"image": 7}]

    def test_a_schedule_of_a_task(self):
        store.schedule("reminders", "@every 24h", "emails", {"task": "shop.tasks.remind"})
        mail = {"task": f"{__name__}.send", "kwargs": {"to": "ada"}}
        store.schedule("mail", "@every 1s", "emails", mail)
        while not (fired := store.fire_schedules("mail")):
            pass
        assert run_tasks("emails") == len(fired)
        assert sent() == ["ada"] * len(fired)

    def test_options_take_any_duration(self):
        options = {"visibility_timeout_s": timedelta(minutes=2), "backoff_base_s": 1.5}
        with patch.object(send.get_backend(), "options", options):
            send.enqueue("ada")
        job = store.queue("emails").claim_one("w")
        assert job.claim_expires_at - job.claimed_at >= timedelta(seconds=119)
        assert job.claim_expires_at - job.claimed_at <= timedelta(seconds=121)

    def test_results_are_not_kept(self):
        with self.assertRaises(NotImplementedError):
            send.get_result(send.enqueue("ada").id)

    def test_keys(self):
        sync = send.using(unique_key="user 7", serial_key="user")
        ids = [sync.enqueue("ada").id, sync.using(priority=1).enqueue("ada").id]
        job = store.queue("emails").get_job(int(ids[0]))
        assert (ids[1], job.unique_key, job.serial_key) == ("", "user 7", "user")

    @skipUnless(connection.vendor == "postgresql", "a file has no such settings")
    def test_workers_connect_as_django_does(self):
        options = {"options": "-c work_mem=77MB", "assume_role": "pg_monitor", "sslmode": None}
        with patch.dict(connection.settings_dict["OPTIONS"], options):
            url = target()
        with psycopg.connect(url) as theirs:
            found = theirs.execute("SELECT current_setting('work_mem'), current_user").fetchone()
        assert found == ("77MB", "pg_monitor")

    def test_one_statement_that_django_counts(self):
        with self.assertNumQueries(1):
            send.enqueue("100 %")
        assert "100 %" in connection.queries_log[-1]["sql"]


class WithoutTransaction(TransactionTestCase):
    def test_what_a_task_did_before_its_error_stays(self):
        send.enqueue("ada")
        result = refuse.enqueue()
        with self.assertRaises(IntegrityError):
            run_tasks()
        assert sorted(sent()) == ["", "ada"]
        assert store.queue("emails").cancel(int(result.id))  # Django empties its own tables alone
