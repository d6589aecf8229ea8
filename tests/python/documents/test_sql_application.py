"""examples/sql, its guide and its operations page, run with only the documented grants."""

import os
import re
import subprocess
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, suppress

import psycopg
import pytest
from psycopg import errors, sql

import alkstore
from tests.harness.server import Server
from tests.python.documents.guides import DOCS, for_engine, read, run_sql
from tests.python.helpers.manual import blocks
from tests.python.helpers.roles import Roles
from tests.python.helpers.waiting import until

pytestmark = pytest.mark.slow

ROOT = DOCS.parent
EXAMPLE = ROOT / "examples/sql"
PAGE = read("guides/sql-application", "sql", "sh")
[INSTALL] = blocks(PAGE, "sh")
SETUP, ORDER, RESULTS, TRIGGER, SQLITE, CRON, NIGHTLY, DRAIN, SHIP = blocks(PAGE, "sql")
DIAGNOSE, RENAME, CALLS, SECOND_CALL = blocks(read("operations/run-jobs", "sql"), "sql")

RUN = "CALL alkstore.run_jobs('q', 'handle', until_idle => true)"
STATUSES = "SELECT status FROM shop.orders ORDER BY id"
FINDINGS = "SELECT finding FROM alkstore.doctor WHERE subject IN ('q', 'sql:q')"
# The handler records its job, and then runs the PL/pgSQL in the payload.
HANDLER = """
    CREATE TABLE effects (id serial, queue text, n int, role text DEFAULT current_user);
    CREATE TABLE deferred (n int UNIQUE DEFERRABLE INITIALLY DEFERRED);
    GRANT ALL ON effects, effects_id_seq, deferred TO PUBLIC;
    CREATE FUNCTION handle(payload json, queue text) RETURNS void LANGUAGE plpgsql AS $$ BEGIN
      INSERT INTO effects (queue, n) VALUES (queue, (payload ->> 'n')::int);
      IF payload ->> 'do' IS NOT NULL THEN
        EXECUTE format('DO %L', 'BEGIN ' || (payload ->> 'do') || '; END');
      END IF;
    END $$
"""


def connect(url, **options):
    return psycopg.connect(url, autocommit=True, **options)


def column(connection, query, *parameters):
    return [row[0] for row in connection.execute(query, parameters or None)]


def grant(connection, privilege, grantee):
    connection.execute(sql.SQL(f"GRANT {privilege} TO ") + sql.Identifier(grantee.info.user))


def enqueue(admin, code=None, options="max_attempts => 2, backoff_base_s => 1"):
    query = f"SELECT alkstore.enqueue('q', json_build_object('do', %s::text), {options})"
    admin.execute(query, [code])


def check_results(connection):
    for line in RESULTS.splitlines():
        query, expected = line.split("  -- ")
        rows = ", ".join("|".join(map(str, row)) for row in connection.execute(query))
        assert rows.replace("True", "t") == expected


@pytest.fixture
def roles(pg_url):
    with closing(Roles(pg_url)) as roles:
        yield roles


@pytest.fixture
def admin(pg_url):
    with connect(pg_url) as admin:
        yield admin


@pytest.fixture
def shop(roles, admin):
    """A connection of the shop's owner, who does not own alkstore."""
    url = roles.create(*sorted(set(re.findall(r"`grant_(\w+)`", PAGE))))
    with connect(url) as owner:
        grant(admin, f'CREATE ON DATABASE "{admin.info.dbname}"', owner)
        subprocess.run(["psql", "-Xq", "-f", EXAMPLE / "install.sql", url], check=True)
        yield owner


@pytest.fixture
def worker_url(roles, admin):
    admin.execute(HANDLER)
    return roles.create("worker")


@pytest.fixture
def worker(worker_url):
    with connect(worker_url) as worker:
        yield worker


def test_the_guide_quotes_the_example():
    for block, name in [(TRIGGER, "shop"), (CRON, "cron")]:
        assert " ".join(block.split()) in " ".join((EXAMPLE / f"{name}.sql").read_text().split())


def test_an_order_is_approved_or_times_out(shop, admin):
    shop.execute(ORDER + ORDER)
    assert column(shop, "SELECT shop.approve(2)") == [False]
    shop.execute(DRAIN)
    assert column(shop, "SELECT shop.approve(2)") == [True]
    shop.execute(DRAIN)
    assert column(shop, STATUSES) == ["confirmed"] * 3 + ["needs approval"]
    admin.execute("SELECT alkstore.reschedule(queue, job_id, delay_s => 0) FROM alkstore.jobs")
    shop.execute("SELECT alkstore.trigger_schedule('shop report'), alkstore.fire_schedules()")
    shop.execute(DRAIN)
    shop.execute("CALL alkstore.sweep_all()")
    assert column(shop, "SELECT shop.approve(4)") == [False]
    assert column(shop, STATUSES) == ["confirmed"] * 3 + ["timed out"]
    assert column(shop, "SELECT quantity FROM shop.stock") == [66]
    assert column(shop, "SELECT max(confirmed_orders) FROM shop.reports") == [3]


