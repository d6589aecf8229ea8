"""The SQL calls and views of a queue whose tenants are spread over a router's shards."""

import re
import subprocess
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from typing import Any

import psycopg
import pytest
from psycopg.errors import ConnectionFailure, ObjectNotInPrerequisiteState

import alkstore
from tests.harness import front
from tests.harness.front import rows
from tests.python.helpers.clock import Clock
from tests.python.helpers.outage import outage
from tests.python.helpers.roles import Roles
from tests.python.helpers.sample_calls import SAMPLES
from tests.python.helpers.waiting import until

Select = Callable[[str], list[Any]]

TENANTS = NEAR, FAR = "b/tenant=x", "b/tenant=v"  # on shard 0, which is the home of b, and on 1
NOTICES = "b/tenant=__alkstore_notices"
SPREAD = "alkstore_front.spread_tenants('b')"
GATHER = "alkstore_front.gather_tenants('b')"
SETTINGS = (
    f"pause('b'), set_history('b', 60), set_dead_notice('b', '{NOTICES}'),"
    " set_limit('b/tenant=', 2, 3, 4)"
)
STORED = """
    SELECT paused, history_s, notice_queue, concurrency, rate, per_s FROM alkstore.queue_stats
    FULL JOIN alkstore.queue_settings ON true FULL JOIN alkstore.limits ON true"""


@contextmanager
def session(url: str, warnings: list[Any] | None = None) -> Iterator[Select]:
    with psycopg.connect(url, autocommit=True, options="-csearch_path=alkstore") as connection:
        if warnings is not None:
            connection.add_notice_handler(lambda notice: warnings.append(notice.message_primary))
        yield lambda sql: connection.execute(f"SELECT {sql}").fetchall()


@pytest.fixture
def select(pg_url: str) -> Iterator[Select]:
    with session(pg_url) as select:
        yield select


@pytest.fixture
def shards(pg_url: str) -> list[str]:
    return front.shards_of(pg_url)


def kill_a_job(select: Select, queue: str) -> None:
    select(f"enqueue('{queue}', '1')")
    select(f"fail(queue, job_id, attempt, 'e') FROM claim('{queue}', 'w')")


EACH = "FROM generate_series(1, 8) i, concat('b/tenant=', i) q"
STEPS = [
    SETTINGS,
    SETTINGS,
    f"count(enqueue(q, '1')) {EACH}, generate_series(1, 4)",
    "enqueue('b', '1') > 0, enqueue('a/tenant=1', '1') > 0, set_limit('b/tenant=1', 1)",
    f"count(*) {EACH}, claim(q, 'w')",
    "resume('b'), resume('b'), pause('b/tenant=3'), set_limit('b/tenant=', 2)",
    "active_tenants('b', 'b/tenant=1', 4)",
    f"q, count(*) {EACH}, claim(q, 'w', 9) GROUP BY 1 ORDER BY 1",
    "check_in('w', 'b', 4, 1, 5, 6, 7, '{1, 2}', '{3}'), check_in('v', 'b', 1)",
    "count(fail(queue, job_id, attempts, 'e')) FROM jobs WHERE state = 'processing'",
    f"active_tenants('b'), next_due('{NOTICES}')",
    "is_notice(queue, job_id), (get_status(queue, job_id)).state FROM jobs ORDER BY 1, 2",
    f"pause('{NOTICES}'), (SELECT count(*) FROM claim('{NOTICES}', 'w'))",
    "purge_history('b', 0, 5) FROM generate_series(1, 4)",
    f"schedule(q, '@every 60s', q, '1'), enqueue(q, '1', expires_s => 1) > 0 {EACH}",
    61,
    "name, queue FROM fire_schedules()",
    "sweep_expired('b', 3) FROM generate_series(1, 4)",
    f"schedule('s', '@every 60s', q, '1') {EACH}",
    61,
    "sweep_expired('b')",
    "(erase_tenant(i::text)).done FROM generate_series(1, 4) i",
    "set_history('b'), set_dead_notice('b'), set_limit('b/tenant='), set_shared_limit('b')",
]


