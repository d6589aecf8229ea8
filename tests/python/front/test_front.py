"""Behavior that is specific to a PL/Proxy router. Run with `make test-front`."""

from contextlib import closing
from datetime import timedelta

import psycopg
import pytest
from psycopg.conninfo import conninfo_to_dict

import alkstore
from tests.harness import front, releases
from tests.harness.features import use_every_feature
from tests.harness.front import rows
from tests.python.conftest import Databases
from tests.python.front.target import CANNOT_HOLD, DIRECTORY
from tests.python.helpers.clock import Clock, after
from tests.python.helpers.every_call import make_every_call
from tests.python.helpers.notifications import Listener, is_heard
from tests.python.helpers.outage import outage
from tests.python.helpers.postgres_upgrade import (
    CLAIM_CALLS,
    LIMIT_VIEWS,
    assert_a_claim_of_0_10_0_is_recorded,
    assert_a_reader_of_activity_sees_tasks,
    assert_a_role_of_0_9_0_can_keep_calendars,
    assert_roles_of_0_8_1_gain_the_new_calls,
    assert_roles_of_0_11_0_can_serve_tenants,
    rights,
)
from tests.python.helpers.roles import KINDS, Roles
from tests.python.helpers.sample_calls import SAMPLES, VIEWS, expected_rights

QUEUES = ("b", "a")  # on shard 0, and on shard 1
FACE = """
    SELECT proname, pg_get_function_arguments(oid), pg_get_function_result(oid), prosecdef,
      obj_description(oid, 'pg_proc')
    FROM pg_proc WHERE pronamespace = 'alkstore'::regnamespace AND proname !~ '^(_|run_jobs$)'
    UNION ALL
    SELECT relname, attnum || ' ' || attname, atttypid::regtype || ' ' || attcollation, NULL,
      obj_description(c.oid, 'pg_class')
    FROM pg_class c JOIN pg_attribute ON attrelid = c.oid
    WHERE relnamespace = 'alkstore'::regnamespace AND relname !~ '^_'
    ORDER BY 1, 2"""


@pytest.fixture
def shards(pg_url: str) -> list[str]:
    return front.shards_of(pg_url)


def test_a_router_has_the_same_calls_and_views_as_a_shard(pg_url: str, shards: list[str]) -> None:
    assert rows(pg_url, FACE) == rows(shards[0], FACE)
    with psycopg.connect(pg_url, autocommit=True) as connection:
        make_every_call(connection)


@pytest.mark.parametrize(
    "call",
    [
        "enqueue(NULL, 'x')",
        "enqueue('q', NULL)",
        "enqueue('q', '1'::bytea)",
        "enqueue('q', '1', delay_s => -1)",
        "outbox_claim(NULL, 'w')",
        "claim_with_capacity('q', 'w', capacity => -1)",
        "claim_with_key_prefetch('q', 'w', capacity => -1)",
        "outbox_claim_with_capacity('o', 'w', instance => 'i')",
        "outbox_claim_with_key_prefetch('o', 'w', instance => 'i')",
        "find_claims(NULL, 'i', 1)",
        "find_claims('q', 'i', 0)",
        "settle_batch('q', '{1}', '{1, 2}')",
        "settle_batch('q', '{1}', '{1}', '{cancel}')",
        "unschedule('')",
        "set_limit('q', concurrency => 0)",
        "set_history('q', 0)",
        "set_shared_limit('q/tenant=t', 1)",
        "erase_tenant(NULL)",
        "purge_history('q', -1)",
        "active_tenants(NULL)",
        "active_tenants('q', n => 0)",
        "set_dead_notice(NULL, 'q')",
        "set_dead_notice('q', '')",
        "set_payload('q', 1, '{')",
        "reschedule('q', 1, delay_s => -1)",
        "replace_job('q', 'u', '{')",
        "replace_job('q', 'u', '1', max_delay_s => 1)",
        "release('q', 1, 1, delay_s => -1)",
        "schedule('s', '] REMOTE ERROR: ', 'q', '1')",
        "set_schedule(NULL, 'c', NULL, '1', '{}')",
        "set_schedule('s', 'c', 'q', '1', '{}', '[1]')",
        "extend_calendar('s', 'c', NULL)",
        "trigger_schedule('')",
        "trigger_run('s', NULL)",
        "pause_schedule('')",
    ],
)
def test_a_router_raises_the_same_errors_as_a_shard(
    pg_url: str, shards: list[str], call: str
) -> None:
    def refusal(url: str) -> tuple[str | None, ...]:
        with pytest.raises(psycopg.Error, match=r"^invalid_") as raised:
            rows(url, f"SET bytea_output = escape; SELECT alkstore.{call}")
        said = raised.value.diag
        return said.sqlstate, said.message_primary, said.message_hint

    assert refusal(pg_url) == refusal(shards[0])


