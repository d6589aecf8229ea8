"""With django-tenants, a job runs in the public schema or that of the guide's middleware."""

import sys
from pathlib import Path

import psycopg
import pytest
from psycopg.conninfo import conninfo_to_dict

from tests.python.documents.guides import read
from tests.python.helpers.django_example import output
from tests.python.helpers.manual import blocks

pytestmark = pytest.mark.slow

SETTINGS = """
INSTALLED_APPS = ["django_tenants", "django.contrib.contenttypes", "alkstore.django", "shop"]
SHARED_APPS, TENANT_APPS, TENANT_MODEL = INSTALLED_APPS, ["shop"], "shop.Customer"
DATABASE_ROUTERS = ["django_tenants.routers.TenantSyncRouter"]
DEFAULT_AUTO_FIELD = "django.db.models.AutoField"
TASKS = {"default": {"BACKEND": "alkstore.django.tasks.AlkstoreBackend"}}
login = %r
DATABASES = {
    "default": {**login, "ENGINE": "django_tenants.postgresql_backend", "CONN_MAX_AGE": None},
}
"""
MODELS = """
from django.db import models
from django_tenants.models import TenantMixin

class Customer(TenantMixin):
    pass

class Note(models.Model):
    text = models.TextField()
"""
TASKS = """
from asgiref.sync import sync_to_async
from django.db import connection
from alkstore import Fail
from alkstore.django import store
from alkstore.django.tasks import on_dead
from .models import Note
from django.tasks import signals, task

def leave_schema_selected():
    connection.set_schema("other")
    Note.objects.count()

@task
def plain(text):
    Note.objects.create(text=text)
    leave_schema_selected()

@task
async def awaited(text):
    await Note.objects.acreate(text=text)
    await sync_to_async(leave_schema_selected)()

@task
def raw(text):
    with store.transaction() as tx:
        tx.connection.execute("INSERT INTO shop_note (text) VALUES (%s)", [text])
    leave_schema_selected()

@task
def failing():
    raise Fail("for the hook")

@on_dead
def hook(dead):
    plain.call("hook")

def receiver(task_result, **_):
    if task_result.task.name == "failing":
        plain.call("receiver")

signals.task_finished.connect(receiver)
"""
SET_UP = """
from asgiref.sync import async_to_sync
from django.core.management import call_command
from django.db import connection
from alkstore.django.testing import run_tasks
from shop.models import Customer
from shop.tasks import awaited, failing, plain, raw

call_command("makemigrations", "shop")
call_command("migrate_schemas", "--shared")
acme = Customer.objects.create(schema_name="acme")
Customer.objects.create(schema_name="other")
"""
PROGRAM = """
for task in (plain, plain, awaited, awaited, raw, raw):
    task.enqueue(task.name)
connection.set_tenant(acme)
plain.enqueue("plain")
async_to_sync(awaited.aenqueue)("awaited")
raw.enqueue("raw")
failing.enqueue()
"""
RUNNERS = {
    "threads": "call_command('alkstore_worker', '--burst', '--concurrency=1')",
    "processes": "call_command('alkstore_worker', '--burst', '--processes=1')",
    "run_tasks": "run_tasks(); assert connection.tenant is acme",
}


INLINE = """
from django.test import override_settings

inline = {"default": {"BACKEND": "alkstore.django.tasks.InlineBackend"}}
with override_settings(TASKS=inline, ALKSTORE_MIDDLEWARE=[]):
    connection.set_tenant(acme, include_public=False)
    for task in (plain, awaited, raw):
        task.enqueue(task.name)
        assert (connection.tenant, connection.include_public_schema) == (acme, False)
"""
APP = """
import asyncio, contextlib
from asgiref.sync import sync_to_async
from alkstore.django.database import target
from alkstore.tasks import App
from shop import tasks

app, wrapped = App(target(), name="shop"), App(target(), name="wrapped")

@wrapped.use
@contextlib.asynccontextmanager
async def middleware(context):
    yield

plain = app.task(tasks.plain.func, name="plain")
awaited = app.task(tasks.awaited.func, name="awaited")
in_middleware = wrapped.task(tasks.plain.func, name="in_middleware", queue="wrapped")
failing = app.task(tasks.failing.func, name="failing")
app.on_dead(lambda dead: tasks.plain.func("hook"))
both = asyncio.Barrier(2)

@app.task(name="concurrent")
async def concurrent(schema):
    await sync_to_async(lambda: tasks.connection.set_schema(schema))()
    await both.wait()
    await tasks.Note.objects.acreate(text="concurrent")
"""
APP_PROGRAM = """
import asyncio
from alkstore.testing import drain
from shop import app as shop

def enqueue(*tasks):
    for _ in range(2):
        shop.failing.enqueue()
        for task in tasks:
            asyncio.run(task.aenqueue(task.name))

enqueue(shop.plain, shop.in_middleware)
for app in (shop.app, shop.wrapped):
    drain(app)
enqueue(shop.plain, shop.in_middleware, shop.awaited)
for app in (shop.app, shop.wrapped):
    app.worker(burst=True).run()
shop.concurrent.enqueue("acme")
shop.concurrent.enqueue("public")
shop.app.worker(burst=True, concurrency=2).run()
"""


@pytest.fixture
def check(empty_pg_url, tmp_path, monkeypatch):
    """Run a program in a new project, and compare the notes in each schema."""
    page = read("guides/django-recipes", "python")
    setting, middleware = (each for each in blocks(page, "python") if "pass_schema" in each)
    login = {key.upper(): value for key, value in conninfo_to_dict(empty_pg_url).items()}
    login["NAME"] = login.pop("DBNAME")
    monkeypatch.chdir(tmp_path)
    Path("settings.py").write_text(SETTINGS % login + setting)
    Path("shop").mkdir()
    for name, text in {"models": MODELS, "tasks": TASKS, "schemas": middleware, "app": APP}.items():
        Path(f"shop/{name}.py").write_text(text)

    def check(program, **expected):
        shell = [sys.executable, "-m", "django", "shell", "--settings=settings"]
        log = output([*shell, "-c", SET_UP + program])
        with psycopg.connect(empty_pg_url) as connection:
            for schema, texts in expected.items():
                rows = connection.execute(f"SELECT text FROM {schema}.shop_note")
                assert sorted(text for (text,) in rows) == sorted(texts), log

    return check


@pytest.mark.parametrize("runner", RUNNERS)
def test_a_job_writes_only_to_its_own_schema(check, runner):
    tasks = ["plain", "awaited", "raw"]
    public = [*tasks, *tasks, "hook", "receiver"]
    check(PROGRAM + RUNNERS[runner], other=[], acme=tasks, public=public)


def test_an_inline_task_runs_in_its_callers_schema(check):
    check(INLINE, other=[], acme=["plain", "awaited", "raw"], public=[])


def test_the_tasks_of_an_app_do_not_share_a_schema(check):
    public = [*4 * ["plain", "in_middleware", "hook"], "awaited", "awaited", "concurrent"]
    check(APP_PROGRAM, other=[], acme=["concurrent"], public=public)
