"""The inheritance of tenants. test_tenants.py runs this in the example project."""

# ruff: noqa: PT009, PT027

import multiprocessing
import pickle
from contextvars import copy_context
from dataclasses import astuple

from asgiref.sync import async_to_sync
from django.db import connection, transaction
from django.tasks import exceptions, signals, task
from django.test import TransactionTestCase, override_settings

from alkstore import InvalidOption
from alkstore.django.deploy.checks import check_settings
from alkstore.django.tasks import continue_with, current_job, task_options
from alkstore.django.testing import run_tasks
from alkstore.testing import enqueued

EXPECTED = {n: ("acme", "own", None)[n // 10] for n in (*range(13), 20, 21, 22)}
seen = {}


def using_backend(path, **others):
    return override_settings(TASKS={"default": {"BACKEND": path, **others}})


@task
def note(n):
    seen[n] = current_job().tenant


with using_backend("django.tasks.backends.dummy.DummyBackend"):

    @task
    def foreign(n):
        note.call(n)


@task
def outer():
    own, without = note.using(tenant="own"), note.using(inherit_tenant=False)
    result = note.enqueue(0)
    assert (result.task, result.task.tenant) == (note, "acme")
    foreign.enqueue(1)
    async_outer.enqueue()
    without.enqueue(20)
    note.enqueue_batch([note.prepare(3)])
    note.enqueue_batch([note.prepare(4), own.prepare(10), without.prepare(21)])
    note.after([note.prepare(5), own.after([note.prepare(11)]).prepare(12)]).enqueue(6)
    note.schedule("key", "@every 1h", 0)
    seen[7] = note.get_schedule("key").tenant
    note.unschedule("key")
    continue_with([note.after([note.prepare(8)]).prepare(9), without.prepare(22)])


@task
async def async_outer():
    await note.aenqueue(2)


@task
def cancelling():
    seen["cancelled"] = note.cancel(note.enqueue(0).id)


def tenant_of_new_job():
    return note.enqueue(0).task.tenant


@task
def forking():
    connection.close()  # a forked process needs its own
    seen["pool"] = multiprocessing.get_context("fork").Pool(1)
    seen["forked"] = seen["pool"].apply(tenant_of_new_job)


@task_options(max_attempts=3, retry_on=OSError, name="pickled")
@task
def picklable(): ...


@task
def copying():
    seen["context"] = copy_context()
    transaction.on_commit(lambda: note.enqueue(0))


@task_options(name="sync", overlap=False)
@task_options(schedule="@every 1h")
@task
def sync(): ...


class Inheritance(TransactionTestCase):
    def setUp(self):
        seen.clear()

    def test_every_way_to_enqueue_inherits(self):
        outer.using(tenant="acme").enqueue()
        run_tasks()
        self.assertEqual(seen, EXPECTED)

    @using_backend("alkstore.django.tasks.InlineBackend")
    def test_inline_tasks_inherit(self):
        self.test_every_way_to_enqueue_inherits()

    @using_backend("alkstore.django.tasks.InlineBackend", ON_COMMIT=True)
    def test_tasks_that_run_on_commit_inherit(self):
        with transaction.atomic():
            outer.using(tenant="acme").enqueue()
        self.assertEqual(seen, EXPECTED)

    def test_a_forked_pool_inherits_until_the_attempt_ends(self):
        forking.using(tenant="acme").enqueue()
        run_tasks()
        with seen["pool"] as pool:
            self.assertEqual((seen["forked"], pool.apply(tenant_of_new_job)), ("acme", None))

    def test_an_attempt_passes_on_its_tenant_until_it_ends(self):
        def finished(task_result, **_):
            if task_result.task.func is copying.func:
                note.enqueue(1)

        signals.task_finished.connect(finished)
        self.addCleanup(signals.task_finished.disconnect, finished)
        copying.using(tenant="acme").enqueue()
        run_tasks()
        seen.pop("context").run(note.enqueue, 2)
        run_tasks()
        self.assertEqual(seen, {0: "acme", 1: "acme", 2: None})

    @override_settings(ALKSTORE_HISTORY=600)
    @transaction.atomic  # otherwise a wait cannot read an in-memory database
    def test_an_explicit_none_reads_only_jobs_without_a_tenant(self):
        plain, acme = note.using(tenant=None).using(priority=1), note.using(tenant="acme")
        ended = [each.enqueue(0).id for each in (plain, acme)]
        run_tasks()
        live = [each.after([each.prepare(0)]).enqueue(0).id for each in (plain, acme)]
        plain.schedule("plain", "@every 1h", 0)
        acme.schedule("acme", "@every 1h", 0)

        def has_result(subject, job_id):
            try:
                return subject.get_result(job_id)
            except exceptions.TaskResultDoesNotExist:
                return False

        for subject, expected in [
            (plain, [True, False]),
            (note.using(priority=1), [True, True]),
            (acme.using(tenant=None), [False, True]),
            (plain.using(tenant="acme"), [False, True]),
        ]:
            for at, is_found in enumerate(expected):
                found = [
                    has_result(subject, ended[at]),
                    subject.get_status(ended[at]).queue,
                    subject.wait(ended[at], timeout_s=60).queue,
                    async_to_sync(subject.await_job)(ended[at], timeout_s=60).queue,
                    subject.get_history(ended[at]),
                    subject.get_job(live[at]),
                    subject.get_progress(live[at]).total,
                    subject.get_schedule(["plain", "acme"][at]),
                ]
                self.assertEqual([*map(bool, found)], [is_found] * 8)
            self.assertEqual(subject.get_counts().ready, sum(expected))
            self.assertEqual(len(enqueued(subject)), 2 * sum(expected))
        self.assertEqual(plain.wait(live[1], timeout_s=0).state, "unknown")
        copy = pickle.loads(pickle.dumps(picklable.using(tenant=None)))
        self.assertEqual([bool(copy.get_job(each)) for each in live], [True, False])

    def test_a_pickled_task_keeps_its_options(self):
        changed = picklable.using(tenant="acme", inherit_tenant=False, unique_key="a", priority=1)
        for each in (picklable, changed, changed.enqueue().task):
            self.assertEqual(astuple(pickle.loads(pickle.dumps(each))), astuple(each))

    @override_settings(ALKSTORE_INHERIT_TENANT=True)
    def test_a_job_that_could_overlap_its_periodic_task_needs_a_choice(self):
        with self.assertRaisesRegex(InvalidOption, "could overlap the scheduled runs"):
            note.using(tenant="acme").after([sync.prepare()]).enqueue(0)
        note.using(tenant="acme").after([sync.using(inherit_tenant=False).prepare()]).enqueue(0)
        self.assertEqual(run_tasks(), 2)

    def test_a_key_needs_a_choice(self):
        def enqueue():
            note.using(tenant="acme").after([note.using(serial_key="k").prepare(1)]).enqueue(0)

        with self.assertRaisesRegex(InvalidOption, "serial_key would apply only within"):
            enqueue()
        for setting, tenant in (True, "acme"), (False, None):
            with override_settings(ALKSTORE_INHERIT_TENANT=setting):
                enqueue()
            run_tasks()
            self.assertEqual(seen, {0: "acme", 1: tenant})

    def test_a_task_cancels_the_job_that_it_enqueued(self):
        result = cancelling.using(tenant="acme").enqueue()
        with self.assertRaisesRegex(InvalidOption, "has a tenant"):
            cancelling.cancel(result.id)
        run_tasks()
        self.assertEqual(seen, {"cancelled": True})

    @override_settings(ALKSTORE_INHERIT_TENANT="False")
    def test_other_types_are_refused(self):
        self.assertIn("alkstore.E017", [each.id for each in check_settings()])
        with self.assertRaises(InvalidOption):
            note.using(inherit_tenant="no")