def test_each_shard_has_its_own_range_of_job_ids(pg_url: str, shards: list[str]) -> None:
    with alkstore.open(pg_url) as store:
        for n in (1, 2):
            front.make(pg_url, shards)
            assert [store.queue(queue).enqueue(1) for queue in QUEUES] == [n, 10**14 + n]
    for shard, queue in zip(shards, QUEUES, strict=True):
        assert rows(shard, "SELECT queue, ready FROM alkstore.queue_stats") == [(queue, 2)]
    with pytest.raises(RuntimeError, match="shard 0 was previously shard 1"):
        front.make(pg_url, shards[::-1])
    with pytest.raises(RuntimeError, match="lists the same shard twice"):
        front.make(pg_url, [shards[0]] * 2)


def test_a_database_with_alkstore_cannot_become_a_router(
    shards: list[str], empty_pg_url: str
) -> None:
    alkstore.install(empty_pg_url)
    with pytest.raises(
        RuntimeError, match="cannot be a router: it already has a schema named alkstore"
    ):
        front.make(empty_pg_url, shards)


def test_an_installation_in_use_becomes_shard_0(shards: list[str], empty_pg_url: str) -> None:
    for queue in QUEUES:
        rows(shards[0], f"SELECT alkstore.enqueue('{queue}', '1')")
    with pytest.raises(RuntimeError, match="shard 0 holds 'a', which would be routed to a"):
        front.make(empty_pg_url, shards)
    front.make(empty_pg_url, shards[:1])
    front.make(empty_pg_url, shards)
    claims = [rows(empty_pg_url, f"SELECT job_id FROM alkstore.claim('{q}', 'w')") for q in QUEUES]
    assert claims == [[(1,)], [(2,)]]


def test_a_rollback_does_not_undo_a_routed_call(pg_url: str) -> None:
    rows(pg_url, "SELECT alkstore.enqueue('q', '1'); ROLLBACK")
    assert rows(pg_url, "SELECT queue FROM alkstore.jobs") == [("q",)]


def test_a_shard_outage_fails_only_the_calls_that_need_that_shard(
    pg_url: str, shards: list[str]
) -> None:
    with alkstore.open(pg_url) as store:
        here, away = map(store.queue, QUEUES)
        with outage(shards[1]):
            assert here.enqueue(1) == 1
            for call in (lambda: away.enqueue(1), here.dead_jobs, store.payload_limit):
                with pytest.raises(alkstore.Unavailable):
                    call()
        assert away.enqueue(1) == 1


def test_a_schedule_moves_to_the_shard_of_its_queue_and_keeps_its_next_run(
    pg_url: str, shards: list[str]
) -> None:
    clock = Clock(pg_url)
    with alkstore.open(pg_url) as store:
        store.schedule("s", "@every 1m", QUEUES[0], 1)
        with pytest.raises(alkstore.InvalidSpec):
            store.schedule("s", "never", QUEUES[1], 1)
        clock.advance(10)
        assert store.schedule("s", "@every 1m", QUEUES[1], 1) == after(60)
    names = [rows(shard, "SELECT name FROM alkstore.schedules") for shard in shards]
    assert names == [[], [("s",)]]


@pytest.mark.parametrize("spec", ["@every 1m", "@every 1h"])
@pytest.mark.parametrize("queue", QUEUES[:2])
def test_a_change_of_the_interval_or_shard_keeps_the_due_run(
    pg_url: str, spec: str, queue: str
) -> None:
    clock = Clock(pg_url)
    with alkstore.open(pg_url) as store:
        store.schedule("s", "@every 1m", QUEUES[0], 1)
        clock.advance(70)
        store.schedule("s", spec, queue, 1)
        store.fire_schedules()
    assert rows(pg_url, "SELECT queue, run_at FROM alkstore.jobs") == [(QUEUES[0], after(60))]


def test_a_timestamp_is_routed_unchanged_under_any_datestyle_and_time_zone(pg_url: str) -> None:
    style = "SET datestyle = 'SQL, DMY'; SET timezone = 'Asia/Kolkata'"
    rows(pg_url, f"{style}; SELECT alkstore.enqueue('q', '1', run_at => '2030-01-02 00:00Z')")
    off = rows(pg_url, "SELECT run_at - '2030-01-02 00:00Z' FROM alkstore.jobs")
    assert off == [(timedelta(0),)]


