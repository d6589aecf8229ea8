"""Calls and workers while Citus moves the job tables to another node.

`make test-citus` needs two nodes with wal_level = logical for these.
"""

import threading
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest

import alkstore
from tests.python.helpers.every_call import make_every_call
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import running
from tests.python.sql.citus_cluster import open_cluster
from tools.lint.citus import MOVED

pytestmark = pytest.mark.slow
in_both_modes = pytest.mark.parametrize("mode", ["block_writes", "auto"])

# Calls that prepare a test. The first job gets the ID 101.
JOBS = "enqueue_batch('q', '[1, 2, 3]')"
SERIAL = "enqueue_batch('q', '[1, 2, 3]', serial_key => 'k')"
UNIQUE = "enqueue('q', '1', unique_key => 'u')"
CLAIM = "claim('q', 'w', 3)"
HISTORY = "set_history('q', 600)"
CHILDREN = "add_children('q', 101, 'q', '{102, 103}')"
FAIL = "fail('q', 101, 1)"
SCHEDULE = "set_schedule('s', '@every 1h', 'q', '1', catch_up => 'latest', serial_key => 'k')"
LATER = "advance_clock()"

CLAIMED = f"job_id, attempt FROM {CLAIM}"
ACCEPTED = "job_id FROM settle_batch('q', {}) WHERE result = 'accepted'"
# Two calls that skip locked jobs can split them. With a row for each job, only the total matters.
PER_JOB = "true FROM generate_series(1, {})"
# The preparation, and the query that meets the move.
CASES = {
    "enqueue": ([], "enqueue('q', '1') > 0"),
    "enqueue_batch": ([], f"count(*) FROM {JOBS}"),
    "enqueue with a key": ([], f"{UNIQUE} IS NULL"),
    "claim": ([JOBS], CLAIMED),
    "claim of lapsed jobs": ([HISTORY, JOBS, CLAIM, LATER], CLAIMED),
    "claim of a unique job": ([UNIQUE], CLAIMED),
    "claim of a serial job": ([SERIAL], CLAIMED),
    "claim of a parent": ([JOBS, CHILDREN, CLAIM, "ack_batch('q', '{102, 103}')"], CLAIMED),
    "claim with a limit": (["set_limit('q', 2)", JOBS], CLAIMED),
    "settle_batch": ([JOBS, CLAIM], ACCEPTED.format("'{101, 102}', '{1, 1}'")),
    "settle_batch with a gap": ([JOBS, CLAIM], ACCEPTED.format("'{101, 103}', '{1, 1}'")),
    "settle_batch of a serial job": ([SERIAL, CLAIM], ACCEPTED.format("'{101}', '{1}'")),
    "settle_batch of retries": (
        [JOBS, CLAIM],
        ACCEPTED.format("'{101, 102, 103}', '{1, 1, 1}', '{retry, retry, retry}'"),
    ),
    "settle_batch of a retry": ([JOBS, CLAIM], ACCEPTED.format("'{101}', '{1}', '{retry}'")),
    "settle_batch of a decline": (
        ["set_limit('q', rate => 2)", JOBS, CLAIM],
        ACCEPTED.format("'{101}', '{1}', '{decline}', '{no task}', '{60}'"),
    ),
    "claim_job": (
        [HISTORY, "set_limit('q', 2)", SERIAL],
        "job_id, attempt FROM claim_job('q', 101, 'w')",
    ),
    "end_claims": ([JOBS, CLAIM], PER_JOB.format("end_claims('q', 'w')")),
    "recover_claims": (
        [JOBS, CLAIM],
        PER_JOB.format("recover_claims('q', 'w', except_ids => '{101}')"),
    ),
    "ack": ([HISTORY, JOBS, CLAIM], "ack('q', 101, 1)"),
    "claim_next": ([JOBS, "enqueue('q/tenant=a', '0')"], "job_id FROM claim_next('q', 'w')"),
    "ack_jobs": (
        [HISTORY, JOBS, CLAIM],
        "job_id FROM ack_jobs('{q}', '{101}', '{1}', '{7}') WHERE result = 'accepted'",
    ),
    "ack_batch": ([HISTORY, JOBS, CLAIM], "ack_batch('q', '{101, 102}')"),
    "ack_with_results": (
        [HISTORY, JOBS, CLAIM],
        "job_id FROM ack_with_results('q', '{101}', '{1}', '{7}') WHERE result = 'accepted'",
    ),
    "retry": ([JOBS, CLAIM], "retry('q', 101, 1)"),
    "fail": ([HISTORY, SERIAL, CLAIM], FAIL),
    "release": ([JOBS, CLAIM], "release('q', 101, 1, 60)"),
    "heartbeat": ([JOBS, CLAIM], "heartbeat('q', 101, 1, 900)"),
    "cancel": ([HISTORY, SERIAL, CLAIM], "cancel('q', 101)"),
    "revive": ([SERIAL, CLAIM, FAIL], "revive('q', 101)"),
    "discard": ([JOBS, CLAIM, FAIL], "discard('q', 101)"),
    "replace_job": ([UNIQUE], "replace_job('q', 'u', '2')"),
    "debounce": ([UNIQUE], "debounce('q', 'u', '2', 60) IS NULL"),
    "set_payload": ([JOBS], "set_payload('q', 101, '9')"),
    "set_payload of a dead job": ([JOBS, CLAIM, FAIL], "set_payload('q', 101, '9')"),
    "reschedule": ([JOBS], "reschedule('q', 101, 60)"),
    "add_children": ([JOBS], CHILDREN),
    "cancel_batch": ([HISTORY, JOBS, CHILDREN, CLAIM], "cancelled FROM cancel_batch('q', 102)"),
    "cancel_batch that marks": ([JOBS, CHILDREN], "done FROM cancel_batch('q', 101, 0)"),
    "set_limit": ([JOBS, CLAIM], "set_limit('q', 2)"),
    "set_shared_limit": ([JOBS, CLAIM], "set_shared_limit('q', 2)"),
    "claim with a shared limit": (["set_shared_limit('q', 2)", JOBS], CLAIMED),
    "erase_tenant": (
        [HISTORY, *(call.replace("'q'", "'q/tenant=t'") for call in (JOBS, CLAIM, FAIL))],
        "deleted FROM erase_tenant('t')",
    ),
    "purge_history": ([HISTORY, JOBS, CLAIM, FAIL], "deleted FROM purge_history('q', 0)"),
    "sweep_expired": (
        [HISTORY, JOBS, CLAIM, FAIL, "enqueue('q', '1', expires_s => 1)", LATER],
        "expired FROM sweep_expired('q')",
    ),
    "fire_schedules": ([SCHEDULE, LATER, "fire_schedules()", LATER], "name FROM fire_schedules()"),
    "trigger_schedule": ([SCHEDULE], "name FROM trigger_schedule('s')"),
    "trigger_run": ([SCHEDULE], "name FROM trigger_run('s', '2000-01-01')"),
}


