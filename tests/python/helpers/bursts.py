"""Fills every table of either engine with thousands of rows, for tests of query plans.

A few calls make one row of each kind, and the rows are then copied. Each copy has IDs of its own,
and its number in place of "#". Nothing in a burst is due, except for ready jobs of low priority.
"""

from collections.abc import Iterable, Iterator

from tests.python.helpers.sample_calls import SAMPLES

COPIES = 2_000
FIRST_ID = 1_000_000

# With these calls after sample_calls.BEFORE, the samples run the statements of optional features.
FEATURES = [
    "set_history('q', 60)",
    "set_dead_notice('q', 'notices')",
    "set_progress('q', 4, 1, '0')",
    "set_result('q', 7, 1, '0')",
    # Job 16 is the parent of 17, whose children are 18 (running), 19 (dead) and 20.
    *["enqueue('q', '0')"] * 5,
    "add_children('q', 16, 'q', '{17}')",
    *(f"add_children('q', 17, 'q', '{{{job}}}')" for job in (18, 19, 20)),
    *(f"claim_job('q', {job}, 'w')" for job in (18, 19)),
    "set_result('q', 18, 1, '0')",
    "fail('q', 19, 1)",
    "set_limit('q', 900, 900)",
    "set_shared_limit('other', 900, 900)",
    "set_limit('other/tenant=', 9)",
    "set_schedule('c', 'c', 'q', '0', '{2100-01-01}')",
]
_MORE_SAMPLES = [
    *(f"{call}('q', 16)" for call in ("cancel", "cancel_batch")),
    *(f"{call}('q', 17)" for call in ("get_batch", "get_status", "get_child_results")),
    *(f"{call}('q', 18, 1)" for call in ("ack", "retry", "fail")),
    *(f"{call}('q', 19)" for call in ("revive", "discard", "get_parent")),
    "claim('other/tenant=t', 'holder')",
    "sweep_expired('other')",
    "fire_schedules('s')",
    "extend_calendar('c', 'c', '{2100-01-01}')",
    "unschedule('c')",
]
# Large claims are made smaller, so that their own work does not look like a scan.
CALLS = [
    call.replace("'holder', 100", "'holder', 10")
    for sample in SAMPLES.values()
    for call in sample.calls
] + _MORE_SAMPLES


def seed_calls() -> Iterator[str]:
    """Yield the calls for an empty database, in the queue of the samples and in other queues."""
    for queue, first in ("'q'", 1), ("'a#'", 10):
        parent, nested, done, dead, running, cancelled, child = range(first, first + 7)
        yield f"set_history({queue}, 9000)"
        for job in range(first, first + 7):
            yield f"enqueue({queue}, '0', dead_letter_retention_s => 9000, unique_key => '{job} #')"
        for _ in range(2):
            yield f"enqueue({queue}, '0', priority => -1, serial_key => '#')"
        yield f"add_children({queue}, {cancelled}, {queue}, '{{{child}}}')"
        yield f"cancel_batch({queue}, {cancelled})"
        yield f"add_children({queue}, {parent}, {queue}, '{{{nested}}}')"
        for job in done, dead, running:
            yield f"add_children({queue}, {nested}, {queue}, '{{{job}}}')"
        yield f"claim_with_capacity({queue}, 'b#', 3, 3, true, 'b#', 1)"
        yield f"set_progress({queue}, {running}, 1, '0')"
        yield f"set_result({queue}, {done}, 1, '0')"
        yield f"ack({queue}, {done}, 1)"
        yield f"fail({queue}, {dead}, 1, 'KeyError')"
        yield f"claim_with_capacity({queue}, 'b#', 1, 0)"  # claims nothing, but parks the parents
        yield f"check_in('b#', {queue}, 1)"
        yield f"""check_in_tasks({queue}, '[{{"task": "send", "done": 1}}]')"""
    yield from [
        "set_history('q', NULL)",
        "retry('q', 5, 1, 'OSError', 900)",  # running jobs would use up the limit in FEATURES
        "enqueue('q', '0', delay_s => 900, expires_s => 9000)",
        "set_limit('a#/tenant=', 1)",
        "enqueue('a#/tenant=acme', '0', serial_key => '#')",
        "claim_next('a#', 'b#')",
        "enqueue_once('a#', 'b#', '0')",
        "pause('a#')",
        "acquire_lock('a#', 'b#', 9000)",
        "set_schedule('a#', 'c', 'a#', '0', '{2100-01-01}')",
        "pause_schedule('a#')",
        "publish('a#', '0')",
        "subscribe('a#', 'b#')",
        "notify('a#', '0')",
    ]


def copies(table: str, columns: Iterable[tuple[str, str]]) -> str:
    """Return a query for the copies of a table's rows. `columns` has their names and types."""

    def value(name: str, kind: str) -> str:
        if kind.lower() == "text":
            return f"replace({name}, '#', CAST(n AS text))"
        if name in ("id", "event_offset") or name.endswith("_id"):
            return f"{name} + {FIRST_ID} + 100 * n"
        return name

    return f"""
        WITH RECURSIVE number (n) AS (
          VALUES (1) UNION ALL SELECT n + 1 FROM number WHERE n < {COPIES})
        SELECT {", ".join(f"{value(name, kind)} AS {name}" for name, kind in columns)}
        FROM number CROSS JOIN {table}"""
