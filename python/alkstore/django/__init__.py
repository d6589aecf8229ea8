"""The Django integration. Add "alkstore.django" to `INSTALLED_APPS`.

`store` is an open store for the database that `ALKSTORE_DATABASE` names. Its calls run on Django's
connection, so they commit or roll back with the current transaction. See docs/guides/django.md.
"""

import django
from django.core.exceptions import ImproperlyConfigured

if django.VERSION < (6, 1):
    raise ImproperlyConfigured(
        f"alkstore requires Django 6.1 or later, but {django.get_version()} is installed: "
        'run pip install --upgrade "django>=6.1"'
    )

from .database import DjangoStore

__all__ = ["store"]

store = DjangoStore()
