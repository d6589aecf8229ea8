"""Transactions whose `SET` does not reach the next user of the connection."""

from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager

from psycopg.rows import scalar_row

from .connections import Connection

_RESTORED = ("search_path", "session_authorization", "role")
_RESTORE = "SELECT pg_catalog.set_config(%s, %s, false), pg_catalog.set_config(%s, %s, true)"


def isolated_transaction(connection: Connection) -> AbstractContextManager[None]:
    """Open a transaction. Its settings last through the commit, whose triggers may read them."""
    return (_restoring if connection.behind_a_pooler else _resetting)(connection)


@contextmanager
def _resetting(connection: Connection) -> Iterator[None]:
    try:
        with connection.transaction():
            yield
    finally:  # also after a rollback, because the block may have executed COMMIT
        try:
            connection.execute("RESET SESSION AUTHORIZATION; RESET ROLE; RESET ALL", prepare=False)
        except BaseException as error:
            connection.close()
            if not isinstance(error, Exception):  # an error would suggest that the commit failed
                raise


@contextmanager
def _restoring(connection: Connection) -> Iterator[None]:
    """Restore settings by name, before the pooler can give the session to another client.

    RESET ALL would also remove what the pooler has set, for the URL or for all its clients. That
    cannot be put back, because the server does not list custom settings.
    """
    with connection.transaction():
        before = _show(connection)
        yield
        if not connection.closed:  # as it is after the block's own COMMIT
            for name, old, new in zip(_RESTORED, before, _show(connection), strict=True):
                if new != old:
                    connection.execute(_RESTORE, (name, old, name, new))


def _show(connection: Connection) -> list[object]:
    """Unlike a SELECT, SHOW takes no snapshot, so the block can still set its isolation level."""
    cursor = connection.cursor(row_factory=scalar_row)
    cursor.execute("; ".join(f"SHOW {name}" for name in _RESTORED))
    return [result.fetchone() for result in cursor.results()]