def test_a_spread_queue_behaves_as_in_a_single_database(
    pg_url: str, empty_pg_url: str, select: Select, shards: list[str]
) -> None:
    alkstore.install(empty_pg_url)
    clocks = Clock(pg_url), Clock(empty_pg_url)
    select(SPREAD)
    views = select("viewname FROM pg_views WHERE schemaname = 'alkstore' AND viewname <> 'doctor'")
    # Job IDs differ, and a notice has one in its payload.
    contents = ", ".join(
        f"ARRAY(SELECT to_jsonb(v) - 'job_id' - 'last_job_id' - 'payload' FROM {name} v ORDER BY 1)"
        for (name,) in views
        if not name.startswith("_jobs_by")
    )
    findings = "severity, finding FROM doctor WHERE subject = 'b'"
    with session(empty_pg_url) as single:
        for step in STEPS:
            if isinstance(step, int):
                for clock in clocks:
                    clock.advance(step)
                continue
            assert select(step) == single(step), step
            for actual, expected in zip(*select(contents), *single(contents), strict=True):
                assert actual == expected, step
        assert select(findings) == single(findings) != []
    assert all(rows(shard, "SELECT 1 FROM alkstore.dead_jobs") for shard in shards)


@pytest.mark.parametrize("is_spread", [False, True])
def test_every_call_accepts_text_that_has_a_collation(pg_url, select, is_spread):
    """The router's own functions compare names too, and it must not garble an error."""
    with psycopg.connect(pg_url, autocommit=True) as connection:
        connection.execute("""
            CREATE COLLATION public.ci (provider = icu, locale = 'und', deterministic = false);
            CREATE DOMAIN public.word AS text COLLATE public.ci""")

    def error_of(call):
        try:
            select(call)
        except psycopg.Error as error:
            return error.diag.message_primary

    if is_spread:
        select("alkstore_front.spread_tenants('q'::public.word)")
        select("alkstore_front.queue_shard('q/tenant=t'::public.word)")
        select("alkstore_front.move_tenant('q/tenant=t'::public.word, 1)")
    calls = [sample.calls[0].replace("'{q}'", "ARRAY['q']") for sample in SAMPLES.values()]
    for call in [*calls, "enqueue('', '0')"]:
        assert error_of(re.sub("'[^']*'", r"\g<0>::public.word", call, count=1)) == error_of(call)


def test_only_the_tenants_of_a_spread_queue_leave_its_shard(select: Select) -> None:
    assert select(f"{SPREAD}, {SPREAD}") == [(True, False)]
    assert select("queue FROM alkstore_front.spread_queues") == [("b",)]
    counts = (
        "count(*) FROM generate_series(1, 100) i, {}('{}/tenant=' || i, '1') id GROUP BY id > 1e14"
    )
    assert len(select(counts.format("enqueue", "b"))) == 2
    assert select(counts.format("enqueue", "a")) == [(100,)]
    assert select(counts.format("outbox_enqueue", "b")) == [(100,)]


def test_settings_are_copied_and_removed_again(select: Select, shards: list[str]) -> None:
    select(f"{SETTINGS}, {SPREAD}")
    settings = [(True, 60, NOTICES, 2, 3, 4)]
    assert [rows(shard, STORED) for shard in shards] == [settings, settings]
    [(job_id,)] = select(f"enqueue('{FAR}', '1')")
    with pytest.raises(ObjectNotInPrerequisiteState, match=f"shard 1 holds jobs of '{FAR}'"):
        select(GATHER)
    select(f"cancel('{FAR}', {job_id}), purge_history('b', 0)")
    assert select(f"{GATHER}, {GATHER}") == [(True, False)]
    assert [rows(shard, STORED) for shard in shards] == [settings, []]


def test_a_tenant_with_any_data_stays_on_its_shard(select: Select) -> None:
    select(f"set_history('b', 60), schedule('near', '@every 1h', '{NEAR}', '1')")
    names = "q FROM generate_series(1, 40) i, concat('b/tenant=', i) q"
    far = [name for (name,) in select(f"{names} WHERE alkstore_front.shard(q) = 1")]
    calls = [
        "enqueue('{0}', '1')",
        "cancel('{0}', enqueue('{0}', '1'))",
        "schedule('s', '@every 1h', '{0}', '1')",
        "pause('{0}')",
        "set_limit('{0}', 1)",
        "set_history('{0}', 1)",
        f"set_dead_notice('{NEAR}', '{{0}}')",
    ]
    for call, queue in zip(calls, far, strict=False):
        select(call.format(queue))
    select("set_history('b')")
    kill_a_job(select, far[len(calls)])
    select(SPREAD)
    moved = select(f"{names} WHERE alkstore_front.queue_shard(q) = 1")
    assert [name for (name,) in moved] == far[len(calls) + 1 :] != []


