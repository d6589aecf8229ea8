"""Declares tasks with the keywords that `@task` passes to the task class."""

# ruff: noqa: E402, PT027

from dataclasses import fields
from unittest import TestCase

import django
from django.conf import settings

settings.configure(
    INSTALLED_APPS=["alkstore.django"],
    DATABASES={"default": {"ENGINE": "alkstore.django.sqlite3", "NAME": "app.db"}},
    TASKS={"default": {"BACKEND": "alkstore.django.tasks.AlkstoreBackend"}},
    ALKSTORE_HISTORY=60,
)
django.setup()

from django.core.management import call_command
from django.tasks import Task, task

from alkstore import InvalidName, InvalidOption
from alkstore.django.tasks import AlkstoreTask, current_job, queue_settings

check = TestCase()


@task(retry_on=ConnectionError, backoff_base_s=0, stored_name="flaky", keep_result=True)
def flaky():
    if current_job().counted_attempt == 1:
        raise ConnectionError
    return current_job().counted_attempt


@task(at_most_once=True, serial_key="once {n}")
def once(n=1):
    raise ConnectionError


for name in {each.name for each in fields(AlkstoreTask)} - {each.name for each in fields(Task)}:
    if not name.startswith("_"):
        with check.assertRaises((InvalidOption, InvalidName), msg=name):
            task(**{name: [object()]})(once.func)
for conflict in {"at_most_once": True, "max_attempts": 2}, {"overlap": False, "expires_s": 9}:
    check.assertRaises(InvalidOption, task(**conflict), once.func)
check.assertRaises(InvalidOption, once.using, max_attempts=2)
check.assertRaises(InvalidName, task(stored_name="flaky"), once.func)
assert queue_settings().results == {"flaky": "default"}

call_command("migrate", verbosity=0)
retried, failed = flaky.enqueue(), once.enqueue()
assert once.get_job(failed.id).serial_key == "once 1"
call_command("alkstore_worker", "--burst")
assert flaky.get_status(retried.id).result == 2
assert (once.get_job(failed.id).state, once.get_job(failed.id).max_attempts) == ("dead", 1)
