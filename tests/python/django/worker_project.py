"""A single-file project that checks `alkstore_worker`. test_worker.py runs it as a script."""

import asyncio
import json
import os
import signal
import sys
import time
from importlib import import_module
from unittest.mock import patch

import django
from django.conf import settings
from django.core.management import CommandError, call_command
from django.db import connection, transaction
from django.tasks import task
from django.test import override_settings
from django.utils import timezone, translation

import alkstore
from alkstore.django import store
from alkstore.django.database import target
from alkstore.django.tasks import current_job, declared_settings, on_dead, run, task_options
from alkstore.worker import in_flight

settings.configure(
    INSTALLED_APPS=["alkstore.django", "shop"],
    DATABASES={"default": json.loads(os.environ["DATABASE"])},
    TASKS={
        "default": {
            "BACKEND": "alkstore.django.tasks.AlkstoreBackend",
            "QUEUES": ["default", "emails"],
            "OPTIONS": {"max_attempts": 1},
        }
    },
    TIME_ZONE="UTC",
)
django.setup()

Order = import_module("shop.models").Order


@task_options(schedule="@every 1s")
@task(queue_name="emails", takes_context=True)
def tick(context):
    Order.objects.create(email=f"tick {context.attempt}")


@task
def switch_locale():
    Order.objects.create(email=f"{translation.get_language()} {timezone.get_current_timezone()}")
    translation.activate("de")
    timezone.activate("Europe/Berlin")


@task
def crash():
    raise ValueError("no stock")


@task_options(timeout_s=0.2)
@task
async def overrun():
    try:
        await asyncio.Event().wait()
    finally:
        await Order.objects.acreate(email="stopped")


@task(takes_context=True)
async def cancel_itself(context):
    try:
        await asyncio.to_thread(cancel, int(context.task_result.id))
        await asyncio.Event().wait()
    finally:
        await Order.objects.acreate(email="cancelled")


def cancel(job_id):
    with alkstore.open(target()) as own:
        own.queue("default").cancel(job_id)


@task
async def leave():
    sys.exit(3)


@task_options(timeout_s=0.2)
@task
def hang():
    signal.pause()


@task
def enqueue_in_child():
    switch_locale.enqueue()


@task
def snooze():
    raise alkstore.Snooze(3600)


@task
async def snooze_async():
    raise alkstore.Snooze(3600)


@task
def checkpoint():
    for number in (1, 2):
        with transaction.atomic():
            current_job().set_progress(number, tx=connection)
            transaction.set_rollback(number == 2)
    Order.objects.create(email=f"progress {current_job().progress}")


@task_options(max_attempts=2)  # a job with one attempt is never prefetched
@task
def note_next_job():
    following = store.queue("default").get_job(current_job().id + 1)
    Order.objects.create(email=f"{current_job().serial_key} {following and following.state}")


def take_notes():
    notes = sorted(Order.objects.values_list("email", flat=True))
    Order.objects.all().delete()
    return notes


def take_errors():
    queue = store.queue("default")
    jobs = sorted(queue.dead_jobs(), key=lambda job: job.id)
    queue.discard([job.id for job in jobs])
    return [job.last_error for job in jobs]


def schedules():
    view = "alkstore_schedules" if connection.vendor == "sqlite" else "alkstore.schedules"
    with connection.cursor() as cursor:
        cursor.execute(f"SELECT name FROM {view} ORDER BY name")
        return [name for (name,) in cursor.fetchall()]


def threads():
    handler = signal.getsignal(signal.SIGINT)
    for each in (switch_locale, switch_locale, crash, overrun, leave, cancel_itself):
        each.enqueue()
    call_command("alkstore_worker", "default", burst=True)
    # The worker does not wait long for a stopped task, so its last write may come later.
    while Order.objects.count() < 4:
        time.sleep(0.01)
    assert take_notes() == ["cancelled", "en-us UTC", "en-us UTC", "stopped"]
    crashed, timed_out, left = take_errors()
    assert crashed.startswith("ValueError: no stock\nTraceback")
    assert timed_out.startswith("TimeoutError: the handler took longer than 0.2 s")
    assert left.startswith("SystemExit: 3")
    assert signal.getsignal(signal.SIGINT) is handler


def progress():
    checkpoint.enqueue()
    call_command("alkstore_worker", "default", burst=True, scheduler=False)
    assert take_notes() == ["progress 1"]


