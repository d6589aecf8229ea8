"""A task that reads and updates a row."""

from importlib import import_module

from django.apps import apps

from bench.programs.applications.work import QUEUE, REDIS, run

USERS = 50


def rename(number: int) -> None:
    user = apps.get_model("auth.User").objects.get(username=f"user{number % USERS}")
    user.last_name = str(number)
    user.save(update_fields=["last_name"])
    run(number)


if QUEUE == "celery":
    app = import_module("celery").Celery("shop", broker=REDIS)
    enqueue = app.task(rename).delay
elif QUEUE == "dramatiq":
    enqueue = import_module("dramatiq").actor(rename).send
elif QUEUE == "procrastinate":
    enqueue = import_module("procrastinate.contrib.django").app.task(rename).defer
else:
    rename = import_module("django.tasks").task(rename)
    enqueue = rename.enqueue  # type: ignore[attr-defined]