def test_a_handler_ships_postpones_or_fails_an_order(shop):
    shop.execute(ORDER + SHIP)
    shop.execute(DRAIN)
    shop.execute("""
        SELECT alkstore.enqueue('shipping', json_build_object('order', n))
        FROM generate_series(1, 3) n""")
    shop.execute("CALL alkstore.run_jobs('shipping', 'shop.ship', until_idle => true)")
    jobs = """
        SELECT concat_ws(' ', queue, payload -> 'order', condition) FROM alkstore.jobs
        WHERE queue !~ '^orders' ORDER BY job_id"""
    assert column(shop, jobs) == ["shipping 2 delayed", "shipping 3 dead", "parcels 1 ready"]


def test_a_handler_cancels_its_job_with_the_listed_grants(roles, admin):
    [row] = re.findall(r"\| \[An application in SQL.*", (DOCS / "operations/roles.md").read_text())
    admin.execute("""
        CREATE FUNCTION handle(json, text, bigint, bigint) RETURNS boolean
        LANGUAGE sql AS 'SELECT alkstore.cancel($2, $3)'""")
    enqueue(admin)
    with connect(roles.create(*re.findall(r"`grant_(\w+)`", row))) as application:
        application.execute(RUN)
    assert column(admin, "SELECT retry_error FROM alkstore.jobs") == []


def test_a_role_without_grants_on_alkstore_orders_and_approves(shop, roles):
    with connect(roles.create()) as clerk:
        grant(shop, "USAGE ON SCHEMA shop", clerk)
        grant(shop, "INSERT ON shop.orders", clerk)
        clerk.execute(ORDER)
        clerk.execute(f"BEGIN; {ORDER} ROLLBACK")
        assert column(shop, "SELECT count(*) FROM alkstore.jobs") == [2]
        for query in ["SELECT alkstore.enqueue('orders', '{}')", "SELECT shop.approve(2)", DRAIN]:
            with pytest.raises(errors.InsufficientPrivilege):
                clerk.execute(query)
        shop.execute(DRAIN)
        check_results(shop)
        grant(shop, "EXECUTE ON FUNCTION shop.approve", clerk)
        assert column(clerk, "SELECT shop.approve(2)") == [True]


def test_the_sqlite_trigger_enqueues_with_the_order(sqlite_path):
    alkstore.install(sqlite_path)
    script = f"""{SQLITE}
        INSERT INTO orders VALUES (1, 7);
        BEGIN; INSERT INTO orders VALUES (2, 8); ROLLBACK;
        SELECT queue, payload FROM alkstore_jobs;
    """
    expected = ['orders/tenant=7|{"task":"reserve","order":1}']
    assert run_sql(PAGE, str(sqlite_path), script) == expected


def test_failing_jobs_are_retried_and_dead_lettered_without_effects(admin, worker):
    failures = {
        "PERFORM 1 / 0": "division by zero",
        "ASSERT false": "assertion failed",
        "INSERT INTO deferred VALUES (1), (1)": "duplicate key",
        "PERFORM alkstore.pause('q')": "permission denied",
        "COMMIT": "invalid transaction termination",
        "PERFORM alkstore.end_claims('q', 'sql:q')": "its own job",
    }
    for code in [*failures, None]:
        enqueue(admin, code)
    dead = "SELECT last_error FROM alkstore.dead_jobs WHERE attempts = 2 ORDER BY job_id"
    until(lambda: worker.execute(RUN) and len(column(admin, dead)) == len(failures))
    for expected, error in zip(failures.values(), column(admin, dead), strict=True):
        assert expected in error
    assert column(admin, "SELECT role FROM effects") == [worker.info.user]
    counts = "SELECT ARRAY[sum(done), sum(retried), sum(failed)] FROM alkstore.activity"
    assert column(admin, counts) == [[1, 6, 6]]