@pytest.mark.parametrize("kind", KINDS)
def test_each_role_can_use_only_what_it_was_granted(roles: Roles, kind: str) -> None:
    url = roles.create(kind)
    alkstore.open(url).close()
    roles.owner.execute("SELECT alkstore.set_history('recorded', 60)")
    uses = {name: f"alkstore.{sample.calls[0]}" for name, sample in SAMPLES.items()}
    uses |= {name: f"alkstore.{name}" for name in VIEWS}
    uses["view_jobs"] = "alkstore_front.view_jobs()"
    with psycopg.connect(url, autocommit=True) as connection:
        for name, use in [*uses.items(), ("release", "alkstore.release('q', 1, 1, 60)")]:
            statement = f"SELECT * FROM {use}"
            if name not in expected_rights(kind):
                with pytest.raises(psycopg.errors.InsufficientPrivilege):
                    connection.execute(statement)
            elif name == "add_children":
                with pytest.raises(psycopg.Error, match="a router does not support batches"):
                    connection.execute(statement)
            else:
                connection.execute(statement)


def test_a_regenerated_router_gains_new_columns_and_arguments(
    pg_url: str, shards: list[str], roles: Roles
) -> None:
    upgrade = """
        CREATE OR REPLACE VIEW alkstore.locks AS
        SELECT name, owner, acquired_at, expires_at, 7 AS more FROM alkstore._lock;
        DROP FUNCTION alkstore.pause;
        CREATE FUNCTION alkstore.pause(queue text, more bigint DEFAULT 7) RETURNS boolean
        SECURITY DEFINER RETURN more = 7"""
    with psycopg.connect(roles.create("operator"), autocommit=True) as running:
        running.execute("SELECT alkstore.acquire_lock('l', 'o', 600)")
        for shard in shards:
            rows(shard, upgrade)
        old = "SELECT name, alkstore.pause('q') FROM alkstore.locks"
        assert running.execute(old, prepare=True).fetchall() == [("l", True)]
        front.make(pg_url, shards)
        assert running.execute(old, prepare=True).fetchall() == [("l", True)]
        new = "SELECT more, alkstore.pause('q', more => 8) FROM alkstore.locks"
        assert running.execute(new).fetchall() == [(7, False)]
    assert rows(pg_url, FACE) == rows(shards[0], FACE)


def test_every_test_listed_in_cannot_hold_exists() -> None:
    for file, name in CANNOT_HOLD:
        assert f"def {name}(" in (DIRECTORY.parent / file).read_text()


BY_SUFFIX = """
    CREATE OR REPLACE FUNCTION alkstore_front.shard(name text) RETURNS bigint
    RETURN coalesce(substring(name, '/(-?[0-9])$')::bigint, 0)"""


@pytest.mark.parametrize(
    "call",
    [
        "enqueue('clicks/2', '1')",
        "enqueue_batch('clicks/2', '[1]')",
        "claim('clicks/2', 'w')",
        "claim_with_capacity('clicks/2', 'w')",
        "claim_with_key_prefetch('clicks/2', 'w')",
        "settle_batch('clicks/2', '{1}', '{1}')",
        "find_claims('clicks/2', 'i', 1)",
        "next_due('clicks/2')",
        "sweep_expired('clicks/2', 10)",
        "publish('clicks/2', '1')",
        "outbox_enqueue('clicks/2', '1')",
        "acquire_lock('clicks/2', 'o', 60)",
        "schedule('s', '@every 1h', 'clicks/2', '1')",
        "set_schedule('s', 'c', 'clicks/2', '1', '{}')",
        "check_in('w', 'clicks/2', 1)",
        "enqueue('clicks/-1', '1')",
    ],
)
def test_a_name_that_is_routed_to_a_missing_shard_is_refused(pg_url: str, call: str) -> None:
    rows(pg_url, BY_SUFFIX)
    refusal = r"^invalid_name: '\w*clicks/(2|-1)' is routed to shard \1, but .* has shards 0 to 1\n"
    with pytest.raises(psycopg.Error, match=refusal) as raised:
        rows(pg_url, f"SELECT alkstore.{call}")
    assert raised.value.sqlstate == "AK001"
    assert rows(pg_url, "TABLE alkstore.jobs") == []


def test_a_new_shard_accepts_calls_once_it_has_its_id_range(
    shards: list[str], empty_pg_url: str
) -> None:
    front.make(empty_pg_url, shards[:1])
    rows(empty_pg_url, BY_SUFFIX)
    front.configure_shards(empty_pg_url, shards)
    with alkstore.open(empty_pg_url) as store:
        with pytest.raises(alkstore.InvalidName, match="is routed to shard 1"):
            store.queue("clicks/1").enqueue(1)
        front.make(empty_pg_url, shards)
        assert store.queue("clicks/1").enqueue(1) == 10**14 + 1


