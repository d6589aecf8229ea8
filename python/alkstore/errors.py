"""What alkstore raises, and how an engine's code becomes a class.

The engines refuse wrong arguments with a code: SQLSTATE on PostgreSQL, the first word of the
message on SQLite. Only the code is looked at, never the text behind it. An error of the driver
that is not listed here passes unchanged.
"""

from __future__ import annotations

from typing import Any


class AlkstoreError(Exception):
    """Base class of every error that alkstore raises."""


class InvalidName(AlkstoreError):
    """AK001: a name that is empty, too long, reserved or not text."""


class InvalidPayload(AlkstoreError):
    """AK002: a payload that is not JSON, or not storable as text."""


class InvalidOption(AlkstoreError):
    """AK003: an option out of its range or of a wrong type."""


class InvalidSpec(AlkstoreError):
    """AK004: a schedule that is not of the form `@every <n><unit>`."""

    spec: str = ""


class LockHeld(AlkstoreError):
    """The lock is held by somebody else."""


class LockLost(AlkstoreError):
    """The lock was lost before the work under it had ended: it lapsed, others may have had it."""


class LeadershipLost(AlkstoreError):
    """Another runner leads the schedules now."""


class StoreClosed(AlkstoreError):
    """The store was closed."""


class TransactionAborted(AlkstoreError):
    """The transaction of Store.transaction() failed or ended before the end of its block."""


class NotInstalled(AlkstoreError):
    """The database lacks the alkstore schema."""


class MissingObjects(NotInstalled):
    """Some of alkstore's tables, indexes, views, triggers or functions have been dropped.

    `missing` lists them as (kind, name). `lost` names the missing tables that held user data.
    """

    missing: tuple[tuple[str, str], ...] = ()
    lost: tuple[str, ...] = ()


class VersionMismatch(AlkstoreError):
    """The database holds an alkstore schema that is too old for this package, or too new."""


class Busy(AlkstoreError):
    """The database is held by others for now. Nothing was done; try again.

    On SQLite: another connection kept the write lock for longer than the busy timeout, or the
    caller's transaction read before somebody else wrote, which only a new transaction cures.
    On PostgreSQL: a serialization failure, a deadlock, a lock timeout, a statement that was
    cancelled, or connections of the store that are all in use.
    """


class Unavailable(AlkstoreError):
    """The database cannot be reached, opened or, as on a full disk, written.

    If a connection passed as `tx` is lost or closed, the error is also an instance of the class
    that its driver, SQLAlchemy or Django raised, and has that error's attributes.
    """


BY_CODE: dict[str, type[AlkstoreError]] = {
    "AK001": InvalidName,
    "AK002": InvalidPayload,
    "AK003": InvalidOption,
    "AK004": InvalidSpec,
}


def of_driver(raised: Exception) -> Any:
    """The driver's own error, where SQLAlchemy or Django has wrapped it."""
    if type(raised).__module__ == "django.db.utils":
        return raised.__cause__ or raised
    return getattr(raised, "orig", raised)
