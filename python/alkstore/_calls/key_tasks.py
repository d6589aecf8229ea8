"""Names the task that has a key in SQLite's error, which can only be a fixed text."""

from collections.abc import Mapping

from ..errors import InvalidOption
from . import Call, Script, value

_CLASH = "another task has this key"
_OWNER_SQL = {
    "idempotency_key": """
        SELECT task FROM alkstore_idempotency_keys WHERE full_queue = ? AND idempotency_key = ?""",
    "unique_key": """
        SELECT task FROM alkstore_live_job_details WHERE full_queue = ? AND unique_key = ?
        ORDER BY job_id DESC LIMIT 1""",
}


def with_key_owner[T](call: Call[T], queue: object, options: Mapping[str, object]) -> Call[T]:
    kind = "idempotency_key" if "idempotency_key" in options else "unique_key"

    def script() -> Script[T]:
        try:
            return (yield from call.as_script())
        except InvalidOption as error:
            if _CLASH in str(error):
                owner = yield Call(_OWNER_SQL[kind], (queue, options[kind]), value)
                if owner is not None:  # unless its job was claimed meanwhile
                    error.args = (str(error).replace(_CLASH, f"{_CLASH}: {owner[:255]!r}"),)
            raise

    return call._replace(script=script)