def test_jobs_of_a_missing_shard_are_reported(pg_url: str, shards: list[str]) -> None:
    """A router of 0.4.1 or earlier accepted them."""
    rows(pg_url, BY_SUFFIX)
    rows(shards[0], "SELECT alkstore.enqueue('clicks/2', '1')")
    with pytest.raises(RuntimeError, match="WARNING:  shard 0 holds 'clicks/2', which is routed"):
        front.make(pg_url, shards)


def test_the_payload_limit_is_set_on_all_shards(pg_url: str, shards: list[str]) -> None:
    limit = "SELECT alkstore.payload_limit()"
    rows(pg_url, "SELECT alkstore.set_payload_limit(200000000)")
    assert [rows(url, limit) for url in (pg_url, *shards)] == [[(200_000_000,)]] * 3
    rows(shards[1], "SELECT alkstore.set_payload_limit(100000000)")
    assert rows(f"{pg_url}?options=-cdefault_transaction_read_only%3Don", limit) == [(100_000_000,)]
    with pytest.raises(psycopg.Error, match=r"^invalid_option: max_bytes"):
        rows(pg_url, "SELECT alkstore.set_payload_limit(1)")


def test_the_router_keeps_its_own_notify_default(pg_url: str, shards: list[str]) -> None:
    rows(pg_url, "SELECT alkstore.set_notify_default('always')")
    front.make(pg_url, shards)
    with psycopg.connect(pg_url, autocommit=True) as caller:
        assert is_heard(pg_url, caller)
        caller.execute("SELECT alkstore.set_notify_default('on')")
        assert not is_heard(pg_url, caller)


def test_a_batch_size_reaches_the_shard(pg_url: str) -> None:
    clock = Clock(pg_url)
    for call in (
        "enqueue_batch('q', '[1, 2, 3]', expires_s => 1)",
        "outbox_enqueue('box', n, expires_s => 1) FROM generate_series(1, 3) n",
        "publish_batch('s', '[1, 2, 3]')",
        "schedule(n::text, '@every 1m', 'fired', '1') FROM generate_series(1, 3) n",
    ):
        rows(pg_url, f"SELECT alkstore.{call}")
    clock.advance(60)
    for call, batch in (
        ("expired FROM alkstore.sweep_expired('q'{})", ", n => 2"),
        ("expired FROM alkstore.outbox_sweep_expired('box'{})", ", n => 2"),
        ("alkstore.trim_stream('s', 99{})", ", n => 2"),
        ("count(*) FROM alkstore.fire_schedules({})", "n => 2"),
    ):
        assert [rows(pg_url, f"SELECT {call.format(n)}") for n in (batch, "")] == [[(2,)], [(1,)]]


def test_a_limit_is_stored_with_its_queue(pg_url: str, shards: list[str]) -> None:
    for queue in QUEUES:
        rows(pg_url, f"SELECT alkstore.set_limit('{queue}', concurrency => 2)")
        rows(pg_url, f"SELECT alkstore.enqueue_batch('{queue}', '[1, 2, 3]')")
        assert (
            rows(pg_url, f"SELECT limited FROM alkstore.claim('{queue}', 'w', 3)") == [(True,)] * 2
        )
    limits = [rows(shard, "TABLE alkstore.limits") for shard in shards]
    assert limits == [[(queue, 2, None, None)] for queue in QUEUES]
    usage = rows(pg_url, "TABLE alkstore.limit_usage ORDER BY queue")
    assert usage == [(queue, 2, True, "concurrency") for queue in sorted(QUEUES)]


def test_a_limit_on_the_wrong_shard_is_refused(shards: list[str], empty_pg_url: str) -> None:
    rows(shards[0], "SELECT alkstore.set_limit('a', 1)")
    with pytest.raises(RuntimeError, match="shard 0 holds 'a', which would be routed to a"):
        front.make(empty_pg_url, shards)


def test_a_notice_queue_must_be_on_the_shard_of_its_queue(pg_url: str, shards: list[str]) -> None:
    with alkstore.open(pg_url) as store:
        with pytest.raises(alkstore.InvalidOption, match="must be on the same shard"):
            store.queue("a").set_dead_notice("b")
        assert store.queue("a").set_dead_notice("d")
    settings = [rows(shard, "TABLE alkstore.queue_settings") for shard in shards]
    assert settings == [[], [("a", None, "d")]]


