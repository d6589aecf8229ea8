"""The module that Django loads for `"ENGINE": "alkstore.django.sqlite3"`."""

from typing import Any

from django.db.backends.sqlite3 import base

from .pool import reuse_connections


class DatabaseWrapper(base.DatabaseWrapper):
    """Django's SQLite backend, except that a request passes its connection on to a later one."""

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        super().__init__(*args, **kwargs)
        reuse_connections(self)
        # While iterator() has rows left to read, a write fails if a worker has written since.
        self.features.can_use_chunked_reads = False
