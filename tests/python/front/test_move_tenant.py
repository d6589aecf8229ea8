"""alkstore_front.move_tenant, which routes one tenant of a spread queue to another shard."""

from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from typing import Any

import psycopg
import pytest
from psycopg import errors
from psycopg.errors import ObjectNotInPrerequisiteState as Refused

from tests.harness import front
from tests.harness.front import rows
from tests.python.helpers.clock import Clock
from tests.python.helpers.outage import outage
from tests.python.helpers.roles import Roles
from tests.python.helpers.waiting import until

Select = Callable[[str], list[Any]]

TENANT = "'b/tenant=x'"  # on shard 0, which is also the home of b
MOVE = f"alkstore_front.move_tenant({TENANT}, 1)"
MOVE_BACK = f"alkstore_front.move_tenant({TENANT}, 0)"
SHARD = f"alkstore_front.queue_shard({TENANT})"
ENQUEUE = f"alkstore.enqueue({TENANT}, '1')"
CLAIM = f"FROM claim({TENANT}, 'w')"
CONFIGURE = (
    f"pause({TENANT}), set_history({TENANT}, 60), set_dead_notice({TENANT}, {TENANT}),"
    f" set_limit({TENANT}, 2, 3, 4)"
)
SETTINGS = [(True, 60, "b/tenant=x", 2, 3, 4)]

TABLES = {
    "moved": "_paused_queue _queue_limit _queue_setting _idempotency_key",
    "prevent a move": "_job _dead_job _schedule",
    "exist only with a live or dead job": "_keyed_job _batch",
    "stay, and are found by job ID": "_attempt _status _ended_batch _child",
    "stay, and the views combine all shards": "_activity _task_activity _backlog_sample",
    "stay until they expire": "_receipt _deletion_scan _turn",
}


@contextmanager
def session(url: str) -> Iterator[Select]:
    with psycopg.connect(url, autocommit=True, options="-csearch_path=alkstore") as connection:
        yield lambda sql: connection.execute(f"SELECT {sql}").fetchall()


@pytest.fixture
def select(pg_url: str) -> Iterator[Select]:
    with session(pg_url) as select:
        select("alkstore_front.spread_tenants('b')")
        assert select(SHARD) == [(0,)]
        yield select


@pytest.fixture
def shards(pg_url: str) -> list[str]:
    return front.shards_of(pg_url)


@pytest.fixture(params=["one router", "two routers"])
def producer_url(request: pytest.FixtureRequest, pg_url: str, shards: list[str]) -> str:
    """The router itself, or a second one. Request this fixture before `select`."""
    if request.param == "one router":
        return pg_url
    second = request.getfixturevalue("empty_pg_url")
    front.make(second, shards)
    link = f"""
        CREATE SERVER alkstore_routers FOREIGN DATA WRAPPER plproxy
        OPTIONS (p0 '{psycopg.conninfo.make_conninfo(pg_url, application_name="router")}',
          p1 '{psycopg.conninfo.make_conninfo(second, application_name="router")}');
        CREATE USER MAPPING FOR CURRENT_USER SERVER alkstore_routers"""
    for url in (pg_url, second):
        rows(url, link)
    return second


def stored(shards: list[str]) -> list[Any]:
    query = """
        SELECT p.queue IS NOT NULL, history_s, notice_queue, concurrency, rate, per_s
        FROM alkstore._paused_queue p FULL JOIN alkstore.queue_settings USING (queue)
        FULL JOIN alkstore.limits USING (queue)"""
    return [rows(shard, query) for shard in shards]


def wait_until_blocked(url: str) -> int:
    query = """
        SELECT pid FROM pg_stat_activity
        WHERE datname = current_database() AND wait_event_type = 'Lock'"""
    return until(lambda: rows(url, query))[0][0]


def finish_a_job(select: Select) -> int:
    select("set_history('b', 60)")
    [(job_id,)] = select(ENQUEUE)
    done = select(f"set_result(queue, job_id, 1, '42'), ack(queue, job_id, 1) {CLAIM}")
    assert done == [(True, True)]
    return job_id


def test_every_table_with_a_queue_is_considered(shards: list[str]) -> None:
    query = """
        SELECT c.relname, a.attname FROM pg_class c JOIN pg_attribute a ON a.attrelid = c.oid
        WHERE relnamespace = 'alkstore'::regnamespace AND relkind IN ('r', 'p') AND attnum > 0"""
    columns = rows(shards[0], query)
    tables = {table for table, column in columns if "queue" in column}
    assert tables == set(" ".join(TABLES.values()).split()), "update front/move_tenant.sql"
    settings = {column for table, column in columns if table == "_queue_setting"}
    assert settings == {"queue", "history_s", "notice_queue"}, "update front/move_tenant.sql"