def test_a_tenant_is_routed_with_its_base_queue(pg_url: str, shards: list[str]) -> None:
    tenants = list("abcdefgh")
    by_name = f"SELECT alkstore_front.shard('a/tenant=' || t) FROM unnest(ARRAY{tenants}) t"
    assert set(rows(pg_url, by_name)) == {(0,), (1,)}
    with alkstore.open(pg_url) as store:
        queue = store.queue("a")
        for tenant in tenants:
            own = queue.tenant(tenant)
            own.enqueue(1)
            store.schedule(tenant, "@every 1h", own.name, 1)
            assert own.set_dead_notice("d")
            assert queue.set_dead_notice(own.name)
            with pytest.raises(alkstore.InvalidOption, match="must be on the same shard"):
                queue.set_dead_notice(f"b/tenant={tenant}")
        assert queue.active_tenants() == tenants
    counts = """
        SELECT (SELECT count(*) FROM alkstore.jobs), (SELECT count(*) FROM alkstore.schedules)"""
    assert [rows(shard, counts) for shard in shards] == [[(0, 0)], [(8, 8)]]
    assert rows(pg_url, "SELECT queue, ready, tenants FROM alkstore.queue_totals") == [("a", 8, 8)]


def test_streams_and_locks_are_routed_by_their_whole_name(pg_url: str, shards: list[str]) -> None:
    name = name_apart_from_its_base(pg_url)
    rows(pg_url, f"SELECT alkstore.publish('{name}', '1'), alkstore.acquire_lock('{name}', 'o', 9)")
    stored = "SELECT stream FROM alkstore.streams UNION ALL SELECT name FROM alkstore.locks"
    assert [rows(shard, stored) for shard in shards] == [[(name,), (name,)], []]


def name_apart_from_its_base(router: str) -> str:
    """Return a tenant's queue of "a", which is on shard 1, whose whole name selects shard 0."""
    names = "SELECT 'a/tenant=' || i AS name FROM generate_series(1, 20) i"
    return str(
        rows(router, f"SELECT * FROM ({names}) n WHERE alkstore_front.shard(name) = 0")[0][0]
    )


def test_a_new_router_refuses_a_tenant_on_the_wrong_shard(
    pg_url: str, shards: list[str], empty_pg_url: str
) -> None:
    name = name_apart_from_its_base(pg_url)
    rows(shards[0], f"SELECT alkstore.enqueue('{name}', '1')")
    with pytest.raises(RuntimeError, match=f"shard 0 holds '{name}', which would be routed to a"):
        front.make(empty_pg_url, shards)


def test_a_router_of_0_11_0_is_not_upgraded_while_a_tenant_is_on_the_wrong_shard(
    databases: Databases, empty_pg_url: str
) -> None:
    names = [databases.create(), databases.create()]
    shards = [databases.url(name) for name in names]
    install_router("0.11.0", empty_pg_url, *shards)
    queue = name_apart_from_its_base(empty_pg_url)
    [(job_id,)] = rows(empty_pg_url, f"SELECT alkstore.enqueue('{queue}', '1')")
    rows(empty_pg_url, f"SELECT alkstore.publish('{queue}', '1')")
    for shard in shards:
        alkstore.install(shard)
    with pytest.raises(RuntimeError, match=f"shard 0 holds '{queue}', which is now a tenant's"):
        front.make(empty_pg_url, shards)
    assert rows(empty_pg_url, f"SELECT alkstore.cancel('{queue}', {job_id})") == [(True,)]
    front.make(empty_pg_url, shards)
    assert rows(empty_pg_url, FACE) == rows(shards[0], FACE)
    for name in names:
        databases.drop(name)


def test_roles_on_a_router_of_0_11_0_can_serve_tenants(
    databases: Databases, empty_pg_url: str
) -> None:
    name = databases.create()
    shard = databases.url(name)
    install_router("0.11.0", empty_pg_url, shard)

    def upgrade() -> None:
        alkstore.install(shard)
        front.make(empty_pg_url, [shard])

    assert_roles_of_0_11_0_can_serve_tenants(empty_pg_url, upgrade)
    databases.drop(name)


def test_a_reader_of_activity_sees_tasks_after_an_upgrade(
    databases: Databases, empty_pg_url: str
) -> None:
    name = databases.create()
    shard = databases.url(name)
    install_router("0.14.0", empty_pg_url, shard)

    def upgrade() -> None:
        alkstore.install(shard)
        front.make(empty_pg_url, [shard])

    assert_a_reader_of_activity_sees_tasks(empty_pg_url, upgrade)
    databases.drop(name)


def test_a_status_is_found_without_its_queue(pg_url: str, shards: list[str]) -> None:
    front.make(pg_url, shards)  # assigns the ranges of IDs
    status = "SELECT queue, state FROM alkstore.get_status(NULL, {})"
    for queue in QUEUES:
        [(job_id,)] = rows(pg_url, f"SELECT alkstore.enqueue('{queue}', '1')")
        assert rows(pg_url, status.format(job_id)) == [(queue, "waiting")]
    assert rows(pg_url, status.format(9 * 10**14)) == [(None, "unknown")]


