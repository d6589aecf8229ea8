"""For Django projects, in their INSTALLED_APPS: docs/guides/django.md tells more.

`store` is the database "default": its calls go by Django's connection, and so are part of the
transaction that is open there.
"""

from .database import DjangoStore

__all__ = ["store"]

store = DjangoStore()