def test_a_wrong_call_uses_no_attempt(admin, worker):
    enqueue(admin)
    admin.execute("""
        CREATE FUNCTION "Odd; name"(json, text) RETURNS void
        LANGUAGE sql AS 'SELECT handle($1, $2)';
        REVOKE EXECUTE ON FUNCTION "Odd; name" FROM PUBLIC
    """)
    odd = RUN.replace("handle", '"Odd; name"')
    worker.execute("SET statement_timeout = '50s'")
    for call, message in {
        odd: "is not a function that role",
        "CALL alkstore.run_jobs('q', 'missing')": "handler missing",
        "CALL alkstore.run_jobs('q', NULL)": "is not a function",
        "CALL alkstore.run_jobs(NULL, 'handle', 1)": "invalid_name",
        "CALL alkstore.run_jobs('q', 'handle', NULL)": "for_s must be positive",
        "CALL alkstore.run_jobs('q', 'handle')": "statement_timeout",
        f"SELECT 1; {RUN}": "invalid transaction termination",
    }.items():
        with pytest.raises(psycopg.Error, match=message):
            worker.execute(call)
    with pytest.raises(errors.InvalidTransactionTermination), worker.transaction():
        worker.execute(RUN)
    assert column(admin, "SELECT attempts FROM alkstore.jobs") == [0]
    grant(admin, 'EXECUTE ON FUNCTION "Odd; name"', worker)
    worker.execute(odd)
    assert column(admin, "SELECT queue FROM effects") == ["q"]


def test_a_cancellation_fails_the_attempt_and_ends_the_call(admin, worker):
    enqueue(admin, "PERFORM pg_cancel_backend(pg_backend_pid()), pg_sleep(60)")
    enqueue(admin)
    with pytest.raises(errors.QueryCanceled):
        worker.execute(RUN)
    found = column(
        admin, "SELECT split_part(retry_error, chr(10), 1) FROM alkstore.jobs ORDER BY job_id"
    )
    assert found == ["canceling statement due to user request", None]
    assert column(admin, "SELECT queue FROM effects") == []


@pytest.mark.parametrize(
    ("end", "effects", "dead"), [("NULL", 2, []), ("RAISE 'late'", 1, ["late"])]
)
def test_a_handler_keeps_its_job_after_the_visibility_timeout(admin, worker, end, effects, dead):
    admin.execute("SELECT pg_advisory_lock(1), alkstore.set_limit('q', concurrency => 2)")
    code = f"PERFORM pg_advisory_xact_lock(1); {end}"
    enqueue(admin, code, "visibility_timeout_s => 2, max_attempts => 1")
    with ThreadPoolExecutor() as pool:
        running = pool.submit(worker.execute, RUN)
        try:
            is_over = "SELECT claim_expires_at < alkstore._now() FROM alkstore.jobs"
            until(lambda: column(admin, is_over) == [True])
            assert column(admin, FINDINGS) == []
            enqueue(admin)
            admin.execute(RUN)
            assert column(admin, "SELECT count(*) FROM effects") == [1]
        finally:
            admin.execute("SELECT pg_advisory_unlock(1)")
        running.result()
    assert column(admin, "SELECT count(*) FROM effects") == [effects]
    assert column(admin, "SELECT error_group FROM alkstore.dead_job_details") == dead


def test_doctor_has_no_finding_between_two_calls_with_a_backlog(admin, worker):
    for _ in range(30):
        enqueue(admin, "PERFORM pg_sleep(0.3)", "run_at => now() - interval '2 minutes'")
    admin.execute("UPDATE alkstore._job SET created_at = run_at")
    assert column(admin, FINDINGS) == ["no worker"]
    call = "CALL alkstore.run_jobs('q', 'handle', 0.3)"
    until(lambda: worker.execute(call) and len(column(admin, "SELECT id FROM effects")) >= 2)
    assert column(admin, FINDINGS) == []
    assert column(admin, "SELECT worker_id FROM alkstore.workers") == ["sql:q"]


@pytest.mark.parametrize("tenants", [20, pytest.param(10_000, marks=pytest.mark.slow)])
def test_every_tenant_has_a_turn_before_any_has_two(admin, worker, tenants):
    admin.execute(f"""
        SELECT alkstore.enqueue_batch(q, '[1, 2, 3]')
        FROM unnest(ARRAY['q', 'q/tenant=0', 'q/tenant=__alkstore_notices']) q;
        SELECT count(alkstore.enqueue('q/tenant=' || n, '1')) FROM generate_series(3, {tenants}) n
    """)
    worker.execute("CALL alkstore.run_jobs('q', 'handle', 600, until_idle => true)")
    served = column(admin, "SELECT queue FROM effects ORDER BY id")
    assert len(set(served[:tenants])) == tenants
    assert served[:tenants] != sorted(served[:tenants])
    assert sorted(served[tenants:]) == ["q", "q", "q/tenant=0", "q/tenant=0"]