def test_a_batch_is_created_on_its_shard_and_runs_through_the_router(
    pg_url: str, shards: list[str]
) -> None:
    with alkstore.open(pg_url) as store, alkstore.open(shards[1]) as shard:
        queue = store.queue("a")
        parent, child = queue.enqueue_batch(["parent", "child"])
        with pytest.raises(alkstore.InvalidOption, match="a router does not support batches"):
            queue.add_children(parent, "a", [child])
        assert shard.queue("a").add_children(parent, "a", [child], always=True)
        assert [job.fail() for job in queue.claim_batch("w", 2)] == [True]
        assert queue.claim_one("w").children() == [(child, "a", "dead")]
    with psycopg.connect(pg_url) as connection:

        def select(query: str) -> list[tuple]:
            return connection.execute(f"SELECT {query}".encode()).fetchall()

        connection.execute("SET TRANSACTION READ ONLY")
        assert select(f"* FROM alkstore.get_parent('a', {child})") == [("a", parent, "started")]
        assert select(f"state, dead FROM alkstore.get_status('a', {parent})") == [("running", 1)]
        assert select(f"* FROM alkstore.get_child_results('a', {parent})") == []
        assert select(f"total, dead FROM alkstore.get_batch('a', {parent})") == [(1, 1)]
        connection.commit()
        assert select(f"* FROM alkstore.cancel_batch('a', {parent})") == [(1, True)]
        assert select("* FROM alkstore.batches") == []


def test_erase_tenant_is_done_only_when_every_shard_is(pg_url: str) -> None:
    with alkstore.open(pg_url) as store:
        for name, count in zip(QUEUES, (1, 5), strict=True):
            store.queue(name).tenant("t").enqueue_batch(list(range(count)))
            store.queue(name).tenant("other").enqueue(0)
    steps = [rows(pg_url, "SELECT * FROM alkstore.erase_tenant('t', 4)") for _ in range(2)]
    assert steps == [[(4, False)], [(2, True)]]
    left = rows(pg_url, "SELECT queue, tenant FROM alkstore.live_job_details ORDER BY queue")
    assert left == [("a", "other"), ("b", "other")]


def test_erase_tenant_scans_each_shard_once(pg_url: str) -> None:
    """The shards need two and three calls, of which one covers both."""
    with alkstore.open(pg_url) as store:
        for name, count in zip(QUEUES, (3000, 5000), strict=True):
            store.queue(name).enqueue_batch([0] * count)
            store.queue(name).tenant("t").enqueue(0)
    steps = [rows(pg_url, "SELECT * FROM alkstore.erase_tenant('t', 100)") for _ in range(4)]
    assert steps == [[(0, False)], [(1, False)], [(0, False)], [(1, True)]]
    assert rows(pg_url, "TABLE alkstore_front.erasure") == []


def test_only_a_freed_shared_slot_wakes_the_base_queue(pg_url: str) -> None:
    rows(pg_url, "SELECT alkstore.enqueue_batch('b/tenant=t', '[1, 2, 3]')")
    rows(pg_url, "SELECT alkstore.claim('b/tenant=t', 'w', 3)")
    with closing(Listener(pg_url, "b")) as listener:
        for call, wakes in (
            ("ack('b/tenant=t', 1, 1)", []),
            ("set_shared_limit('b', 2)", ["b"]),
            ("ack('b/tenant=t', 2, 1)", ["b"]),
            ("settle_batch('b/tenant=t', '{3}', '{1}')", ["b"]),
        ):
            rows(pg_url, f"SELECT alkstore.{call}")
            assert (call, listener.wakes()) == (call, wakes)


def test_a_changed_limit_and_a_freed_slot_wake_workers(pg_url: str) -> None:
    clock = Clock(pg_url)
    rows(pg_url, "SELECT alkstore.enqueue_batch('b', '[1, 2]', expires_s => 5)")
    rows(pg_url, "SELECT alkstore.claim('b', 'w', 2)")
    with closing(Listener(pg_url, "b")) as listener:
        for call, wakes in (
            ("set_limit('b', 2)", ["b"]),
            ("set_limit('b', 2)", []),
            ("release('b', 1, 1, 60)", ["b"]),
            ("sweep_expired('b')", []),
        ):
            rows(pg_url, f"SELECT alkstore.{call}")
            assert (call, listener.wakes()) == (call, wakes)
        clock.advance(6)
        rows(pg_url, "SELECT alkstore.sweep_expired('b', 10)")
        assert listener.wakes() == ["b"]


