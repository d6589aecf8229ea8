"""The producer of the Django project in shop/."""

import django
from django.apps import apps
from django.core.management import call_command
from django.db import close_old_connections, transaction

django.setup()

from bench.programs.applications.shop.tasks import USERS, enqueue  # noqa: E402

User = apps.get_model("auth.User")


def prepare(jobs: int) -> None:
    call_command("migrate", verbosity=0)
    with transaction.atomic():
        User.objects.bulk_create(User(username=f"user{number}") for number in range(USERS))
        for number in range(jobs):
            enqueue(number=number)


def request() -> None:
    """Do the database work of a view. By default, Django connects for each request."""
    User.objects.get(username="user1")
    enqueue(number=1)
    close_old_connections()