def test_until_idle_waits_for_another_claim_under_the_limit(admin, worker, pg_url):
    admin.execute("SELECT alkstore.set_limit('q', 5), alkstore.enqueue_batch('q', '[1, 2, 3]')")
    with ThreadPoolExecutor() as pool, psycopg.connect(pg_url) as other:
        other.execute("SELECT alkstore.claim('q', 'other')")
        running = pool.submit(worker.execute, RUN)
        until(lambda: column(admin, "SELECT 1 FROM alkstore.workers WHERE worker_id = 'sql:q'"))
    running.result()
    assert column(admin, "SELECT count(*) FROM effects") == [2]


def test_calls_share_a_queue_under_repeatable_read(admin, worker_url):
    def work(_):
        with connect(worker_url) as connection:
            connection.execute("SET default_transaction_isolation = 'repeatable read'")
            connection.execute("CALL alkstore.run_jobs('q', 'handle', 600, until_idle => true)")

    admin.execute("SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 600)")
    with ThreadPoolExecutor(3) as pool:
        list(pool.map(work, range(3)))
    assert column(admin, "SELECT count(*) FROM effects") == [600]


def test_tenants_keep_their_turns_under_a_shared_limit(admin, worker):
    admin.execute("""
        SELECT alkstore.set_shared_limit('q', rate => 4, per_s => 1);
        SELECT alkstore.enqueue_batch('q/tenant=' || n, '[1, 2, 3]') FROM generate_series(1, 12) n
    """)
    with ThreadPoolExecutor() as pool:
        running = pool.submit(worker.execute, "CALL alkstore.run_jobs('q', 'handle')")
        until(lambda: len(column(admin, "SELECT id FROM effects")) >= 12)
        worker.cancel()
        assert isinstance(running.exception(), errors.QueryCanceled)
    assert len(set(column(admin, "SELECT queue FROM effects ORDER BY id LIMIT 12"))) == 12


def test_jobs_take_effect_once_and_in_order_while_connections_are_killed(admin, worker_url):
    poison = "PERFORM pg_terminate_backend(pg_backend_pid()), pg_sleep(60)"
    enqueue(admin, poison, "max_attempts => 2, visibility_timeout_s => 1")
    # Job 7 is interrupted twice, as any other can be by chance.
    admin.execute("""
        CREATE SEQUENCE runs;
        GRANT USAGE ON SEQUENCE runs TO PUBLIC;
        SELECT alkstore.enqueue(
          'q/tenant=' || n % 10, json_build_object('n', n, 'do', CASE n
            WHEN 7 THEN 'PERFORM pg_terminate_backend(pg_backend_pid()) WHERE nextval(''runs'') < 3'
            ELSE 'PERFORM pg_sleep(0.005)' END),
          serial_key => (n % 100)::text, max_attempts => 100, visibility_timeout_s => 1)
        FROM generate_series(1, 600) n
    """)
    live = "SELECT job_id FROM alkstore.jobs WHERE state <> 'dead' LIMIT 1"
    kill = """
        SELECT pg_terminate_backend(pid) FROM pg_stat_activity
        WHERE datname = current_database() AND query LIKE 'CALL%' ORDER BY random() LIMIT 1
    """
    end_backoff = """
        SELECT alkstore.reschedule(queue, job_id, delay_s => 0) FROM alkstore.jobs
        WHERE condition = 'delayed'
    """
    kills = []

    def work():
        with suppress(psycopg.OperationalError), connect(worker_url) as connection:
            connection.execute("CALL alkstore.run_jobs('q', 'handle', 1)")
        return not column(admin, live)

    def kill_after_progress():
        admin.execute(end_backoff)
        if column(admin, "SELECT count(*) FROM effects")[0] > 15 * len(kills):
            kills.extend(column(admin, kill))
        return not column(admin, live)

    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda step: until(step, 90), [kill_after_progress, work, work, work]))
    assert len(kills) >= 5
    expected = sorted(range(1, 601), key=lambda n: n % 100)
    assert column(admin, "SELECT n FROM effects ORDER BY n % 100, id") == expected
    assert column(admin, "SELECT queue FROM alkstore.dead_jobs") == ["q"]