@pytest.mark.parametrize("name", QUEUES)
@pytest.mark.parametrize("prefix", ["", "outbox_"], ids=["queue", "outbox"])
def test_a_batch_is_claimed_found_and_settled_on_its_shard(
    pg_url: str, prefix: str, name: str
) -> None:
    queue = f"__alkstore_outbox_{name}" if prefix else name
    enqueue = f"SELECT alkstore.{prefix}enqueue('{name}', '1', max_attempts => 1)"
    first, second, _ = (rows(pg_url, enqueue)[0][0] for _ in range(3))
    claim = f"""
        SELECT job_id, queue, stopped_by
        FROM alkstore.{prefix}claim_with_capacity('{name}', 'w', 3, 2, false, 'i', 1)"""
    jobs = [(first, queue, None), (second, queue, None)]
    assert rows(pg_url, claim) == [*jobs, (None, queue, "capacity")]
    assert rows(pg_url, claim) == [(None, queue, "duplicate")]
    find = f"SELECT job_id FROM alkstore.find_claims('{queue}', 'i', 1)"
    assert rows(pg_url, find) == [(first,), (second,)]
    settle = f"""
        SELECT * FROM alkstore.settle_batch(
          '{queue}', '{{{second}, {first}, 0}}', '{{1, 1, 1}}', '{{fail, NULL, retry}}',
          '{{"a, \\"b\\"", NULL, NULL}}', '{{NULL, NULL, 5}}')"""
    results = [(second, 1, "accepted"), (first, 1, "accepted"), (0, 1, "rejected")]
    assert rows(pg_url, settle) == results
    assert rows(pg_url, find) == []
    assert rows(pg_url, "SELECT job_id, last_error FROM alkstore.dead_jobs") == [(second, 'a, "b"')]


def test_locks_on_a_shard_are_reported_through_the_router(pg_url: str, shards: list[str]) -> None:
    rows(pg_url, "SELECT alkstore.set_limit('b', 9), alkstore.enqueue_batch('b', '[1, 2, 3]')")
    rows(pg_url, "SELECT alkstore.claim('b', 'w')")
    with psycopg.connect(shards[0]) as other:
        other.execute("SELECT alkstore.heartbeat('b', 1, 1)")
        other.execute("SELECT alkstore.claim_with_capacity('b', 'w', 1, 1, true, 'i', 1)")
        settle = "SELECT result FROM alkstore.settle_batch('b', '{1}', '{1}')"
        claim = "SELECT stopped_by FROM alkstore.claim_with_capacity('b', 'w')"
        assert [rows(pg_url, call) for call in (settle, claim)] == [[("locked",)]] * 2
        with pytest.raises(psycopg.errors.LockNotAvailable):
            rows(pg_url, "SELECT alkstore.find_claims('b', 'i', 1)")
    assert rows(pg_url, "SELECT job_id FROM alkstore.find_claims('b', 'i', 1)") == [(2,)]


def test_settle_batch_wakes_workers_unless_it_has_only_heartbeats(pg_url: str) -> None:
    rows(pg_url, "SELECT alkstore.enqueue_batch('b', '[1, 2, 3, 4]')")
    with closing(Listener(pg_url, "b")) as listener:
        for call, wakes in (
            ("claim_with_capacity('b', 'w', 4, instance => 'i', request => 1)", []),
            ("find_claims('b', 'i', 1)", []),
            ("settle_batch('b', '{}', '{}')", []),
            ("settle_batch('b', '{1, 2}', '{1, 1}', '{heartbeat, heartbeat}')", []),
            ("settle_batch('b', '{1}', '{1}')", ["b"]),
            ("settle_batch('b', '{2, 3}', '{1, 1}', '{NULL, heartbeat}')", ["b"]),
            ("settle_batch('b', '{3, 4}', '{1, 1}', '{heartbeat, release}')", ["b"]),
        ):
            rows(pg_url, f"SELECT alkstore.{call}")
            assert (call, listener.wakes()) == (call, wakes)


def install_router(release: str, router: str, *shards: str) -> None:
    for shard in shards:
        rows(shard, releases.installer(release, "postgres"))
    front.configure_shards(router, list(shards))
    generator = releases.unpacked(release) / "alkstore/sql/postgres/front.sql"
    front.psql(router, front.psql(shards[0], f"\\i '{generator}'"))
    use_every_feature(shards[0])  # last, because a new router refuses queues on the wrong shard


def test_roles_on_a_router_of_0_8_1_gain_only_the_calls_that_replace_theirs(
    databases: Databases, empty_pg_url: str
) -> None:
    name = databases.create()
    shard = databases.url(name)
    install_router("0.8.1", empty_pg_url, shard)
    alkstore.install(shard)
    assert_roles_of_0_8_1_gain_the_new_calls(
        empty_pg_url, lambda: front.make(empty_pg_url, [shard])
    )
    assert rows(empty_pg_url, FACE) == rows(shard, FACE)
    databases.drop(name)


