"""Keeps the statements of a batch or a continuation together in the caller's transaction."""

from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import TypeVar

from ..errors import InvalidOption
from . import Call, Calls, Script, value

T = TypeVar("T")


def atomically(
    calls: Calls, script: Callable[[], Script[T]], is_one_statement: bool = False
) -> Call[T]:
    """Run a script in a `tx` so that it cannot commit in part, even in autocommit mode.

    PostgreSQL refuses that mode, unless the script writes with only one statement there.
    """
    if calls.SINGLE_WRITER:
        script = partial(_in_savepoint, script)
    elif not is_one_statement:
        script = partial(_in_transaction, script)
    return Call("", (), value, script=script)


def _in_transaction(script: Callable[[], Script[T]]) -> Script[T]:
    # A local setting outlives its statement only in a transaction block.
    yield Call("SELECT set_config('alkstore_client.in_transaction', 'on', true)", (), list)
    sql = "SELECT current_setting('alkstore_client.in_transaction', true)"
    if (yield Call(sql, (), value)) != "on":
        raise InvalidOption(
            "invalid_option: tx is in autocommit mode, and this call needs a transaction: "
            "begin one, or omit tx"
        )
    return (yield from script())


def _in_savepoint(script: Callable[[], Script[T]]) -> Script[T]:
    # sqlite3 begins the caller's transaction only at a write. A savepoint before that would be
    # a transaction of its own, as it is in autocommit mode, and survive the caller's rollback.
    write_nothing = Call("INSERT INTO alkstore_enqueue(queue) SELECT NULL WHERE 0", (), list)
    yield write_nothing
    try:
        yield Call("SAVEPOINT alkstore_batch", (), list)
        yield write_nothing  # after a read, SQLite would not wait for the write lock
        result = yield from script()
        yield Call("RELEASE alkstore_batch", (), list)
    except GeneratorExit:
        raise
    except BaseException:
        with suppress(Exception):  # some errors roll back the whole transaction
            yield Call("ROLLBACK TO alkstore_batch", (), list)
            yield Call("RELEASE alkstore_batch", (), list)
        raise
    return result