def test_idempotency_keys_follow_the_tenant(select, shards):
    enqueue = f"* FROM enqueue_once({TENANT}, 'k', '1')"
    [(job_id, _)] = select(enqueue)
    select(f"cancel({TENANT}, {job_id})")
    for _ in range(2):
        select(MOVE)
        assert select(enqueue) == [(job_id, False)]
    assert rows(shards[0], "TABLE alkstore._idempotency_key") == []
    with pytest.raises(psycopg.Error, match="holds idempotency keys"):
        select("alkstore_front.gather_tenants('b')")


def test_a_moved_key_is_found_and_names_its_shard(select, shards, pg_url):
    [(job_id,)] = select(f"""job_id FROM enqueue_once({TENANT}, 'k', '{{"task": "t"}}')""")
    select(f"cancel({TENANT}, {job_id})")
    select(MOVE)
    for source in "idempotency_keys", f"get_idempotency_key({TENANT}, 'k')":
        assert select(f"job_id, task FROM {source}") == [(job_id, "t")]
    free = "DELETE FROM alkstore.idempotency_keys RETURNING job_id"
    with pytest.raises(psycopg.errors.FeatureNotSupported, match="run the DELETE on shard 1"):
        rows(pg_url, free)
    assert rows(shards[1], free) == [(job_id,)]


def test_settings_follow_the_tenant(producer_url: str, select: Select, shards: list[str]) -> None:
    select(CONFIGURE)
    for moved in (True, False):  # the second call is a repeat after a lost reply
        assert select(MOVE) == [(moved,)]
        assert stored(shards) == [[], SETTINGS]
    job = rows(producer_url, f"SELECT {ENQUEUE}")
    assert rows(shards[1], "SELECT job_id FROM alkstore.jobs") == job
    assert select(MOVE) == [(False,)]
    assert select(f"* {CLAIM}") == []
    select(f"resume({TENANT})")
    assert select(f"ack(queue, job_id, 1) {CLAIM}") == [(True,)]
    assert rows(producer_url, f"SELECT {MOVE_BACK}") == [(True,)]
    assert select(SHARD) == [(0,)]
    assert stored(shards) == [[(False, *SETTINGS[0][1:])], []]


@pytest.mark.parametrize("limited", [TENANT, "'b/tenant='"])
def test_a_used_rate_limit_stays_used(pg_url: str, select: Select, limited: str) -> None:
    clock = Clock(pg_url)
    select(f"set_limit({limited}, rate => 1, per_s => 100)")
    finish_a_job(select)
    select(MOVE)
    job = select(ENQUEUE)
    clock.advance(99)
    assert select(f"job_id {CLAIM}") == []
    clock.advance(1)
    assert select(f"job_id {CLAIM}") == job
    assert select("quote_literal(queue) FROM limits") == [(limited,)]


@pytest.mark.parametrize(
    "delete",
    [
        "sweep_expired('b')",
        f"sweep_expired({TENANT})",
        "purge_history('b', 0)",
        f"purge_history({TENANT}, 0)",
        "erase_tenant('x')",
    ],
)
def test_results_stay_readable_until_deleted(pg_url: str, select: Select, delete: str) -> None:
    clock = Clock(pg_url)
    old = finish_a_job(select)
    select(MOVE)
    select("alkstore_front.spread_tenants('b')")
    assert select(SHARD) == [(1,)]
    each = f"FROM unnest(ARRAY[{old}, {finish_a_job(select)}]) id"
    assert select(f"result {each}, get_status({TENANT}, id)") == [(42,)] * 2
    assert select(f"outcome {each}, get_history({TENANT}, id)") == [("done",)] * 2
    clock.advance(61)
    select(delete)
    assert select(f"state {each}, get_status(NULL, id)") == [("unknown",)] * 2


def test_a_batch_must_finish_and_stays_readable(select: Select, shards: list[str]) -> None:
    select("set_history('b', 60)")
    [(parent, child)] = select(f"{ENQUEUE}, enqueue('b', '1')")
    rows(shards[0], f"SELECT alkstore.add_children({TENANT}, {parent}, 'b', '{{{child}}}')")
    assert select(f"* {CLAIM}") == []  # parks the parent
    with pytest.raises(Refused, match="holds jobs"):
        select(MOVE)
    select("set_result(queue, job_id, 1, '7'), ack(queue, job_id, 1) FROM claim('b', 'w')")
    select(f"ack(queue, job_id, 1) {CLAIM}")
    select(MOVE)
    assert select(f"succeeded FROM get_batch({TENANT}, {parent})") == [(1,)]
    assert select(f"result FROM get_child_results({TENANT}, {parent})") == [(7,)]


