"""Tests that tools/lint/citus.py reports the constructs that Citus rejects."""

import re

import pytest

from tests.harness.releases import installer
from tools.lint import citus

pytestmark = pytest.mark.slow

SCHEMA = """\
CREATE TABLE alkstore._job (id bigint, timeout_s bigint, due_at timestamptz);
CREATE FUNCTION alkstore._now() RETURNS timestamptz LANGUAGE sql AS $$ SELECT now() $$;
CREATE FUNCTION alkstore._twice(n bigint) RETURNS bigint LANGUAGE sql IMMUTABLE
AS $$ SELECT 2 * n $$;
CREATE FUNCTION alkstore._alone(j alkstore._job) RETURNS boolean LANGUAGE sql IMMUTABLE
AS $$ SELECT j.id = 1 $$;
CREATE FUNCTION alkstore._delete(ids bigint[]) RETURNS void LANGUAGE plpgsql
AS $$ BEGIN DELETE FROM alkstore._job j WHERE j.id = ANY (ids); END $$;
CREATE FUNCTION alkstore._bury(ids bigint[]) RETURNS bigint LANGUAGE plpgsql
AS $$ BEGIN PERFORM alkstore._delete(ids); RETURN 1; END $$;
CREATE FUNCTION alkstore._lock_all() RETURNS void LANGUAGE plpgsql
AS $$ BEGIN PERFORM FROM alkstore._job FOR UPDATE; END $$;
CREATE FUNCTION alkstore._indirect() RETURNS void LANGUAGE sql AS $$ SELECT alkstore._lock_all() $$;
"""
PIN = "n := alkstore._pin_shard(n);"
LOCK = "PERFORM FROM alkstore._job j FOR KEY SHARE;"
USE_ID = "a row of a job table is found by a ctid from an earlier statement; use its ID"
CHECK_KEY = "a row is changed by a ctid from an earlier statement; check its key too"
CALL = "_bury, which uses tables, is called in a query on tables"
SUM = "an interval and a column are added in a data-modifying statement"
NOW = "_now, which is not IMMUTABLE, is called in a data-modifying statement"


def complaints(body: str, name: str = "_f") -> list[str]:
    function = f"""\
CREATE FUNCTION alkstore.{name}(n bigint) RETURNS bigint LANGUAGE plpgsql
AS $$ DECLARE ids bigint[]; moment timestamptz; BEGIN {body} END $$;"""
    return citus.check({"schema.sql": SCHEMA, "f.sql": function})


@pytest.mark.parametrize(
    ("body", "complaint"),
    [
        ("RETURN alkstore._bury(ARRAY(SELECT j.id FROM alkstore._job j FOR UPDATE));", CALL),
        ("n := 1 + alkstore._bury(ARRAY(SELECT j.id FROM alkstore._job j FOR UPDATE));", CALL),
        ("PERFORM FROM alkstore._job j WHERE alkstore._bury(ARRAY[j.id]) = 1;", CALL),
        ("UPDATE alkstore._job j SET due_at = moment + make_interval(secs => j.timeout_s);", SUM),
        ("UPDATE alkstore._job j SET due_at = j.due_at - n * interval '1 s';", SUM),
        ("DELETE FROM alkstore._job j WHERE j.due_at + '1 s'::interval < moment;", SUM),
        (
            "WITH g AS (DELETE FROM alkstore._job j RETURNING j.*) INSERT INTO alkstore._job"
            " SELECT g.id, 1, moment + make_interval(secs => g.timeout_s) FROM g;",
            SUM,
        ),
        ("UPDATE alkstore._job j SET due_at = alkstore._now();", NOW),
        (
            "INSERT INTO alkstore._job VALUES (1) ON CONFLICT (id) DO UPDATE"
            " SET due_at = alkstore._now();",
            NOW,
        ),
        (
            "n := (SELECT count(*) FROM alkstore._job j WHERE alkstore._alone(j));",
            "_alone is called with a row of a table",
        ),
        (
            "DELETE FROM alkstore._job j WHERE EXISTS (SELECT FROM alkstore._paused_queue);",
            "rows are changed or locked in a query on tables of two servers",
        ),
        (
            "WITH g AS (DELETE FROM alkstore._dead_job d RETURNING d.id) INSERT INTO alkstore._job"
            " SELECT g.id, (SELECT 1 FROM alkstore._child c WHERE c.job_id = g.id) FROM g;",
            "an INSERT selects from both a data-modifying CTE and a job table",
        ),
        (
            "PERFORM (SELECT count(*) FROM alkstore._job j WHERE j.id = ANY (l.held))"
            " FROM alkstore._queue_limit l;",
            "a subquery on jobs refers to a table of the coordinator",
        ),
    ],
)
def test_statements_that_citus_rejects_are_reported(body: str, complaint: str) -> None:
    assert complaints(body) == [f"f.sql:1: {complaint}"]


