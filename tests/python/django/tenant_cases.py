"""The inheritance of tenants. test_tenants.py runs this in the example project."""

# ruff: noqa: PT009, PT027

from importlib import import_module

from django.db import transaction
from django.test import TransactionTestCase, override_settings

from alkstore import InvalidOption
from alkstore.django.checks import check_settings
from alkstore.django.framework import Task as FrameworkTask
from alkstore.django.tasks import continue_with, current_job, task_options
from alkstore.django.testing import run_tasks

task = import_module(FrameworkTask.__module__.removesuffix(".base")).task
EXPECTED = {n: ("acme", "own", None)[n // 10] for n in (*range(13), 20, 21, 22)}
seen = {}


def using_backend(path, **others):
    return override_settings(TASKS={"default": {"BACKEND": path, **others}})


@task
def note(n):
    seen[n] = current_job().tenant


with using_backend(FrameworkTask.__module__.replace(".base", ".backends.dummy.DummyBackend")):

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


@task_options(name="sync", overlap=False)
@task_options(schedule="@every 1h")
@task
def sync(): ...


@override_settings(ALKSTORE_INHERIT_TENANT=True)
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

    def test_a_job_that_can_overlap_its_periodic_task_warns(self):
        with self.assertLogs("alkstore.tasks", "WARNING") as logs:
            note.using(tenant="acme").after([sync.prepare()]).enqueue(0)
        self.assertIn("can overlap the scheduled runs", logs.output[0])
        self.assertEqual(run_tasks(), 2)

    def test_a_task_cancels_the_job_that_it_enqueued(self):
        result = cancelling.using(tenant="acme").enqueue()
        with self.assertLogs("alkstore.tasks", "WARNING"):
            self.assertFalse(cancelling.cancel(result.id))
        run_tasks()
        self.assertEqual(seen, {"cancelled": True})

    @override_settings(ALKSTORE_LIMITS={"emails": {"rate": 1}})
    def test_an_inherited_tenant_cannot_bypass_a_plain_limit(self):
        batch = note.using(tenant=7).after([note.using(queue_name="emails").prepare(1)])
        with self.assertRaisesRegex(InvalidOption, "ALKSTORE_LIMITS.*inherit_tenant=False"):
            batch.enqueue(0)

    @override_settings(ALKSTORE_INHERIT_TENANT=None)
    def test_a_batch_warns_once_without_the_setting(self):
        with self.assertLogs("alkstore.tasks", "WARNING") as logs:
            for _ in range(2):
                note.using(tenant="acme").after([note.prepare(1)]).enqueue(0)
        [message] = logs.output
        self.assertIn("ALKSTORE_INHERIT_TENANT = True", message)
        run_tasks()
        self.assertEqual(seen, {0: "acme", 1: None})

    @override_settings(ALKSTORE_INHERIT_TENANT="False")
    def test_other_types_are_refused(self):
        self.assertIn("alkstore.E017", [each.id for each in check_settings()])
        with self.assertRaises(InvalidOption):
            note.using(inherit_tenant="no")