def test_each_refusal_has_a_remedy(pg_url: str, select: Select) -> None:
    clock = Clock(pg_url)
    cancel = "cancel(queue, job_id) FROM jobs"
    for causes, reason, remedy in [
        ([ENQUEUE], "holds jobs", cancel),
        ([ENQUEUE, f"* {CLAIM}"], "holds jobs", cancel),
        ([f"enqueue({TENANT}, '1', expires_s => 1)", f"* {CLAIM}"], "holds jobs", cancel),
        ([ENQUEUE, f"fail(queue, job_id, 1) {CLAIM}"], "dead", "discard(queue, job_id) FROM jobs"),
        ([f"schedule('s', '@every 1h', {TENANT}, '1')"], "a schedule", "unschedule('s')"),
        ([CONFIGURE, "erase_tenant('x', 1)"], "being erased", "erase_tenant('x')"),
        ([f"set_dead_notice({TENANT}, 'b')"], "tenant sends its notices to 'b'", None),
        ([f"set_dead_notice('c', {TENANT})"], "'c' sends its notices", None),
    ]:
        for cause in causes:
            select(cause)
            clock.advance(2)
        with pytest.raises(Refused, match=f"^cannot move {TENANT} to shard 1: .*{reason}") as error:
            select(MOVE)
        select(remedy or error.value.diag.message_hint.removeprefix("First run SELECT ")[:-1])
        assert select(MOVE) == select(MOVE_BACK) == [(True,)]


def test_bad_input_and_other_roles_are_refused(pg_url: str, select: Select, roles: Roles) -> None:
    for arguments, sqlstate in {
        "NULL, 1": "AK001",
        "'b', 1": "AK001",
        "'b/tenant=', 1": "AK001",
        "'b/tenant=__alkstore_notices', 1": "AK001",
        "'__alkstore_outbox_b/tenant=x', 1": "AK001",
        f"{TENANT}, NULL": "AK003",
        f"{TENANT}, -1": "AK003",
        f"{TENANT}, 2": "AK003",
        "'a/tenant=x', 0": "55000",
    }.items():
        with pytest.raises(psycopg.Error) as error:
            select(f"alkstore_front.move_tenant({arguments})")
        assert error.value.sqlstate == sqlstate
    with pytest.raises(errors.ReadOnlySqlTransaction):
        rows(pg_url, f"SET TRANSACTION READ ONLY; SELECT {MOVE}")
    with session(roles.create("operator", "application")) as restricted:
        with pytest.raises(errors.InsufficientPrivilege):
            restricted(MOVE)
        assert select(MOVE) == [(True,)]
        assert finish_a_job(restricted) > 10**14
    odd = "'b/tenant=it''s \\ %s \"é\" $$ {,}'"
    for shard in (0, 1):
        select(f"alkstore_front.move_tenant({odd}, {shard})")
        assert select(f"alkstore_front.queue_shard({odd})") == [(shard,)]


def test_a_rollback_changes_nothing(pg_url: str, select: Select, shards: list[str]) -> None:
    select(CONFIGURE)
    for statement in ("SET CONSTRAINTS ALL IMMEDIATE", f"SELECT {MOVE_BACK}"):
        with pytest.raises(Refused, match="transaction"):
            rows(pg_url, f"SELECT {MOVE}; {statement}")
    rows(pg_url, f"SELECT {MOVE}; SELECT {ENQUEUE}; ROLLBACK")
    assert select(SHARD) == [(0,)]
    assert stored(shards) == [SETTINGS, []]
    assert rows(shards[1], "TABLE alkstore.jobs") == []


def test_a_later_move_that_fails_at_commit_loses_no_pause(select: Select) -> None:
    select(CONFIGURE)
    with pytest.raises(Refused, match="'b/tenant=v'"):
        select(f"{MOVE}, alkstore_front.move_tenant('b/tenant=v', 0), enqueue('b/tenant=v', '1')")
    select(ENQUEUE)
    assert select(f"* {CLAIM}") == []


def test_an_enqueue_in_flight_prevents_the_move(producer_url: str, select: Select) -> None:
    with ThreadPoolExecutor() as pool, psycopg.connect(producer_url) as producer:
        producer.execute(f"SELECT {SHARD}")
        move = pool.submit(select, MOVE)
        wait_until_blocked(producer_url)
        job = producer.execute(f"SELECT {ENQUEUE}").fetchall()
    with pytest.raises((Refused, errors.LockNotAvailable)):  # a slow machine reaches the timeout
        move.result()
    assert select(f"job_id {CLAIM}") == job
    assert rows(producer_url, f"SELECT {SHARD}") == [(0,)]


