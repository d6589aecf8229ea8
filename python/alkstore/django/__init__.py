"""The Django integration. Add "alkstore.django" to `INSTALLED_APPS`.

`store` is an open store for the database that `ALKSTORE_DATABASE` names. Its calls run on Django's
connection, so they commit or roll back with the current transaction. See docs/guides/django.md.
"""

from .database import DjangoStore

__all__ = ["store"]

store = DjangoStore()