def test_a_queue_is_not_spread_if_a_setting_cannot_hold(select: Select, shards: list[str]) -> None:
    for call, reason, undo in [
        ("set_shared_limit('b', 1)", "a shared limit", "set_shared_limit('b')"),
        ("set_limit('b', 1)", "has a limit", "set_limit('b')"),
        (f"set_limit('{NOTICES}', 1)", "has a limit", f"set_limit('{NOTICES}')"),
        ("set_dead_notice('b', 'b')", "sends its notices", "set_dead_notice('b')"),
    ]:
        select(call)
        with pytest.raises(ObjectNotInPrerequisiteState, match=reason):
            select(SPREAD)
        select(undo)
    assert rows(shards[1], STORED) == []
    assert select(SPREAD) == [(True,)]


def test_a_limit_from_before_0_33_0_can_be_repeated_and_is_reported(
    select: Select, shards: list[str]
) -> None:
    select(SPREAD)
    rows(shards[0], "SELECT alkstore.set_limit('b', rate => 2)")
    findings = "subject, detail FROM doctor WHERE finding = 'shards disagree'"
    assert select(findings) == [("b", "the queue's limit covers only the jobs on its home shard")]
    assert select("set_limit('b', rate => 2), set_limit('b')") == [(False, True)]
    assert select(findings) == []


def test_invalid_calls_are_refused(select: Select, roles: Roles) -> None:
    select(SPREAD)
    for call, error in {
        "set_shared_limit('b', rate => 1)": "cannot share a limit",
        "set_limit('b', rate => 1)": "cannot share a limit",
        f"set_limit('{NOTICES}', 1)": "cannot share a limit",
        "set_dead_notice('b', 'b')": r"cannot send notices.*\n.*spread_notices\('b'\)",
        f"set_dead_notice('{FAR}', 'b')": "same shard",
        "sweep_expired('b', 0)": "n must",
        "active_tenants('b', n => 0)": "n must",
        "purge_history('b', NULL)": "required",
        "set_history('b', 0)": "keep_s",
        f"settle_batch('{NOTICES}', '{{}}', '{{1}}')": "",
        "alkstore_front.spread_tenants(NULL)": "1 to 255",
        "alkstore_front.spread_tenants('__alkstore_outbox_b')": "reserved",
        f"alkstore_front.spread_tenants('{FAR}')": "base queue",
    }.items():
        with pytest.raises(psycopg.Error, match=f"^invalid_.*{error}"):
            select(call)
    with session(roles.create("operator")) as operator:
        operator(f"{SETTINGS}, purge_history('b', 0), (SELECT count(*) FROM doctor, queue_totals)")
        with pytest.raises(psycopg.errors.InsufficientPrivilege):
            operator(GATHER)


def test_a_notice_queue_is_spread_and_gathered(select: Select) -> None:
    spread, gather = "alkstore_front.spread_notices('a')", "alkstore_front.gather_tenants('a')"
    select("set_limit('a', 1)")
    with pytest.raises(ObjectNotInPrerequisiteState, match="'a' has a limit"):
        select(spread)
    select("set_limit('a')")
    again = f"alkstore_front.spread_tenants('a'), {spread}"
    assert select(f"{again}, {SPREAD}, {again}") == [(True, True, True, False, False)]
    with pytest.raises(psycopg.Error, match="cannot share a limit"):
        select("set_limit('a', 1)")
    select("set_dead_notice('b', 'a')")
    kill_a_job(select, NEAR)
    with pytest.raises(ObjectNotInPrerequisiteState, match="shard 0 holds jobs of 'a'"):
        select(gather)
    select("ack(queue, job_id, 1) FROM claim('a', 'w')")
    with pytest.raises(ObjectNotInPrerequisiteState, match="'b' sends its notices to 'a'"):
        select(gather)
    assert select(f"set_dead_notice('b'), {gather}, set_limit('a', 1)") == [(True, True, True)]