def test_an_enqueue_during_the_move_reaches_the_new_shard(
    producer_url: str, select: Select, shards: list[str]
) -> None:
    waiting = """
        SELECT 1 FROM pg_stat_activity WHERE datname = current_database()
        AND wait_event_type IN ('Lock', 'Timeout') AND query LIKE '%enqueue%'"""
    with ThreadPoolExecutor() as pool, psycopg.connect(shards[1]) as blocker:
        blocker.execute("LOCK alkstore._paused_queue IN SHARE MODE")
        move = pool.submit(select, MOVE)
        wait_until_blocked(shards[1])
        enqueue = pool.submit(rows, producer_url, f"SELECT {ENQUEUE}")
        until(lambda: enqueue.done() or rows(producer_url, waiting))
    assert move.result() == [(True,)]
    assert rows(shards[1], "SELECT job_id FROM alkstore.jobs") == enqueue.result()


@pytest.mark.slow
def test_an_open_transaction_makes_the_move_time_out(producer_url: str, select: Select) -> None:
    with psycopg.connect(producer_url) as producer:
        producer.execute(f"SELECT {SHARD}")
        with pytest.raises(errors.LockNotAvailable, match="another transaction"):
            select(MOVE)
    assert select(SHARD) == rows(producer_url, f"SELECT {SHARD}") == [(0,)]


def test_an_old_snapshot_does_not_strand_a_job(
    pg_url: str, select: Select, shards: list[str]
) -> None:
    with psycopg.connect(pg_url) as producer:
        producer.execute("SET TRANSACTION ISOLATION LEVEL REPEATABLE READ; SELECT 1")
        select(MOVE)
        with suppress(errors.SerializationFailure):
            producer.execute(f"SELECT {ENQUEUE}")
    assert rows(shards[0], "TABLE alkstore.jobs") == []


@pytest.mark.parametrize("failing", [0, 1])
def test_a_shard_that_fails_midway_loses_no_settings(
    producer_url: str, select: Select, shards: list[str], failing: int
) -> None:
    select(CONFIGURE)
    with ThreadPoolExecutor() as pool, psycopg.connect(shards[failing]) as blocker:
        blocker.execute("LOCK alkstore._paused_queue IN SHARE MODE")
        move = pool.submit(select, MOVE)
        blocker.execute(f"SELECT pg_terminate_backend({wait_until_blocked(shards[failing])})")
        assert isinstance(move.exception(), psycopg.OperationalError) == (failing == 1)
    assert select(SHARD) == rows(producer_url, f"SELECT {SHARD}") == [(1 - failing,)]
    assert stored(shards)[1 - failing] == SETTINGS
    with outage(shards[failing]), pytest.raises(errors.ConnectionFailure):
        select(MOVE)
    select(MOVE)
    assert stored(shards) == [[], SETTINGS]


@pytest.mark.slow
@pytest.mark.parametrize("producer_url", ["two routers"], indirect=True)
def test_a_router_that_fails_midway_holds_the_tenant_until_a_repeat(
    producer_url: str, select: Select, shards: list[str]
) -> None:
    select(CONFIGURE)
    with psycopg.connect(producer_url) as blocker:
        blocker.execute("LOCK alkstore_front.pin IN SHARE MODE")
        with pytest.raises(errors.LockNotAvailable):
            select(MOVE)
    job = select(ENQUEUE)
    with pytest.raises(errors.SerializationFailure):  # this isolation level does not wait
        rows(producer_url, f"SET TRANSACTION ISOLATION LEVEL REPEATABLE READ; SELECT {ENQUEUE}")
    select(MOVE)
    job += rows(producer_url, f"SELECT {ENQUEUE}")
    assert rows(shards[1], "SELECT job_id FROM alkstore.jobs ORDER BY 1") == job
    assert stored(shards) == [[], SETTINGS]


def test_a_move_repairs_a_misplaced_tenant(select: Select, shards: list[str]) -> None:
    select("set_limit('b/tenant=', 9)")
    finish_a_job(select)  # leaves an inherited limit, which must not replace the tenant's own
    with session(shards[1]) as direct:
        direct(CONFIGURE)
        job = direct(ENQUEUE)
    finding = "subject FROM doctor WHERE finding = 'misplaced tenant'"
    assert select(finding) == [("b",)]
    with pytest.raises(Refused, match="Connect to that shard directly"):
        select(MOVE_BACK)
    select(MOVE)
    assert select(finding) == []
    assert SETTINGS[0] in stored(shards)[1]
    select(f"resume({TENANT})")
    assert select(f"job_id {CLAIM}") == job
