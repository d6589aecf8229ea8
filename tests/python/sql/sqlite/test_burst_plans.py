"""No call on SQLite scans a table that has grown since it was analyzed."""

import re
from collections.abc import Iterable, Iterator

import apsw
import pytest

from tests.python.helpers import bursts
from tests.python.helpers.bursts import COPIES, FEATURES, copies, seed_calls
from tests.python.helpers.sqlite_costs import StepCounter

pytestmark = pytest.mark.slow

# The same state as sample_calls.BEFORE.
BEFORE = [
    *["enqueue('q', '0', serial_key => 'a', max_attempts => 1, visibility_timeout_s => 1)"] * 3,
    *["enqueue('q', '0', serial_key => 'b')"] * 3,
    "enqueue('q', '7')",
    "enqueue('q', '8', serial_key => 'c')",
    "claim('q', 'w', 4)",
    "fail('q', 8, 1)",
    "enqueue('q', '9', expires_s => 1)",
    "enqueue('q', '10', unique_key => 'u')",
    *["enqueue('q', '0', serial_key => 'c')"] * 2,
    "enqueue('q', '13', delay_s => 1)",
    "outbox_enqueue('o', '14')",
    "schedule('s', '@every 1s', 'q', '0', serial_key => 'b')",
    "acquire_lock('l', 'w', 60)",
    "lead_schedules('w', 60)",
    "publish('s', '0')",
    "subscribe('s', 'c')",
    "check_in('w', 'q', 1)",
    "set_history('recorded', 60)",
    "pause('paused')",
    "enqueue('other/tenant=t', '15')",
]
# The samples that are queries on SQLite.
QUERIES = {
    "get_job": "jobs WHERE queue = 'q' AND job_id = 7",
    "next_due": "next_due WHERE queue = 'q'",
    "read_stream": "unread WHERE stream = 's' AND consumer = 'c' ORDER BY event_offset LIMIT 9",
    "last_offset": "events WHERE stream = 's' ORDER BY event_offset DESC LIMIT 1",
    "payload_limit": "payload_limit",
    "version": "version",
    "get_history": "job_history WHERE queue = 'q' AND job_id = 8",
    "get_idempotency_key": "idempotency_keys WHERE queue = 'q' AND idempotency_key = 'k'",
    "is_notice": "notices WHERE job_id = 7",
    "get_batch": "batches WHERE queue = 'q' AND job_id = 17",
    "get_parent": "parents WHERE job_id = 18",
    "get_status": "status WHERE queue = 'q' AND job_id = 7",
    "get_child_results": "child_results WHERE parent_id = 17",
    "active_tenants": "active_tenants WHERE queue = 'other'",
}
POSTGRES_ONLY = {
    *("enqueue_batch", "publish_batch", "outbox_get_job", "ack_jobs"),
    *("wake_channel", "mute", "notify_default", "set_notify_default"),
}
NESTED_CALL = r"alkstore\.(\w+\(.*?\))"
NUMBERS = {"job_id", "child_id", "attempt"}
# These tables hold only the result of the latest call.
RESULTS = {
    "__alkstore_claimed",
    "__alkstore_claim_stop",
    "__alkstore_gathered",
    "__alkstore_enqueued_once",
}
CALLS = [call for call in bursts.CALLS if call.partition("(")[0] not in POSTGRES_ONLY]
CALLS.remove("ack_with_results('q', '{}', '{}', '{}')")  # a row cannot be an empty batch


