"""Deploys that change a task or ALKSTORE_NAME. test_deploys.py runs this in the example project."""

import logging
import re
from contextlib import ExitStack
from dataclasses import replace
from functools import wraps
from unittest import mock

from django.conf import settings
from django.db import transaction
from django.tasks import task
from django.test import TransactionTestCase, override_settings

from alkstore import InvalidOption, StopToken
from alkstore.django import store
from alkstore.django.deploy.project import Loader, _describe
from alkstore.django.tasks import Cron, run, task_options
from alkstore.tasks.core.deploy.startup import Startup
from alkstore.tasks.core.schedules.keyed_schedules import KeyedSchedules
from alkstore.tasks.core.schedules.periodic import register
from alkstore.tasks.core.schedules.schedule_rows import PeriodicTask, stored_schedules
from alkstore.testing import drain

YEARLY = Cron("0 8 1 1 *", "Asia/Tokyo")


def with_language(function):
    @wraps(function)
    def wrapper(language, *args):
        return function(*args)

    return wrapper


@task(queue_name="emails", takes_context=True)
def report(context, customer, layout): ...


@task(takes_context=True)
def close(context, customer=None): ...


@task
@with_language
def greet(): ...


@task_options(name="tidy", schedule="@every 7d")
@task
def tidy(): ...


@task_options(overlap=False)
@task_options(name="poll", schedule=YEARLY)
@task
def poll(): ...


def start():
    """Store the declarations as a worker does, and return its roster and warnings."""
    application = _describe(store, None)
    startup = Startup(application, application.queues, scheduler=True, burst=True)
    with mock.patch.object(logging.getLogger("alkstore"), "warning") as warning:
        startup.run(StopToken())
        startup.update_schedules(StopToken())
    return startup.roster, [call.args[0] % call.args[1:] for call in warning.call_args_list]


def schedule_earlier(name, queue, key, *args):
    payload = {"task": name, "args": args, "kwargs": {}}
    return KeyedSchedules(store, "django", name, queue).set(key, YEARLY, payload, {})


class Deploys(TransactionTestCase):
    def test_a_task_does_not_run_without_its_misplaced_arguments(self):
        queue, call = store.queue("default"), {"task": close.module_path}
        own_keys = {"kwargs": {}, "context": "web", "source": 1}
        queue.enqueue_batch([call | {"customer": 7}, call | {"payload": "{}"}, call | own_keys])
        drain(store, {"default": run})
        errors = sorted(job.last_error for job in queue.dead_jobs())
        assert [re.search(r'has "(\w+)" beside', it)[1] for it in errors] == ["customer", "payload"]

    def test_jobs_of_a_task_without_overlap_run_one_at_a_time(self):
        schedule_earlier("poll", "default", 1)
        start()
        poll.schedule(2, YEARLY)
        names = ["django:poll", "poll/1", "poll/2"]
        ids = [store.trigger_schedule(name).job_id for name in names * 2]
        poll.enqueue()
        assert [job.id for job in store.queue("default").claim_batch("w", 9)] == ids[:3]
        with self.assertRaisesMessage(InvalidOption, "overlap=False, which cannot be combined"):
            task_options(expires_s=60)(poll)

    def test_a_starting_worker_updates_what_using_did_not_choose(self):
        def backends(attempts):
            default = settings.TASKS["default"]
            return override_settings(
                TASKS={
                    name: default | {"OPTIONS": {"max_attempts": attempts + n}}
                    for n, name in enumerate(["default", "slow"])
                }
            )

        earlier = replace(report, queue_name="default", priority=9)
        with backends(5):
            earlier.using(tenant=1).schedule(1, YEARLY, 1, "short")
            earlier.using(backend="slow").schedule(2, YEARLY, 2, "short")
            chosen = earlier.using(queue_name="default", priority=9, max_attempts=5)
            chosen.schedule(3, YEARLY, 3, "short")
        with backends(1), override_settings(ALKSTORE_NAME="shop"):
            start()  # takes over the schedules from the name `django`
            assert [(it.queue, it.tenant, it.options) for it in report.get_schedules()] == [
                ("emails", "1", {"priority": 0, "max_attempts": 1}),
                ("emails", None, {"priority": 0, "max_attempts": 2}),
                ("default", None, {"priority": 9, "max_attempts": 5}),
            ]

    def test_a_skipped_tasks_module_keeps_its_schedules(self):
        tasks = [PeriodicTask.calling(f"{app}.tasks.a", YEARLY, "default", {}) for app in "xy"]
        register(store, "django", tasks, ())
        with mock.patch("alkstore.django.project_settings._skipped", {"x"}):
            start()
        assert [it for it in stored_schedules(store)[1] if ".tasks.a" in it] == ["django:x.tasks.a"]

    def test_a_worker_reports_a_schedule_that_is_imported_too_late(self):
        with mock.patch.dict("alkstore.django.tasks._schedules"), self.assertLogs("alkstore") as it:
            with ExitStack() as running:
                Loader(mock.Mock(queues=None), running)()
                task_options(name="late", schedule=YEARLY)(task(tidy.func))
            task_options(name="afterwards", schedule=YEARLY)(task(tidy.func))
        [message] = it.output
        assert "ignores the schedule of task 'late'" in message

    def test_schedules_are_repaired(self):
        next_run_at = schedule_earlier("gone.report", "default/tenant=1", 1, 1, "short")
        schedule_earlier(report.module_path, "default/tenant=2", 2, 2)
        schedule_earlier("billing.invoice", "billing", 1)  # another project without a name
        greet.using(queue_name="emails").schedule(1, YEARLY, "de")
        with transaction.atomic():
            assert report.repair_schedules(old_name="gone.report") == 1
            transaction.set_rollback(True)
        assert report.repair_schedules(old_name="gone.report") == 1
        assert report.repair_schedules(convert=lambda old: report.prepare(*old.args, "short")) == 1
        found = [(it.queue, it.tenant, it.args, it.next_run_at) for it in report.get_schedules()]
        assert found == [("emails", str(n), [n, "short"], next_run_at) for n in (1, 2)]
        assert greet.repair_schedules() == 0  # its decorator takes the argument

    def test_a_project_keeps_its_periodic_tasks_when_it_gains_or_loses_a_name(self):
        def state():
            found = stored_schedules(store)[1].items()
            return {name: (it.next_run_at, it.paused) for name, it in found if "tidy" in name}

        start()
        store.pause_schedule("django:tidy")
        other = PeriodicTask.calling("billing.tidy", YEARLY, "billing", {})
        register(store, "django", [other], (), remove=False)
        before = state()
        with override_settings(ALKSTORE_NAME="shop"):
            assert start()[1] == []
        assert state() == {
            "shop:tidy": before["django:tidy"],
            "django:billing.tidy": before["django:billing.tidy"],
        }
        start()
        assert state() == before

    def test_a_named_project_keeps_the_schedules_that_it_added_at_run_time(self):
        report.using(queue_name="default").schedule(1, YEARLY, 1, "short")
        before = report.get_schedules()
        schedule_earlier(report.module_path, "billing", 2)  # another project has the same task
        with override_settings(ALKSTORE_NAME="shop"):
            assert report.get_schedules() == before
            assert report.repair_schedules() == 1
            assert report.get_schedules() == before

    def test_a_project_with_another_name_is_not_a_later_version(self):
        roster = start()[0]
        for name, decides in [("billing", True), ("django", False)]:
            with override_settings(ALKSTORE_NAME=name):
                start()
            roster.read()
            assert roster.decides_schedules() == decides