@pytest.mark.parametrize("notices", [NOTICES, "a"])
def test_notices_are_claimed_and_settled_on_every_shard(select: Select, notices: str) -> None:
    select(f"{SPREAD}, alkstore_front.spread_notices('a'), set_dead_notice('b', '{notices}')")
    for queue in TENANTS:
        kill_a_job(select, queue)
    ids = []
    for request in (1, 2):
        claim = f"claim_with_key_prefetch('{notices}', 'w', instance => 'i', request => {request})"
        [(job_id,)] = select(f"job_id FROM {claim}")
        assert select(f"job_id FROM find_claims('{notices}', 'i', {request})") == [(job_id,)]
        ids.append(job_id)
    ids = [max(ids), 9 * 10**14, min(ids)]
    claims = f"'{notices}', ARRAY{ids}, '{{1, 1, 1}}'"
    results = select(f"job_id, result FROM settle_batch({claims}, ARRAY{['heartbeat'] * 3})")
    assert results == list(zip(ids, ["accepted", "rejected", "accepted"], strict=True))
    assert select(f"ack_batch({claims})") == [(2,)]
    select(f"set_history('{notices}', 60)")
    results = select(f"job_id, result FROM ack_with_results({claims}, '{{7, 8, 9}}')")
    assert sorted(results) == [(job_id, "rejected") for job_id in sorted(ids)]


@pytest.mark.parametrize("down", [0, 1])
def test_the_other_tenants_run_while_a_shard_is_down(
    pg_url: str, shards: list[str], down: int
) -> None:
    Clock(pg_url)
    warnings: list[str] = []
    queue = TENANTS[1 - down]
    check_in = "check_in('w', 'b', 1, done => 1, took => '{1}')"
    with session(pg_url, warnings) as select:
        select(f"{SPREAD}, set_dead_notice('b', '{NOTICES}'), {check_in}")
        select(f"enqueue('{NEAR}', '1'), enqueue('{FAR}', '1')")
        with outage(shards[down]):
            assert select("active_tenants('b')") == [(queue,)]
            assert f"shard {down} is unreachable" in warnings[-1]
            kill_a_job(select, queue)
            for name in (queue, NOTICES):
                assert select(f"ack(queue, job_id, 1) FROM claim('{name}', 'w')") == [(True,)]
            select(f"sweep_expired('b'), {check_in}")
            for call in ("pause('b')", "fire_schedules('s')", "purge_history('b', 0)", SPREAD):
                with pytest.raises(ConnectionFailure):
                    select(call)
            with outage(shards[1 - down]), pytest.raises(ConnectionFailure):
                select("active_tenants('b')")
    with session(pg_url) as select:
        assert select("active_tenants('b')") == [(TENANTS[down],)]
        assert select("paused FROM queue_totals") == [(False,)]
        assert select("workers, done, took FROM activity") == [(1, 2, [2])]


def test_a_tenant_with_only_an_idempotency_key_stays_on_its_shard(select):
    enqueue = f"* FROM enqueue_once('{FAR}', 'k', '1')"
    [(job_id, _)] = select(enqueue)
    select(f"cancel('{FAR}', {job_id})")
    select(SPREAD)
    assert select(enqueue) == [(job_id, False)]


def test_claim_next_and_ack_jobs_cover_all_shards(select):
    select(f"{SPREAD}, enqueue_batch('{NEAR}', '[1, 2]'), enqueue_batch('{FAR}', '[3, 4]')")
    claimed = []
    for request in (1, 2):
        jobs = select(f"queue, job_id FROM claim_next('b', 'w', 9, 9, true, 'i', {request})")
        assert select(f"queue, job_id FROM find_claims('b', 'i', {request})") == jobs
        claimed += jobs
    assert select("* FROM claim_next('b', 'w')") == []
    queues, ids = map(list, zip(*claimed[::2], *claimed[1::2], strict=True))
    acks = select(f"job_id, result FROM ack_jobs(ARRAY{queues}, ARRAY{ids}, ARRAY[1, 2, 1, 1])")
    assert acks == [*zip(ids, ["accepted", "rejected", "accepted", "accepted"], strict=True)]
    assert select("job_id FROM jobs") == [(ids[1],)]
    with pytest.raises(psycopg.Error, match="invalid_option"):
        select(f"ack_jobs(ARRAY{queues}, ARRAY{ids}, ARRAY[1])")


@pytest.mark.parametrize("down", [0, 1])
def test_claim_next_skips_a_shard_that_is_down(select, shards, down):
    select(f"{SPREAD}, enqueue('{NEAR}', '1'), enqueue('{FAR}', '1')")
    claim = "queue FROM claim_next('b', 'w', 9)"
    with outage(shards[down]):
        assert (select(claim), select(claim)) == ([(TENANTS[1 - down],)], [])
        with outage(shards[1 - down]), pytest.raises(ConnectionFailure):
            select(claim)