class Database(StepCounter):
    def columns(self, table: str) -> list[tuple[str, str]]:
        return list(self.connection.execute(f"SELECT name, type FROM pragma_table_info('{table}')"))

    def translate(self, call: str) -> str:
        """Return the statement for a PostgreSQL call. An array is reduced to its last element."""
        name, _, arguments = re.sub(NESTED_CALL, "", call).partition(")")[0].partition("(")
        if name in QUERIES:
            return f"SELECT * FROM alkstore_{QUERIES[name]}"
        view = "alkstore_" + name.removeprefix("outbox_")
        columns = [column for column, _ in self.columns(view)]
        if view == "alkstore_enqueue":
            columns.remove("job_id")
        if name.startswith("outbox_"):
            columns[0] = "outbox"
        arguments = arguments.replace("{2100-01-01}", "[4102444800]").replace("'2000-01-01'", "9")
        arguments = re.sub(r"ARRAY\[.*, (.*)\]", r"\1", arguments).replace("'{}'", "'0'")
        arguments = re.sub(r"'\{(?:\w+, ?)*(\w+)\}'", r"'\1'", arguments)
        given = re.findall(r"(?:(\w+) => )?('[^']*'|[-\w]+)", arguments or "NULL")
        row = {key or columns[n]: value for n, (key, value) in enumerate(given)}
        values = (value.strip("'") if key in NUMBERS else value for key, value in row.items())
        return f"INSERT INTO {view} ({', '.join(row)}) VALUES ({', '.join(values)})"

    def make(self, calls: Iterable[str]) -> None:
        for call in calls:
            assert list(self.connection.execute(self.translate(call) + " RETURNING 1")), call

    def call_costs(self) -> dict[tuple[str, bool], int]:
        """Return the steps of every call, without and with optional features."""
        steps = {}
        for features in [], FEATURES:
            self.connection.execute("BEGIN")
            self.make(features)
            self.connection.execute("SAVEPOINT call")
            for call in CALLS:
                for setup in re.findall(NESTED_CALL, call):
                    self.connection.execute(self.translate(setup))
                steps[call, bool(features)] = self.steps(self.translate(call))[0]
                self.connection.execute("ROLLBACK TO call")
            self.connection.execute("ROLLBACK")
        return steps

    def statistics(self) -> list[tuple[str, str, str]]:
        return list(self.connection.execute("ANALYZE; SELECT * FROM sqlite_stat1"))


@pytest.fixture(scope="module")
def seed() -> Database:
    seed = Database()
    seed.make(seed_calls())
    return seed


@pytest.fixture(scope="module")
def burst(seed: Database) -> Iterator[Database]:
    database = Database()
    database.make(BEFORE)
    connection = database.connection
    tables = "SELECT name FROM sqlite_schema WHERE type = 'table' AND name GLOB '__alkstore_*'"
    connection.config(apsw.SQLITE_DBCONFIG_ENABLE_TRIGGER, 0)
    with connection:
        for (table,) in list(connection.execute(tables)):
            if table not in RESULTS:
                columns = seed.columns(table)
                connection.executemany(
                    f"INSERT OR IGNORE INTO {table} VALUES ({', '.join('?' * len(columns))})",
                    seed.connection.execute(copies(table, columns)),
                )
    connection.config(apsw.SQLITE_DBCONFIG_ENABLE_TRIGGER, 1)
    connection.execute("UPDATE test_clock SET now = now + 2")
    yield database
    connection.close()


@pytest.fixture(scope="module")
def unanalyzed(burst: Database) -> dict[tuple[str, bool], int]:
    """ANALYZE records nothing about an empty table, so these are also the costs after that."""
    return burst.call_costs()


def test_only_known_calls_grow_with_a_burst(unanalyzed: dict[tuple[str, bool], int]) -> None:
    costly = {call for (call, _), steps in unanalyzed.items() if steps >= 4 * COPIES}
    assert {call.partition("(")[0] for call in costly} <= {
        # These read claimed and delayed jobs.
        *("end_claims", "recover_claims", "set_limit", "set_shared_limit"),
        *("next_due", "active_tenants"),  # these views list all queues
        *("erase_tenant", "purge_history", "cancel_batch"),  # take one bounded step
    }


@pytest.mark.parametrize("rows", [1, 2, 100])
def test_no_call_scans_a_burst(
    seed: Database, burst: Database, unanalyzed: dict[tuple[str, bool], int], rows: int
) -> None:
    burst.connection.execute("ANALYZE sqlite_schema; DELETE FROM sqlite_stat1")
    for table, index, counts in seed.statistics():
        total, *per_key = (min(int(count), rows) for count in counts.split())
        # The package corrects a total of 1 (engines/sqlite/test_statistics.py).
        capped = " ".join(map(str, [2 if total == 1 else total, *per_key]))
        burst.connection.execute(
            "INSERT INTO sqlite_stat1 VALUES (?, ?, ?)", (table, index, capped)
        )
    burst.connection.execute("ANALYZE sqlite_schema")  # loads the statistics
    extra = {call: steps - unanalyzed[call] for call, steps in burst.call_costs().items()}
    # An erasure reads ranges of IDs, for which SQLite has no hint. Its guide advises ANALYZE.
    assert {call for (call, _), steps in extra.items() if steps >= COPIES} <= {"erase_tenant('t')"}
