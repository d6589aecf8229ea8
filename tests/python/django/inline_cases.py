"""Cases for InlineBackend, ImmediateBackend and run_tasks(). test_inline_backend.py runs them."""

# ruff: noqa: PT009, PT027

from contextlib import asynccontextmanager, contextmanager, nullcontext, suppress
from unittest import mock

from django.db import IntegrityError, connection, models, transaction
from django.test import TestCase, TransactionTestCase, override_settings

from alkstore import TransactionAborted
from alkstore.django.tasks import (
    continue_with,
    current_job,
    declared_settings,
    on_dead,
    task_options,
)
from alkstore.django.testing import run_tasks
from alkstore.testing import enqueued

try:
    from django.tasks import task
except ImportError:
    from django_tasks import task

INLINE = "alkstore.django.tasks.InlineBackend"
IMMEDIATE = task.__module__.removesuffix(".base") + ".backends.immediate.ImmediateBackend"
events = []


class Group(models.Model):
    id = models.AutoField(primary_key=True)
    name = models.TextField(unique=True)

    class Meta:
        app_label = "inline_cases"


def backend(path, **others):
    return override_settings(TASKS={"default": {"BACKEND": path, **others}})


@contextmanager
def middleware(context):
    yield
    events.append("attempt" if context.job else "enqueue")


@asynccontextmanager
async def lifespan():
    events.append("open")
    yield
    events.append("close")


@task_options(name="groups.create", max_attempts=2)
@task
def create(name):
    Group.objects.create(name=name)
    job = current_job()
    assert job.set_progress(name)
    return [job.progress, job.tenant, job.counted_attempt, job.max_attempts]


@task
async def create_async(name):
    assert await current_job().set_progress(1)
    await create.aenqueue(name)
    return await Group.objects.acount()


@task
def fan_out():
    create.enqueue_batch([create.prepare("a"), create.prepare("b")])
    continue_with([create.prepare("c")])


@task
def create_twice(how):
    Group.objects.create(name="a")
    with suppress(IntegrityError), transaction.atomic() if how == "atomic" else nullcontext():
        if how == "sql":
            connection.cursor().execute("INSERT INTO inline_cases_group (name) VALUES ('a')")
        else:
            Group.objects.create(name="a")


class Shared:
    @classmethod
    def setUpClass(cls):
        if Group._meta.db_table not in connection.introspection.table_names():
            with connection.schema_editor() as editor:
                editor.create_model(Group)
        super().setUpClass()

    def setUp(self):
        Group.objects.all().delete()

    def test_the_result_is_finished(self):
        with transaction.atomic():
            result = create.using(tenant=7, delay_s=600).enqueue("a")
            self.assertEqual(result.return_value, ["a", "7", 1, 2])
        self.assertEqual(create_async.enqueue("b").return_value, 2)

    async def test_async_code_can_enqueue(self):
        self.assertEqual((await create_async.aenqueue("a")).return_value, 1)

    def test_batches_and_continuations_run(self):
        result = create.after([fan_out.prepare()]).enqueue("d")
        self.assertEqual(result.status, "SUCCESSFUL")
        self.assertEqual([each.name for each in Group.objects.order_by("id")], list("abcd"))

    def test_a_database_error_is_retried_and_reported(self):
        create.enqueue("a")
        dead = []
        with mock.patch.object(declared_settings, "hook", None):
            on_dead(dead.append)
            with self.assertRaises(IntegrityError):
                create.enqueue("a")
            with backend(INLINE, RAISES=False):
                result = create.enqueue("a")
        self.assertEqual((result.status, result.attempts, len(dead)), ("FAILED", 2, 2))
        self.assertIs(result.errors[-1].exception_class, IntegrityError)

    def test_a_task_succeeds_only_if_its_writes_are_kept(self):
        cases = {"orm": False, "sql": connection.vendor == "sqlite", "atomic": True}
        for how, is_kept in cases.items():
            with self.subTest(how), backend(INLINE, RAISES=False), transaction.atomic():
                status = create_twice.enqueue(how).status
                rows, _ = Group.objects.all().delete()
                self.assertEqual((status, rows), ("SUCCESSFUL", 1) if is_kept else ("FAILED", 0))

    def test_rolled_back_writes_raise_in_the_caller(self):
        for path in INLINE, "alkstore.django.tasks.AlkstoreBackend":
            with backend(path), transaction.atomic():
                with self.assertRaisesRegex(TransactionAborted, "its own atomic"):
                    create_twice.enqueue("orm")
                    run_tasks()
                self.assertEqual(Group.objects.count(), 0)
                transaction.set_rollback(True)

    @override_settings(ALKSTORE_HISTORY=60)
    def test_the_result_can_be_read_later(self):
        self.assertEqual(create.get_result(create.enqueue("a").id).return_value[0], "a")


@backend(INLINE)
class InTransaction(Shared, TestCase):
    @override_settings(
        ALKSTORE_MIDDLEWARE=["inline_cases.middleware"],
        ALKSTORE_LIFESPANS=["inline_cases.lifespan"],
    )
    def test_names_middleware_and_lifespans_apply(self):
        create.enqueue("a")
        with backend("alkstore.django.tasks.AlkstoreBackend"):
            create.enqueue("b")
            self.assertEqual(enqueued(create), [{"name": "b"}])
            self.assertEqual(run_tasks(), 1)
        self.assertEqual(events, ["enqueue", "open", "attempt", "close"] * 2)

    @backend(IMMEDIATE)
    def test_the_immediate_backend_has_a_job(self):
        self.assertEqual(create.using(tenant=7).enqueue("a").return_value, ["a", "7", 1, 2])
        self.assertEqual(create_async.enqueue("b").return_value, 2)
        self.assertRaises(RuntimeError, current_job)


@backend(INLINE)
class InAutocommit(Shared, TransactionTestCase):
    pass