def prefetched_keys():
    for flags, state in [([], "pending"), (["--prefetch-keys"], "processing")]:
        for key in "abb":
            note_next_job.using(serial_key=key).enqueue()
        with (
            patch.object(in_flight.InFlight, "_prefetch_target", return_value=100),
            patch.object(in_flight.PrefetchPolicy, "stale_at", return_value=float("inf")),
        ):
            options = {"concurrency": 1, "burst": True, "scheduler": False}
            call_command("alkstore_worker", "default", *flags, **options)
        assert take_notes() == [f"a {state}", "b None", "b pending"]


def periodic():
    assert schedules() == ["django:__main__.tick", "django:shop.tasks.report"]
    while not Order.objects.exists():
        call_command("alkstore_worker", queues="emails", burst=True)
    assert set(take_notes()) == {"tick 1"}


def own_worker():
    while not store.fire_schedules("django:__main__.tick") and not store.queue("emails").next_due():
        time.sleep(0.01)
    with alkstore.open(target()) as own:
        alkstore.Worker(own, {"emails": run}, burst=True).run()
    assert set(take_notes()) == {"tick 1"}


def processes():
    hang.enqueue()
    enqueue_in_child.using(tenant="acme").enqueue()
    limits = [{"per_tenant": True, "concurrency": 2}, {"shared": True, "concurrency": 3}]
    with override_settings(ALKSTORE_LIMITS={"default": limits}):
        call_command("alkstore_worker", "--processes=1", "--burst", "--no-scheduler", "default")
    assert store.queue("default").get_limit(per_tenant=True) == (2, None, None)
    assert store.queue("default").get_shared_limit() == (3, None, None)
    store.queue("default").set_shared_limit()
    assert take_notes() == ["en-us UTC"]
    assert [error[:12] for error in take_errors()] == ["TimeoutError"]


def limits_and_snooze():
    queue = store.queue("default")
    for limits, options, expected in [
        ({"concurrency": 1}, {"processes": 1}, alkstore.Limit(1, None, None)),
        ({}, {}, None),
    ]:
        job_ids = [int(each.enqueue().id) for each in (snooze, snooze_async)]
        with override_settings(ALKSTORE_LIMITS={"default": limits}):
            call_command("alkstore_worker", "default", burst=True, scheduler=False, **options)
        assert queue.get_limit() == expected
        jobs = [queue.get_job(job_id) for job_id in job_ids]
        assert [(job.state, job.attempts, job.last_error) for job in jobs] == [
            ("pending", 1, None)
        ] * 2


def history_and_dead_hook():
    def note(dead):
        Order.objects.create(email=f"{dead.task} {dead.record.state}")

    async def note_async(dead):
        await Order.objects.acreate(email=f"{dead.task} {dead.record.state}")

    for hook in (note, note_async):
        declared_settings.hook = None
        on_dead(notice_queue="alerts")(hook)
        job_id = int(crash.enqueue().id)
        with override_settings(ALKSTORE_HISTORY=60):
            call_command("alkstore_worker", burst=True, scheduler=False)
        assert [note for note in take_notes() if note != "tick 1"] == ["__main__.crash dead"]
        assert [each.outcome for each in store.queue("default").get_history(job_id)] == ["dead"]


def refusal(**options):
    try:
        call_command("alkstore_worker", burst=True, **options)
    except CommandError as error:
        return str(error)
    return None


def mistakes():
    assert "--concurrency" in refusal(concurrency=0)
    with override_settings(ALKSTORE_LIMITS={"default": {"rate": 0}}):  # call_command skips checks
        assert "ALKSTORE_LIMITS['default'] is invalid: rate must be from 1" in refusal()
    if connection.vendor == "postgresql":
        connection.close()
        connection.settings_dict["OPTIONS"]["pool"] = {"min_size": 2}
        assert "size of 2, which is less than --concurrency 3" in refusal(concurrency=3)
        assert refusal(concurrency=2) is None
        connection.close_pool()


if __name__ == "__main__":
    call_command("migrate", verbosity=0)
    for case in (
        threads,
        progress,
        prefetched_keys,
        periodic,
        own_worker,
        processes,
        limits_and_snooze,
        history_and_dead_hook,
        mistakes,
    ):
        case()
    print("all cases passed")