def test_claim_next_returns_to_the_shard_of_a_job_that_must_run_alone(pg_url, select):
    clock = Clock(pg_url)
    select(f"{SPREAD}, enqueue('{FAR}', '1', max_attempts => 2, visibility_timeout_s => 1)")
    select("claim_next('b', 'w')")
    clock.advance(2)
    for _ in range(10):
        assert select("stopped_by FROM claim_next('b', 'w', idle => false)") == [("alone",)]
        select(f"enqueue('{NEAR}', '1')")
    assert select("queue, alone FROM claim_next('b', 'w', 9)") == [(FAR, True)]


def test_claim_next_does_not_deliver_the_job_of_a_misplaced_tenant(select, shards):
    select(SPREAD)
    rows(shards[0], f"SELECT alkstore.enqueue('{FAR}', '1')")
    assert select("job_id, stopped_by FROM claim_next('b', 'w')") == [(None, "more")]
    assert select("* FROM claim_next('b', 'w')") == []
    assert rows(shards[0], "SELECT attempts - released FROM alkstore._job") == [(0,)]


def test_a_shard_that_timed_out_is_skipped_for_a_while(select: Select, shards: list[str]) -> None:
    select(f"{SPREAD}, enqueue('{NEAR}', '1'), enqueue('{FAR}', '1')")
    slow_failure = """
        CREATE OR REPLACE FUNCTION alkstore.sweep_expired(
          queue text, n bigint, OUT expired bigint, OUT pruned bigint) LANGUAGE plpgsql
        AS 'BEGIN PERFORM pg_sleep(1.01); RAISE connection_failure; END'"""
    rows(shards[1], slow_failure)
    select("sweep_expired('b')")
    assert select("active_tenants('b')") == [(NEAR,)]


def test_spreading_waits_for_calls_in_flight(pg_url: str, select: Select) -> None:
    with ThreadPoolExecutor() as pool, psycopg.connect(pg_url) as producer:
        producer.execute(f"SELECT alkstore.enqueue('{NEAR}', '1')")
        patient = "ALTER FUNCTION alkstore_front.place_tenants SET lock_timeout = '1min'"
        rows(pg_url, patient)
        spreading = pool.submit(select, SPREAD)
        waiting = "SELECT FROM pg_locks WHERE pg_backend_pid() = ANY (pg_blocking_pids(pid))"
        until(lambda: producer.execute(waiting).rowcount)
        producer.execute(f"SELECT alkstore.enqueue('{FAR}', '1')")
    assert spreading.result() == [(True,)]
    assert select(f"job_id FROM claim('{FAR}', 'w')") == [(2,)]


def test_an_old_snapshot_uses_the_new_placement(pg_url: str, select: Select) -> None:
    shard = f"SELECT alkstore_front.queue_shard('{FAR}')"
    with psycopg.connect(pg_url, autocommit=True) as old:
        for _ in range(8):  # enough to cache the plans
            assert old.execute(shard).fetchall() == [(0,)]
        old.execute("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1")
        select(SPREAD)
        assert old.execute(shard).fetchall() == [(1,)]


def test_a_new_shard_gets_the_settings(shards: list[str], empty_pg_url: str) -> None:
    front.make(empty_pg_url, shards[:1])
    with session(empty_pg_url) as select:
        select(f"{SPREAD}, {SETTINGS}")
    front.make(empty_pg_url, shards)
    assert rows(shards[1], STORED) == rows(shards[0], STORED) != []


def test_a_dump_keeps_the_placement(pg_url: str, empty_pg_url: str, select: Select) -> None:
    select(f"{SPREAD}, enqueue('{FAR}', '1')")
    front.psql(empty_pg_url, subprocess.check_output(["pg_dump", pg_url], text=True))
    assert rows(empty_pg_url, f"SELECT queue FROM alkstore.claim('{FAR}', 'w')") == [(FAR,)]


def test_doctor_reports_changes_that_bypassed_the_router(
    pg_url: str, select: Select, shards: list[str]
) -> None:
    select(SPREAD)
    rows(shards[1], f"SELECT alkstore.set_history('b', 1), alkstore.enqueue('{NEAR}', '1')")
    findings = "finding, remedy FROM doctor WHERE subject = 'b'"
    rows(pg_url, dict(select(findings))["shards disagree"])
    assert list(dict(select(findings))) == ["misplaced tenant"]
