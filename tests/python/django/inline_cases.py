"""Cases for InlineBackend, ImmediateBackend and run_tasks(). test_inline_backend.py runs them."""

# ruff: noqa: PT009, PT027

from contextlib import asynccontextmanager, closing, contextmanager, nullcontext, suppress
from importlib.util import find_spec
from unittest import mock, skipUnless

from django.db import IntegrityError, connection, models, transaction
from django.tasks import task
from django.test import TestCase, TransactionTestCase, override_settings

from alkstore import InvalidOption, TransactionAborted
from alkstore.django import store
from alkstore.django.database import target
from alkstore.django.tasks import (
    continue_with,
    current_job,
    declared_settings,
    on_dead,
    task_options,
)
from alkstore.django.testing import run_tasks
from alkstore.testing import enqueued

INLINE = "alkstore.django.tasks.InlineBackend"
IMMEDIATE = "django.tasks.backends.immediate.ImmediateBackend"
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


@task
def leave():
    raise SystemExit(3)


@task
def count_queries():
    events.append(len(connection.queries))
    Group.objects.count()


class Mailer:
    def send(self): ...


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


class WithGroups:
    @classmethod
    def setUpClass(cls):
        if Group._meta.db_table not in connection.introspection.table_names():
            with connection.schema_editor() as editor:
                editor.create_model(Group)
        super().setUpClass()

    def setUp(self):
        Group.objects.all().delete()


class Shared(WithGroups):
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

    def test_an_exit_fails_the_task(self):
        with backend(INLINE, RAISES=False):
            result = leave.enqueue()
        self.assertEqual((result.status, result.errors[-1].exception_class), ("FAILED", SystemExit))
        with self.assertRaises(SystemExit):
            leave.enqueue()

    @override_settings(DEBUG=True)
    def test_the_query_log_of_the_caller_is_kept(self):
        Group.objects.count()
        count_queries.enqueue()
        self.assertGreater(events[-1], 0)

    def test_a_method_is_refused(self):
        with self.assertRaisesRegex(TypeError, "Mailer.send is a method"):
            task(Mailer.send)

    def test_the_backend_reports_that_its_app_is_missing(self):
        self.assertEqual([*leave.get_backend().check()], [])
        with self.modify_settings(INSTALLED_APPS={"remove": "alkstore.django"}):
            self.assertEqual([each.id for each in leave.get_backend().check()], ["alkstore.W018"])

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


@task
def create_in_atomic():
    with transaction.atomic():
        create.enqueue("second")
        Group.objects.create(name="first")


def names():
    return [each.name for each in Group.objects.order_by("id")]


class OnCommit(WithGroups):
    def test_tasks_run_after_the_outermost_block(self):
        self.assertEqual(create.enqueue("a").status, "SUCCESSFUL")
        with transaction.atomic():
            with transaction.atomic():
                result = create.after([create_in_atomic.prepare()]).enqueue("c")
            Group.objects.create(name="b")
            self.assertEqual(result.status, "READY")
        self.assertEqual(result.status, "SUCCESSFUL")
        self.assertEqual(names(), ["a", "b", "first", "second", "c"])

    def test_rolled_back_tasks_do_not_run(self):
        def roll_back():
            with transaction.atomic():
                result = create.enqueue("undone")
                transaction.set_rollback(True)
            return result

        undone = [roll_back()]
        with transaction.atomic():
            for name in "ab":
                undone.append(roll_back())
                create.enqueue(name)
        self.assertEqual((names(), {each.status for each in undone}), (["a", "b"], {"READY"}))

    def test_an_error_keeps_the_commit_and_the_other_tasks(self):
        for begin in transaction.atomic, store.transaction:
            with self.assertRaises(IntegrityError), begin():
                Group.objects.create(name="a")
                create.enqueue("a")
                create.enqueue("b")
            self.assertEqual(names(), ["a", "b"])
            Group.objects.all().delete()

    def test_continuations_run(self):
        fan_out.enqueue()
        self.assertEqual(names(), list("abc"))

    async def test_async_code_can_enqueue(self):
        self.assertEqual((await create_async.aenqueue("a")).return_value, 1)

    @skipUnless(find_spec("pydantic"), "an App needs pydantic")
    @skipUnless(connection.vendor == "postgresql", "the SQLite database is in memory")
    def test_an_app_observes_the_connection(self):
        from alkstore.tasks import App

        seen = []
        with closing(App(target(), inline="on_commit")) as app:
            look = app.task(lambda: seen.append(names()), name="look")
            look.using(tx=connection).enqueue()
            with store.transaction() as tx:
                look.using(tx=connection).enqueue()
                look.using(tx=tx).enqueue()
                Group.objects.create(name="a")
        self.assertEqual(seen, [[], ["a"], ["a"]])


@backend(INLINE, ON_COMMIT=True)
class OnCommitInTransaction(OnCommit, TestCase):
    def test_captured_callbacks_do_not_repeat_a_task(self):
        with self.captureOnCommitCallbacks(execute=True), transaction.atomic():
            create.enqueue("a")
        self.assertEqual(names(), ["a"])


@backend(INLINE, ON_COMMIT=True)
class OnCommitInAutocommit(OnCommit, TransactionTestCase):
    def test_a_manual_transaction_is_refused(self):
        transaction.set_autocommit(False)
        self.addCleanup(transaction.set_autocommit, True)
        self.addCleanup(transaction.rollback)
        self.assertRaisesRegex(InvalidOption, "autocommit is off", create.enqueue, "a")