def test_a_view_that_citus_rejects_is_reported() -> None:
    view = "CREATE VIEW alkstore.v AS SELECT alkstore._bury(ARRAY[j.id]) FROM alkstore._job j;"
    assert citus.check({"schema.sql": SCHEMA, "v.sql": view}) == [f"v.sql:1: {CALL}"]


@pytest.mark.parametrize(
    ("rest", "expected"),
    [
        (", alkstore._lock", []),
        (" WHERE 'alkstore._lock'::regclass IS NOT NULL", []),
        (", alkstore._lock, alkstore.jobs", ["reads both jobs and the system catalogs"]),
        (
            " WHERE 'alkstore._job'::regclass IS NOT NULL",
            ["reads the system catalogs and names no table of the coordinator"],
        ),
    ],
)
def test_views_over_system_catalogs_are_checked(rest, expected):
    files = {
        "schema.sql": SCHEMA + "CREATE VIEW alkstore.jobs AS TABLE alkstore._job;",
        "v.sql": f"CREATE VIEW alkstore.v AS SELECT 1 FROM pg_catalog.pg_locks{rest};",
    }
    assert citus.check(files) == [f"v.sql:1: a view {text}" for text in expected]


def test_a_view_that_joins_functions_must_be_materialized_beside_jobs():
    schema = SCHEMA + (
        "CREATE VIEW alkstore.activity AS SELECT ARRAY(SELECT n FROM unnest(array_agg(a)) t,"
        " unnest(t.waited) n) FROM alkstore._activity a;"
    )

    def problems(kind):
        view = (
            f"CREATE VIEW alkstore.v AS WITH a AS {kind} (TABLE alkstore.activity)"
            " SELECT 1 FROM a, alkstore._job;"
        )
        return citus.check({"schema.sql": schema, "v.sql": view})

    assert problems("MATERIALIZED") == []
    assert problems("") == [
        "v.sql:1: a view such as activity is read beside jobs, and is not materialized"
    ]


def test_an_index_on_a_job_table_needs_a_do_block():
    index = "CREATE INDEX i ON alkstore._job (due_at);"
    assert citus.check({"a.sql": SCHEMA, "i.sql": f"DO $$ BEGIN {index} END $$;"}) == []
    assert citus.check({"a.sql": SCHEMA, "i.sql": index}) == [
        "i.sql:1: an index on a job table is created outside a DO block"
    ]


def test_the_tables_of_a_granted_view_on_jobs_must_be_granted():
    def listing(name, row):
        return (
            f"CREATE FUNCTION alkstore.{name}() RETURNS record LANGUAGE sql AS $$ VALUES {row} $$;"
        )

    files = {
        "v.sql": "CREATE VIEW alkstore.v AS SELECT 1 FROM alkstore._job, alkstore._paused_queue;",
        "r.sql": listing("_rights", "('viewer', '{v}')")
        + listing("_grant_tables", "('v', '{_job}')"),
    }
    assert citus.check(files) == ["v.sql:1: _grant_tables does not give a viewer _paused_queue"]


def test_statements_that_citus_accepts_pass() -> None:
    body = """
    ids := ARRAY(SELECT j.id FROM alkstore._job j FOR UPDATE);
    n := alkstore._bury(ids);
    INSERT INTO alkstore._job VALUES (1, 1, alkstore._now() + make_interval(secs => n));
    UPDATE alkstore._job j SET
      due_at = moment + make_interval(secs => _f.n), timeout_s = alkstore._twice(j.id)
    WHERE j.due_at < moment - interval '1 s';
    PERFORM j.due_at + interval '1 s', alkstore._now() FROM alkstore._job j;"""
    assert complaints(body) == []


def test_the_findings_in_0_1_0_match_the_errors_of_citus_13() -> None:
    text = installer("0.1.0", "postgres").replace("@alkstore@", "alkstore")
    functions = re.finditer(r"^CREATE FUNCTION alkstore\.(\w+).*?\$\$;", text, re.M | re.S)
    said = citus.check({function[1]: function[0] for function in functions})
    found = {tuple(complaint.split(":1: ")) for complaint in said if "_pin_shard" not in complaint}
    assert found == {
        *((function, SUM) for function in ("_claim", "heartbeat", "_bury")),
        *((function, CALL) for function in ("fail", "_bury_spent", "_sweep_expired")),
    }


