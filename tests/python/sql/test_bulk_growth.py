"""[tx-enqueue] The cost of a transaction is linear in its calls, as a row trigger makes them."""

from contextlib import closing

import pytest

from tests.python.helpers.postgres_costs import fresh_session
from tests.python.helpers.sample_calls import SAMPLES
from tests.python.helpers.sqlite_costs import StepCounter

pytestmark = pytest.mark.slow

FEW, MANY = 500, 2000
# Deeper indexes make each call a little more expensive. Quadratic growth would approach 16.
MAX_GROWTH = 6
ROWS = """(
    WITH RECURSIVE number(n) AS (VALUES (1) UNION ALL SELECT n + 1 FROM number WHERE n < {})
    SELECT n FROM number) numbers"""


def call(name, **arguments):
    return name, arguments


def add(name="enqueue", **arguments):
    return call(name, **{"queue": "'q'", "payload": "'1'"} | arguments)


ONE, EACH = "'k'", "'k' || n"
ADD_CHILD = call("add_children", queue="'q'", job_id=1, child_queue="'q'", child_id="n + 1")
# Each call is made for every row n. The last one is measured, two days after the others.
CASES = {
    "enqueue": [add()],
    "enqueue, many queues": [add(queue=EACH)],
    "enqueue, many tenants": [add(queue="'q/tenant=' || n")],
    "enqueue, one unique key": [add(unique_key=ONE)],
    "enqueue, many unique keys": [add(unique_key=EACH)],
    "enqueue, one serial key": [add(serial_key=ONE)],
    "enqueue_batch": [call("enqueue_batch", queue="'q'", payloads="'[1, 2]'", serial_key=ONE)],
    "enqueue_once, one key": [add("enqueue_once", idempotency_key=ONE)],
    "enqueue_once, reused keys": [add("enqueue_once", idempotency_key=EACH)] * 2,
    "enqueue_once, after expired keys": [
        add("enqueue_once", idempotency_key="'old' || n"),
        add("enqueue_once", idempotency_key=EACH),
    ],
    "debounce, one key": [add("debounce", unique_key=ONE, delay_s=30)],
    "debounce, no delay": [add("debounce", unique_key=ONE, delay_s=0)],
    "debounce, many keys": [add("debounce", unique_key=EACH, delay_s=30)] * 2,
    "replace_job": [add(unique_key=ONE), add("replace_job", unique_key=ONE, payload="'2'")],
    "set_payload": [add(), call("set_payload", queue="'q'", job_id=1, payload="'2'")],
    "reschedule": [add(), call("reschedule", queue="'q'", job_id=1, delay_s=30)],
    "add_children": [add(), add(), ADD_CHILD],
    "cancel": [add(), call("cancel", queue="'q'", job_id="n")],
    "cancel_batch": [add(), call("cancel_batch", queue="'q'", job_id="n")],
    "outbox_enqueue": [call("outbox_enqueue", outbox="'o'", payload="'1'")],
    "publish": [call("publish", stream="'s'", payload="'1'")],
    "publish_batch": [call("publish_batch", stream="'s'", payloads="'[1, 2]'")],
    "notify": [call("notify", channel="'c'", payload="'1'")],
}
ONLY_POSTGRES = ("enqueue_batch", "publish_batch")
TWO_DAYS_S = 2 * 86400

# One buffer can hold hundreds of index entries for deleted rows, so those are counted too.
READS = """
    SELECT sum(pg_stat_get_xact_blocks_fetched(oid)), sum(pg_stat_get_xact_tuples_returned(oid))
    FROM pg_class WHERE relnamespace = 'alkstore'::regnamespace"""


def select(name, arguments, rows):
    listed = ", ".join(
        f"child_ids => ARRAY[{value}]" if key == "child_id" else f"{key} => {value}"
        for key, value in arguments.items()
    )
    return f"SELECT alkstore.{name}({listed}) FROM {ROWS.format(rows)}"


def insert(name, arguments, rows):
    columns, values = ", ".join(arguments), ", ".join(map(str, arguments.values()))
    view = name.removeprefix("outbox_")
    return f"INSERT INTO alkstore_{view}({columns}) SELECT {values} FROM {ROWS.format(rows)}"


def count_reads(databases, calls, rows):
    *earlier, measured = (select(*each, rows) for each in calls)
    with fresh_session(databases) as session:
        for statement in earlier:
            session.run(statement)
        session.advance(TWO_DAYS_S)
        with session.connection.transaction():
            [before] = session.run(READS)
            session.run(measured)
            session.run("SET CONSTRAINTS ALL IMMEDIATE")  # does the work of the commit
            [after] = session.run(READS)
        expired = "SELECT key FROM alkstore._idempotency_key WHERE prune_at < alkstore._now()"
        assert session.run(expired) == []
    return after[0] - before[0], after[1] - before[1]


def count_steps(calls, rows):
    *earlier, measured = (insert(*each, rows) for each in calls)
    counter = StepCounter()
    with closing(counter.connection) as connection:
        for statement in earlier:
            connection.execute(statement)
        connection.execute("UPDATE test_clock SET now = now + ?", [TWO_DAYS_S])
        return counter.steps(measured)[0]


@pytest.mark.parametrize("case", CASES)
def test_reads_grow_linearly_on_postgres(databases, case):
    few_buffers, few_entries = count_reads(databases, CASES[case], FEW)
    many_buffers, many_entries = count_reads(databases, CASES[case], MANY)
    assert many_buffers <= MAX_GROWTH * few_buffers
    assert many_entries <= MAX_GROWTH * few_entries


@pytest.mark.parametrize("case", [case for case in CASES if case not in ONLY_POSTGRES])
def test_steps_grow_linearly_on_sqlite(case):
    assert count_steps(CASES[case], MANY) <= MAX_GROWTH * count_steps(CASES[case], FEW)


def test_children_that_are_added_one_by_one_are_all_counted(databases):
    name, arguments = ADD_CHILD
    in_turns = arguments | {"job_id": "1 + n % 2", "child_id": "503 - n"}
    with fresh_session(databases) as session:
        session.run(select(*add(), 502))
        session.run(select(name, in_turns, 500))
        assert session.run("SELECT total FROM alkstore.batches") == [(250,), (250,)]


def test_every_call_with_which_a_producer_writes_has_a_case():
    expected = {
        name
        for name, sample in SAMPLES.items()
        if sample.writes and {"producer", "application"} & set(sample.roles.split())
    }
    assert expected <= {calls[-1][0] for calls in CASES.values()}
