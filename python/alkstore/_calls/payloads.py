"""The size limits of new payloads, which are checked before a large one is sent."""

from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import islice

from ..errors import InvalidOption, InvalidPayload
from . import Call, Script

DEFAULT_LIMIT = 64 * 2**20  # set_payload_limit cannot go below it
MESSAGE_LIMIT = 7999  # the largest payload of PostgreSQL's NOTIFY, in bytes
# The most bytes that a batch may send. SQLite limits a value to 10**9 bytes, and PostgreSQL to less
# than 2**30.
STATEMENT_LIMIT = 999_000_000
# Tiny items would fill the memory long before that limit. These many take about a gigabyte.
MAX_ITEMS = 10_000_000  # payloads or job IDs
TOO_DEEP = "the payload is nested too deeply: use at most 500 levels of arrays and objects"


def byte_size(text: str) -> int:
    return len(text) if text.isascii() else len(text.encode())


def with_payload_checks[T](call: Call[T], text: str, limit: Callable[[], Call[int]]) -> Call[T]:
    """Make a call reject an oversized payload before sending it.

    `limit` describes the call that reads the database's limit. It is executed only for a payload
    above the default limit.
    """
    if len(text) <= DEFAULT_LIMIT // 4:  # a character has at most four bytes
        return call
    return with_checks(call, [text], limit)


def with_checks[T](call: Call[T], texts: Sequence[str], limit: Callable[[], Call[int]]) -> Call[T]:
    def script() -> Script[T]:
        if (size := max(map(byte_size, texts))) > DEFAULT_LIMIT:
            _check_size(size, (yield limit()))
        result: T = yield call
        return result

    return call._replace(script=script)


def with_batch_checks[T](
    call: Call[T], texts: Sequence[str], limit: Callable[[], Call[int]]
) -> Call[T]:
    """Like `with_payload_checks`, for the payloads of a batch."""
    longest = max(map(len, texts), default=0)
    return call if longest <= DEFAULT_LIMIT // 4 else with_checks(call, texts, limit)


def check_quoted_size(texts: Sequence[str]) -> None:
    """Check that a batch fits into a statement that carries each text as a quoted string."""
    # Escaping at most doubles a text, and a character has at most four bytes.
    if 4 * (max(map(len, texts), default=0) + 1) * len(texts) > STATEMENT_LIMIT:
        check_batch_size(sum(map(_escaped_size, texts)))


def check_batch_size(total: int) -> None:
    if total > STATEMENT_LIMIT:
        raise InvalidPayload(
            f"invalid_payload: the batch has at least {total} bytes as it is sent, and the limit "
            f"for one statement is {STATEMENT_LIMIT} bytes. Send smaller batches, in one "
            "transaction if they must be added together."
        )


def bounded[T](name: str, items: Iterable[T]) -> Iterator[T]:
    """Yield the items of an argument, and raise after MAX_ITEMS unless they are in memory."""
    yield from islice(rest := iter(items), None if isinstance(items, list | tuple) else MAX_ITEMS)
    for _ in rest:
        problem = f"{name} has more than {MAX_ITEMS} items: send smaller batches"
        if name == "payloads":
            raise InvalidPayload(f"invalid_payload: {problem}")
        raise InvalidOption(f"invalid_option: {problem}")


def _escaped_size(text: str) -> int:
    return byte_size(text) + sum(map(text.count, '"\\\n\r\t')) + 4


def _check_size(size: int, limit: int) -> None:
    if size > limit:
        raise InvalidPayload(
            f"invalid_payload: the payload has {size} bytes, and the limit is {limit} bytes. "
            "Store the data elsewhere and pass a reference, or raise the limit with "
            "set_payload_limit."
        )
