"""Calls never run with other arguments, as another task, or at another time.

test_refusals.py runs this in the example project.
"""

# ruff: noqa: PT009, PT027

import sys
from collections import OrderedDict
from functools import wraps
from importlib import import_module, reload
from pathlib import Path
from tempfile import TemporaryDirectory
from unittest import mock, skipIf
from zoneinfo import ZoneInfo

from django.db import connection, models, transaction
from django.tasks import task
from django.test import TestCase, TransactionTestCase, override_settings
from django.utils.json import normalize_json

from alkstore import InvalidName, InvalidPayload
from alkstore.django.tasks import Cron, periodic_tasks, task_options
from alkstore.django.testing import run_tasks
from alkstore.testing import enqueued
from tests.python.helpers.inline_race import second_call_overtakes

seen = []


class Color(models.TextChoices):
    RED = "red"


@task
def note(value=None, commit=True):
    seen.append((value, commit))


def dry_run(function):
    @wraps(function)
    def wrapper(*args):
        return function(*args, commit=False)

    return wrapper


preview = task(dry_run(note.func))
named_preview = task_options(name="preview")(task(dry_run(note.func)))

by_kind = {}
for kind in ("first", "last"):

    @task
    def looped(kind=kind):
        seen.append(kind)

    by_kind[kind] = looped


@task
def twice(): ...


shadowed = twice


@task
def twice(): ...


@task
def displaced(): ...


@task_options(name=f"{__name__}.displaced")
@task
def displacing(): ...


class Arguments(TestCase):
    def test_keys_that_are_not_strings_are_refused(self):
        for value in ({7: 1}, [{"a": {None: 1}}], OrderedDict(a=({1.5: 1},)), {"1": 1, True: 2}):
            for call in (note.enqueue, note.prepare, lambda value: note.enqueue(value=value)):
                with self.assertRaisesRegex(InvalidPayload, "keys would arrive as strings"):
                    call(value)
        self.assertEqual(enqueued(note), [])

    def test_other_values_are_converted_as_by_django(self):
        for value in ({Color.RED: (b"a", Color.RED)}, {b"key": range(2)}, OrderedDict(a=[1.5, {}])):
            result = note.enqueue(value)
            self.assertEqual(repr(result.args), repr([normalize_json(value)]))
        with self.assertRaisesRegex(TypeError, "Unsupported type"):
            note.enqueue([{"a": {1}}])

    def test_the_result_has_a_copy_of_the_arguments(self):
        result = note.enqueue(value := {"ids": [1]}, commit=value)
        value["ids"].clear()
        self.assertEqual((result.args, result.kwargs), ([{"ids": [1]}], {"commit": {"ids": [1]}}))


class Names(TestCase):
    def test_a_task_whose_name_leads_to_another_function_is_refused(self):
        for each in (preview, by_kind["first"], shadowed, displaced):
            with self.assertRaisesRegex(InvalidName, r"task_options\(name=...\)"):
                each.enqueue()
        with self.assertRaisesRegex(InvalidName, "already has the name 'preview'"):
            task_options(name="preview")(task(note.func))

    def test_copies_and_tasks_with_their_own_name_run(self):
        seen.clear()
        for each in (note.using(priority=0), task(note.func), named_preview, by_kind["last"]):
            each.enqueue(7)
        run_tasks()
        self.assertEqual(seen, [(7, True), (7, True), (7, False), 7])

    def test_a_task_from_before_a_reload_still_works(self):
        source = (
            f"from {__name__} import task, task_options\n@task\ndef plain(): ...\n"
            "@task_options(name='reloaded')\n@task\ndef named(): ...\n"
        )
        with TemporaryDirectory() as folder, mock.patch.object(sys, "path", [folder, *sys.path]):
            Path(folder, "reloaded_tasks.py").write_text(source)
            module = import_module("reloaded_tasks")
            earlier = module.plain, module.named
            reload(module)
        for each in earlier:
            each.enqueue()
        self.assertEqual(run_tasks(), 2)


class Zones(TestCase):
    def test_a_cron_without_a_zone_runs_in_the_projects(self):
        for zone, given, expected in (
            ("Asia/Tokyo", (), "Asia/Tokyo"),
            ("Asia/Tokyo", ("UTC",), "UTC"),
            ("UTC", ("Asia/Kolkata",), "Asia/Kolkata"),
        ):
            cron = Cron("0 6 * * *", *given, catch_up="latest")
            with (
                override_settings(TIME_ZONE=zone),
                mock.patch.dict("alkstore.django.tasks._schedules", clear=True),
            ):
                next_run = note.schedule("key", cron)
                for _ in range(2):  # as after a reload
                    task_options(schedule=cron)(note)
                stored = [each.schedule for each in (note.get_schedule("key"), *periodic_tasks())]
            self.assertEqual(stored, [Cron("0 6 * * *", expected, catch_up="latest")] * 2)
            self.assertEqual(next_run.astimezone(ZoneInfo(expected)).hour, 6)


@skipIf(connection.vendor == "sqlite", "threads cannot share the test database in memory")
class InlineThreads(TransactionTestCase):
    def test_a_job_waits_for_one_that_another_thread_has_not_begun(self):
        keyed = note.using(serial_key="k")
        backend = {"BACKEND": "alkstore.django.tasks.InlineBackend", "ON_COMMIT": True}

        def second():
            keyed.enqueue(2)
            self.assertEqual(seen, [(1, True), (2, True)])

        for enqueue in (
            lambda: keyed.enqueue(1),
            lambda: keyed.enqueue_batch([keyed.prepare(1)]),
            lambda: twice.after([keyed.prepare(1)]).enqueue(),
            transaction.atomic(lambda: keyed.enqueue(1)),
        ):
            seen.clear()
            with override_settings(TASKS={"default": backend}):
                second_call_overtakes(lambda first=enqueue: (first(), connection.close()), second)
