"""The Django project of `python -m bench command`: its settings, its task and its manage.py."""

import os

import django
from django.conf import settings
from django.core.management import execute_from_command_line
from django.tasks import task
from psycopg.conninfo import conninfo_to_dict

from bench.programs.command_marks import count_task


def database(url: str) -> dict[str, object]:
    if "://" not in url:
        options = {"transaction_mode": "IMMEDIATE"}
        return {"ENGINE": "alkstore.django.sqlite3", "NAME": url, "OPTIONS": options}
    parameters = conninfo_to_dict(url)
    name = parameters.pop("dbname")
    return {"ENGINE": "django.db.backends.postgresql", "NAME": name, "OPTIONS": parameters}


settings.configure(
    DATABASES={"default": database(os.environ["BENCH_URL"])},
    INSTALLED_APPS=["alkstore.django"],
    TASKS={"default": {"BACKEND": "alkstore.django.tasks.AlkstoreBackend"}},
)
django.setup()


@task
def job(at: float) -> None:
    count_task()


execute_from_command_line()