@pytest.fixture(scope="module")
def cluster():
    with open_cluster() as cluster:
        yield cluster


@pytest.fixture(scope="module")
def site(cluster):
    """An installation whose clock stands still, until advance_clock() adds an hour."""
    with cluster.installed() as site:
        site.sql("""
            CREATE TABLE alkstore.clock AS SELECT timestamptz '2030-01-01' AS moment;
            CREATE OR REPLACE FUNCTION alkstore._now() RETURNS timestamptz LANGUAGE sql
            AS 'SELECT moment FROM alkstore.clock';
            CREATE FUNCTION alkstore.advance_clock() RETURNS void LANGUAGE sql
            AS $$ UPDATE alkstore.clock SET moment = moment + interval '1 h' $$""")
        yield site


@pytest.fixture
def pool():
    with ThreadPoolExecutor() as pool:
        yield pool


def connect(site):
    return psycopg.connect(site.owner, options=f"-c search_path={site.schema}")


def prepare(site, calls):
    """Make the calls so that a move gives the ctids of their jobs to jobs of another queue."""
    tables = [*MOVED, "_queue_limit", "_queue_setting", "_schedule", "_schedule_detail"]
    tables.append("_schedule_state")
    others = "enqueue_batch('other', to_json(array_fill(0, '{20}')))"
    with connect(site) as connection:
        connection.execute(f"TRUNCATE {', '.join(tables)}")
        connection.execute("SELECT setval('_job_id_seq', 80)")
        connection.execute(f"SELECT {others}")
        connection.execute("DELETE FROM _job WHERE id > 90")
        for call in (*calls, others):
            connection.execute(f"SELECT {call}")


def move(site, mover, mode):
    """Move the jobs to another node. Writes stay blocked until `mover` commits."""
    admin = site.cluster.admin
    admin.execute("CALL citus_cleanup_orphaned_resources()")
    shard, source, target = admin.execute(f"""
        SELECT p.shardid, source.nodeid, target.nodeid
        FROM pg_dist_placement p JOIN pg_dist_node source USING (groupid), pg_dist_node target
        WHERE p.shardid = get_shard_id_for_distribution_column('{site.schema}._job')
          AND source.noderole = 'primary' AND target.noderole = 'primary'
          AND target.groupid <> p.groupid AND target.shouldhaveshards""").fetchone()
    mover.execute(f"SELECT citus_move_shard_placement({shard}, {source}, {target}, '{mode}')")


def until_blocked_or_done(site, connection, future):
    blocked = f"SELECT pg_blocking_pids({connection.info.backend_pid}) <> '{{}}'"
    until(lambda: future.done() or site.cluster.admin.execute(blocked).fetchone()[0])


def select(connection, query):
    return connection.execute(f"SELECT {query}").fetchall()


def commit(connection, query):
    try:
        return select(connection, query)
    finally:
        connection.commit()


def contents(connection):
    """The job tables, without random backoffs and the IDs of new jobs."""
    queries = (
        "queue, payload::text, created_at, attempts, ready, claim_expires_at, slot FROM _job",
        "id, payload::text, last_error FROM _dead_job",
        "unique_key, serial_key, turn FROM _keyed_job",
        "job_id, attempt, outcome FROM _attempt",
        "* FROM _child",
        "job_id, marked_at FROM _batch",
    )
    return [sorted(select(connection, query), key=str) for query in queries]


