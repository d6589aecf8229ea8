"""Transaction control: savepoints, settings, and scripts that must not commit in part."""

from collections.abc import Callable, Iterable
from contextlib import suppress
from functools import partial

from ..errors import InvalidOption
from . import Call, Calls, Execute, Script, no_result_set, run_script, value

# Settings of a PostgreSQL transaction.
READ_COMMITTED = Call("SET TRANSACTION ISOLATION LEVEL READ COMMITTED", (), no_result_set)
SHORT_LOCK_TIMEOUT: Call[object] = Call(
    "SELECT set_config('lock_timeout', '100ms', true)", (), list
)

WRITE_NOTHING: Call[object] = Call(
    "INSERT INTO alkstore_enqueue(queue) SELECT NULL WHERE 0", (), list
)


class Savepoint:
    """The statements of a named savepoint."""

    def __init__(self, name: str) -> None:
        self.begin = Call(f"SAVEPOINT {name}", (), no_result_set)
        self.rollback = Call(f"ROLLBACK TO {name}", (), no_result_set)
        self.release = Call(f"RELEASE {name}", (), no_result_set)

    def around[T](self, script: Script[T]) -> Script[T]:
        """Run a script, and undo its changes if it fails or is interrupted."""
        try:
            yield self.begin
            result = yield from script
            yield self.release
        except GeneratorExit:
            raise
        except BaseException:
            yield from self.undo()
            raise
        return result

    def undo(self) -> Script[None]:
        """Roll back and release the savepoint after an error, without hiding that error."""
        with suppress(Exception):  # some errors roll back the whole transaction
            yield self.rollback
            yield self.release


_BATCH = Savepoint("alkstore_batch")


def atomically[T](
    calls: Calls, script: Callable[[], Script[T]], is_one_statement: bool = False
) -> Call[T]:
    """Run a script in a `tx` so that it cannot commit in part, even if its error is caught.

    PostgreSQL refuses autocommit mode, unless the script writes with only one statement there.
    """
    if calls.IS_SQLITE:
        script = partial(_in_savepoint, script)
    elif not is_one_statement:
        script = partial(_in_transaction, script)
    return Call("", (), value, script=script)


def _is_in_block() -> Script[bool]:
    # A local setting outlives its statement only in a transaction block.
    yield Call("SELECT set_config('alkstore_client.in_transaction', 'on', true)", (), list)
    sql = "SELECT current_setting('alkstore_client.in_transaction', true)"
    return bool((yield Call(sql, (), value)) == "on")


def _in_transaction[T](script: Callable[[], Script[T]]) -> Script[T]:
    if not (yield from _is_in_block()):
        raise InvalidOption(
            "invalid_option: tx is in autocommit mode, and this call needs a transaction: "
            "begin one, or omit tx"
        )
    return (yield from _BATCH.around(script()))


def _in_savepoint[T](script: Callable[[], Script[T]]) -> Script[T]:
    # sqlite3 begins the caller's transaction only at a write. A savepoint before that would be
    # a transaction of its own, as it is in autocommit mode, and survive the caller's rollback.
    yield WRITE_NOTHING
    return (yield from _BATCH.around(_with_write_lock(script)))


def _with_write_lock[T](script: Callable[[], Script[T]]) -> Script[T]:
    yield WRITE_NOTHING  # after a read, SQLite would not wait for the write lock
    return (yield from script())


def without_waiting[T](calls: Calls, call: Call[T]) -> Call[T]:
    """On PostgreSQL, make a plain `SELECT function()` raise Busy if it meets a locked row."""
    if calls.IS_SQLITE:
        return call
    return call._replace(sql=f"{call.sql} WHERE set_config('lock_timeout', '10ms', true) <> ''")


def allows_savepoints(calls: Calls, execute: Execute) -> bool:
    """False in PostgreSQL's autocommit mode. On SQLite, this begins the caller's transaction."""
    if calls.IS_SQLITE:
        execute(WRITE_NOTHING)
        return True
    return run_script(_is_in_block(), execute)


def install_if_absent(statements: Callable[[], Iterable[str]]) -> Call[None]:
    """Install the whole SQLite schema in the caller's transaction, or none of it."""

    def install() -> Script[None]:
        for statement in statements():
            yield Call(statement, (), list)

    def script() -> Script[None]:
        if not (yield Call("SELECT 1 FROM sqlite_master WHERE name = 'alkstore_jobs'", (), list)):
            yield from Savepoint("alkstore_first_use").around(install())

    return Call("", (), no_result_set, script=script)