@pytest.mark.parametrize(
    ("rest", "expected"),
    [
        ("_job j WHERE j.ctid = ANY (ids)", [USE_ID]),
        ("_job j WHERE n = j.ctid AND j.id = n", [USE_ID]),
        ("_attempt WHERE ctid IN (SELECT unnest(ids))", [USE_ID]),
        ("_job j WHERE j.ctid = ANY (ARRAY(SELECT o.ctid FROM alkstore._job o))", []),
        ("_queue_limit l WHERE l.ctid = n", [CHECK_KEY]),
        ("_queue_limit l WHERE l.ctid = n OR l.queue = 'q'", [CHECK_KEY]),
        ("_queue_limit l WHERE l.ctid = n AND l.queue = 'q'", []),
    ],
)
def test_a_ctid_from_an_earlier_statement_is_reported(rest, expected):
    assert complaints(f"DELETE FROM alkstore.{rest};") == [f"f.sql:1: {text}" for text in expected]


@pytest.mark.parametrize(
    "body",
    [
        LOCK,
        f"{LOCK} {PIN}",
        f"IF n > 0 THEN {PIN} END IF; {LOCK}",
        f"n := coalesce(n, alkstore._pin_shard(n)); {LOCK}",
        f"BEGIN {PIN} EXCEPTION WHEN OTHERS THEN {LOCK} END;",
        "PERFORM alkstore._indirect();",
        "DELETE FROM alkstore._job;",
        "INSERT INTO alkstore._child VALUES (n);",
    ],
)
def test_a_public_function_must_pin_the_shard_first(body):
    assert complaints(body, "f") == ["f.sql:1: f locks or changes jobs before _pin_shard"]
    assert complaints(f"{PIN} {body}", "f") == []


def test_reads_and_changes_on_the_coordinator_need_no_pin():
    body = """
    PERFORM FROM alkstore._child;
    DELETE FROM alkstore._schedule;
    PERFORM FROM alkstore._schedule FOR UPDATE;"""
    assert complaints(body, "f") == []


def test_a_column_must_not_be_set_to_a_bare_array_element() -> None:
    [complaint] = complaints("UPDATE alkstore._job j SET priority = ids[j.id];")
    assert "crashes Citus" in complaint
    assert complaints("UPDATE alkstore._job j SET priority = coalesce(ids[j.id], 0);") == []


@pytest.mark.parametrize(
    ("statement", "is_rejected"),
    [
        ("UPDATE alkstore._job j SET id = 1 WHERE pg_column_size(j.id) > 1", True),
        (
            "DELETE FROM alkstore._job j WHERE CASE WHEN j.id > 1 THEN pg_column_size(1) > 1 END",
            True,
        ),
        ("UPDATE alkstore._job j SET id = coalesce(j.id, pg_column_size(1))", True),
        ("UPDATE alkstore._job j SET id = pg_column_size(1)", False),
        ("UPDATE alkstore._lock l SET id = pg_column_size(l.id)", False),
        ("PERFORM FROM alkstore._job j WHERE pg_column_size(j.id) > 1", False),
    ],
)
def test_an_upgrade_step_may_not_call_a_stable_function_for_each_changed_job(
    statement: str, is_rejected: bool
) -> None:
    problem = "pg_column_size, which is not in IMMUTABLE_BUILTINS, is called for each changed job"
    found = citus.check({"step.sql": f"DO $$ BEGIN {statement}; END $$;"})
    assert found == [f"step.sql:1: {problem}"] * is_rejected


@pytest.mark.parametrize(
    ("table", "listed", "missing"),
    [
        ("_job", "_twice,_outer", []),
        ("_job", "_outer", ["_twice"]),
        ("jobs", "", ["_outer", "_twice"]),
        ("_schedule", "", []),
    ],
)
def test_citus_sql_must_list_the_functions_of_queries_on_jobs(table, listed, missing):
    query = f"""
        CREATE VIEW alkstore.jobs AS TABLE alkstore._job;
        CREATE FUNCTION alkstore._outer(n bigint) RETURNS bigint LANGUAGE sql IMMUTABLE
        AS $$ SELECT alkstore._twice(n) $$;
        DO $$ BEGIN PERFORM alkstore._outer(t.id) FROM alkstore.{table} t; END $$;"""
    script = f"DO $$ DECLARE node_functions text[] := '{{{listed}}}'; BEGIN END $$;"
    assert citus.check({"schema.sql": SCHEMA + query, "citus.sql": script}) == [
        f"citus.sql: node_functions lacks {name}, which a query on jobs calls" for name in missing
    ]