def test_a_claim_through_a_router_of_0_10_0_is_recorded(
    databases: Databases, empty_pg_url: str
) -> None:
    name = databases.create()
    shard = databases.url(name)
    install_router("0.10.0", empty_pg_url, shard)
    alkstore.install(shard)
    assert_a_claim_of_0_10_0_is_recorded(empty_pg_url, lambda: front.make(empty_pg_url, [shard]))
    assert rows(empty_pg_url, FACE) == rows(shard, FACE)
    databases.drop(name)


def test_a_role_on_a_router_of_0_9_0_can_keep_calendars(
    databases: Databases, empty_pg_url: str
) -> None:
    name = databases.create()
    shard = databases.url(name)
    install_router("0.9.0", empty_pg_url, shard)
    alkstore.install(shard)
    assert_a_role_of_0_9_0_can_keep_calendars(
        empty_pg_url, lambda: front.make(empty_pg_url, [shard])
    )
    assert rows(empty_pg_url, FACE) == rows(shard, FACE)
    databases.drop(name)


def test_a_router_of_0_20_0_keeps_its_placement(shards, databases, empty_pg_url):
    old_shard = databases.url(name := databases.create())
    rows(old_shard, releases.installer("0.20.0", "postgres"))
    front.configure_shards(empty_pg_url, shards)
    generator = releases.unpacked("0.20.0") / "alkstore/sql/postgres/front.sql"
    front.psql(empty_pg_url, front.psql(old_shard, f"\\i '{generator}'"))
    databases.drop(name)
    spread = "SELECT alkstore_front.spread_tenants('b')"
    routes = """
        SELECT alkstore_front.queue_shard(base || '/tenant=' || i)
        FROM unnest('{a,b}'::text[]) base, generate_series(1, 50) i"""
    rows(empty_pg_url, spread)
    before = rows(empty_pg_url, routes)
    front.make(empty_pg_url, shards)
    assert rows(empty_pg_url, "SELECT finding FROM alkstore.doctor WHERE subject = 'b'") == []
    assert rows(empty_pg_url, spread) == [(False,)]
    assert rows(empty_pg_url, routes) == before


def test_a_router_of_an_older_release_is_upgraded(databases: Databases, empty_pg_url: str) -> None:
    name = databases.create()
    shard = databases.url(name)
    install_router("0.7.0", empty_pg_url, shard)  # the last release without limits
    with closing(Roles(empty_pg_url)) as roles:
        granted = {kind: roles.create(kind) for kind in KINDS if kind != "application"}
        operator, by_hand = granted["operator"], roles.create()
        grants = """
            GRANT USAGE ON SCHEMA alkstore TO "{0}";
            GRANT EXECUTE ON FUNCTION alkstore.claim, alkstore.release, alkstore.pause TO "{0}\""""
        roles.owner.execute(grants.format(conninfo_to_dict(by_hand)["user"]))
        rows(operator, "SELECT alkstore.enqueue('q', '1')")
        alkstore.install(shard)
        released = "SELECT alkstore.release(queue, job_id, attempt) FROM alkstore.claim('q', 'w')"
        assert rows(operator, released) == [(True,)]  # the old router still works
        front.make(empty_pg_url, [shard])
        assert rows(empty_pg_url, FACE) == rows(shard, FACE)
        for kind, url in granted.items():
            assert rights(roles.owner, url) == rights(roles.owner, roles.create(kind)), kind
        assert (
            rights(roles.owner, by_hand)
            == {"USAGE", "claim", "release", "pause"} | LIMIT_VIEWS | CLAIM_CALLS
        )
        assert rows(operator, "SELECT alkstore.set_limit('q', 1)") == [(True,)]
        claim = "SELECT job_id, attempt, counted_attempt, limited FROM alkstore.claim('q', 'w')"
        assert rows(operator, claim) == [(1, 2, 1, True)]
        assert rows(by_hand, "SELECT alkstore.release('q', 1, 2, 60)") == [(True,)]
        assert rows(operator, "SELECT alkstore.trim_stream('s', n => 5)") == [(0,)]
        assert rows(operator, "SELECT * FROM alkstore.sweep_expired('q', 5)") == [(0, 0)]
    with psycopg.connect(empty_pg_url, autocommit=True) as connection:
        make_every_call(connection)
    databases.drop(name)


def test_a_router_is_complete_and_reports_what_a_shard_lacks(
    pg_url: str, shards: list[str]
) -> None:
    with psycopg.connect(shards[1], autocommit=True) as connection:
        connection.execute("DROP INDEX alkstore._job_due")
    assert not alkstore.install(pg_url)
    alkstore.open(pg_url).close()
    missing = "SELECT subject, detail FROM alkstore.doctor WHERE finding = 'missing objects'"
    assert rows(pg_url, missing) == [("index", "_job_due")]