def start_shop(stack, background_workers):
    """Follow the guide on a new server with pg_cron, and return the owner's connection."""
    settings = {"cron.database_name": "app", "cron.use_background_workers": background_workers}
    server = stack.enter_context(Server(settings=settings))
    if not server.psql("SELECT name FROM pg_available_extensions WHERE name = 'pg_cron'"):
        pytest.skip(f"PostgreSQL {server.major} has no pg_cron (postgresql-{server.major}-cron)")
    server.psql("CREATE DATABASE app; ALTER SYSTEM SET shared_preload_libraries = 'pg_cron'")
    server.stop()
    server.start()
    limit = {"off": "32", "on": "5"}[background_workers]
    assert server.psql("SHOW cron.max_running_jobs") == limit
    server.psql(SETUP, database="app")
    subprocess.run(INSTALL, shell=True, check=True, cwd=ROOT, env=os.environ | server.environment)
    owner = stack.enter_context(connect(server.database_url("app"), user="shop_owner"))
    owner.execute(ORDER)
    owner.execute("""
        SELECT alkstore.schedule('shop report', '@every 1s', 'orders', '{"task": "report"}');
        SELECT alkstore.enqueue('unserved', '{}', expires_s => 1);
        SELECT cron.schedule(jobname, '* * * * *', command) FROM cron.job WHERE jobname ~ 'log'
    """)
    return owner


def check_shop(owner, background_workers):
    # The sweep and the schedule need a second run if the first came right after the installation.
    until(lambda: column(owner, "SELECT queue FROM alkstore.dead_jobs") == ["unserved"], 100)
    until(lambda: column(owner, "SELECT 1 FROM shop.reports"), 100)
    until(lambda: "new" not in column(owner, STATUSES))
    check_results(owner)
    until(lambda: column(owner, STATUSES) == ["confirmed", "confirmed"])
    runs = "SELECT DISTINCT command FROM cron.job_run_details WHERE status = %s"
    # With background workers, pg_cron 1.4 may log no outcome until the longest job has ended.
    if background_workers == "off":
        until(lambda: len(column(owner, runs, "succeeded")) >= 3)
    assert column(owner, runs, "failed") == []
    assert column(owner, "SELECT finding FROM alkstore.doctor WHERE subject ~ 'orders'") == []


def start_incidents(stack):
    """Start a shop with two workers, of which the first has lost its handler."""
    owner = start_shop(stack, "off")
    owner.execute("SELECT alkstore.unschedule('shop report')")
    owner.execute("UPDATE shop.stock SET quantity = quantity + 900")
    owner.execute(SECOND_CALL + RENAME + NIGHTLY.replace("0 3", "* *"))
    return owner


def check_incidents(owner):
    """Follow docs/operations/run-jobs.md. A call by hand stands for that of the next minute."""
    findings, errors_of_calls, _ = DIAGNOSE.split(";")
    [(_, message), *_] = until(lambda: owner.execute(errors_of_calls).fetchall(), 100)
    assert "handler shop.process_v2 is not a function" in message
    until(lambda: column(owner, "SELECT 1 FROM shop.reports"), 100)
    until(lambda: "new" not in column(owner, STATUSES))
    until(lambda: "sql:orders:2" in column(owner, "SELECT worker_id FROM alkstore.workers"))

    [handler] = column(owner, "SELECT pg_get_functiondef('shop.process'::regproc)")
    owner.execute(handler.replace("BEGIN", "BEGIN RAISE 'KeyError';"))
    owner.execute(ORDER * 3)
    until(lambda: "failing jobs" in column(owner, findings), 100)
    deploy = blocks(read("operations/incidents", "sql"), "sql")[:5]
    group, pause, *recover = (for_engine("postgres", block) for block in deploy)
    assert "KeyError" in column(owner, group)
    owner.execute(pause.replace("emails", "orders"))
    owner.execute(handler)
    owner.execute("".join(recover).replace("emails", "orders"))
    until(lambda: "new" not in column(owner, STATUSES), 100)

    owner.execute(handler.replace("BEGIN", "BEGIN PERFORM pg_sleep(600);"))
    owner.execute(ORDER)
    sleeping = """
        SELECT pid FROM pg_stat_activity WHERE wait_event = 'PgSleep' AND backend_xid IS NOT NULL"""
    [pid] = until(lambda: column(owner, sleeping), 100)
    assert pid in column(owner, CALLS)
    owner.execute(handler)
    owner.execute("SELECT pg_terminate_backend(%s, 60000)", [pid])
    owner.execute(DRAIN.replace("true", "true, worker_id => 'sql:orders:2'"))
    until(lambda: "new" not in column(owner, STATUSES))
    assert column(owner, "SELECT quantity FROM shop.stock") == [1000 - 5 * 32]


def test_pg_cron_runs_the_shop_in_both_of_its_modes_and_through_incidents():
    with ExitStack() as stack:
        # All servers wait for the same full minute.
        owners = {mode: start_shop(stack, mode) for mode in ("off", "on")}
        check_incidents(start_incidents(stack))
        for mode, owner in owners.items():
            check_shop(owner, mode)