@in_both_modes
@pytest.mark.parametrize("case", CASES)
def test_two_calls_during_a_move_act_as_if_made_one_after_the_other(site, pool, case, mode):
    calls, query = CASES[case]
    prepare(site, calls)
    with connect(site) as first, connect(site) as second:
        before = contents(first)
        expected = sorted(select(first, query) + select(first, query))
        after = contents(first)
        assert after != before
        first.rollback()
        futures = []
        with psycopg.connect(site.cluster.url) as mover:
            move(site, mover, mode)
            for connection in (first, second):
                futures.append(pool.submit(commit, connection, query))
                until_blocked_or_done(site, connection, futures[-1])
        assert sorted(row for future in futures for row in future.result()) == expected
        assert contents(first) == after


@pytest.mark.parametrize("call", [UNIQUE, "reschedule('q', 102, 60)"])
def test_a_move_waits_for_a_transaction_that_has_only_locked_a_job(site, pool, call):
    prepare(site, [UNIQUE, "enqueue('q', '1', expires_s => 1)", LATER])
    with psycopg.connect(site.cluster.url, autocommit=True) as mover, connect(site) as caller:
        select(caller, call)
        moved = pool.submit(move, site, mover, "block_writes")
        until_blocked_or_done(site, mover, moved)
        assert not moved.done()
        commit(caller, SERIAL)  # the waiting move must not block this transaction
        moved.result()
        assert select(caller, "count(*) FROM _job WHERE queue = 'q'") == [(5,)]


@in_both_modes
@pytest.mark.parametrize("isolation", ["READ COMMITTED", "REPEATABLE READ"])
@pytest.mark.parametrize("call", [UNIQUE, "add_children('q', 101, 'q', '{}')"])
def test_a_job_that_was_locked_during_a_move_stays_locked(site, pool, call, isolation, mode):
    prepare(site, [UNIQUE])
    with connect(site) as caller, connect(site) as worker:
        for _ in range(10):  # so that the session has cached its plans
            commit(caller, call)
        with psycopg.connect(site.cluster.url) as mover:
            move(site, mover, mode)
            caller.execute(f"SET TRANSACTION ISOLATION LEVEL {isolation}")
            locked = pool.submit(select, caller, call)
            until_blocked_or_done(site, caller, locked)
        locked.result()
        assert commit(worker, CLAIMED) == []
        caller.commit()
        assert commit(worker, CLAIMED) == [(101, 1)]


@in_both_modes
def test_a_worker_runs_each_job_once_while_the_jobs_move(cluster, pool, mode):
    enqueued, done, stop = [], [], threading.Event()
    with cluster.installed() as site, site.open("producer") as producer:

        def produce():
            while not stop.is_set():
                enqueued.extend(producer.queue("q").enqueue_batch(range(50)))
                enqueued.extend(producer.queue("q").enqueue_batch(range(2), serial_key="k"))
                until(lambda: stop.is_set() or len(enqueued) - len(done) < 500)

        def until_more_are_done():
            goal = len(done) + 200
            until(lambda: len(done) > goal or produced.done())

        others = producer.queue("other").enqueue_batch(range(100))
        handlers = {"q": lambda job: done.append(job.id)}
        with site.open("worker") as store, running(store, handlers, concurrency=8):
            produced = pool.submit(produce)
            try:
                for _ in range(3):
                    cluster.admin.execute(f"VACUUM {site.schema}._job")  # frees low ctids
                    until_more_are_done()
                    move(site, cluster.admin, mode)
            finally:
                stop.set()
            produced.result()
            until(lambda: not site.sql("SELECT id FROM alkstore._job WHERE queue = 'q' LIMIT 1"))
        assert sorted(done) == sorted(enqueued)
        left = site.sql("SELECT id, attempts FROM alkstore._job ORDER BY id")
        assert left == [(job_id, 0) for job_id in others]


@pytest.mark.parametrize(
    ("first", "version"), [("citus", None), ("alkstore", None), ("alkstore", "0.24.1")]
)
def test_calls_work_on_both_nodes_whichever_was_installed_first(cluster, first, version):
    def claim_and_erase():
        site.sql("SELECT alkstore.enqueue_batch('q/tenant=gone', '[1, 2]', serial_key => 'k')")
        assert site.sql("SELECT payload FROM alkstore.claim_next('q', 'w', 2)", "worker") == [(1,)]
        assert site.sql("SELECT done FROM alkstore.erase_tenant('gone')", "operator") == [(True,)]
        assert site.sql("SELECT * FROM alkstore.jobs WHERE queue = 'q/tenant=gone'", "viewer") == []

    installed = cluster.installed if first == "citus" else cluster.installed_before_citus
    with installed(version) as site:
        if version:
            alkstore.install(site.owner, schema=site.schema)
        claim_and_erase()
        move(site, site.cluster.admin, "block_writes")
        claim_and_erase()
        with psycopg.connect(site.owner, autocommit=True) as connection:
            make_every_call(connection, site.schema)
