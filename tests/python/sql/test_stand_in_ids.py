"""[stand-in] No public call or view takes a stand-in, which has a negative ID, for a job.

The calls and views are read from the database's catalog, so a new one is tested too.
"""

import re
import sqlite3
from contextlib import closing

import psycopg
import pytest

pytestmark = pytest.mark.slow

# The stand-ins of jobs 1 to 4 keep a turn, a slot, a turn in a queue with history, and a turn in an
# outbox. Jobs 5 to 8 wait behind them.
QUEUES = {1: "keyed", 2: "limited", 3: "recorded", 4: "__alkstore_outbox_o"}
MISSING = -99
OUTCOMES = ("ack", "retry", "fail", "release", "decline", "heartbeat")
NEGATIVE_ID = re.compile(r"(?<![\w-])-[1-4](?![\w.-])")
# These calls do not read the jobs, or only add one.
UNRELATED = re.compile(
    r"grant_|revoke_|check_|publish|notify|wake_|trigger_|set_(notify|payload_limit)"
    r"|.*(_lock|schedule|calendar|subscribe|_offset|_stream)"
)


@pytest.fixture
def database(engine, store, target):
    store.queue("limited").set_limit(concurrency=1)
    store.queue("recorded").set_history(60)
    queues = [*map(store.queue, ("keyed", "limited", "recorded")), store.outbox("o")]
    for queue in queues * 2:
        queue.enqueue(0, serial_key=None if queue is queues[1] else "k")
    database = Sqlite(target) if engine == "sqlite" else Postgres(target)
    with closing(database.connection):
        for queue in queues[:3]:
            queue.claim_one("w")
        database.rows(database.OUTBOX_CLAIM)
        assert all(queue.cancel(job_id) for job_id, queue in enumerate(queues, 1))
        yield database


def test_calls_treat_the_id_of_a_stand_in_like_a_missing_one(database):
    calls = [(name, given) for name, given in database.calls() if {"job_id", "job_ids"} & {*given}]
    assert len(calls) > 15
    untouched, wrong = database.state(), set()
    for name, parameters in calls:
        for job_id in QUEUES:
            for variant in variants(name, parameters):
                result, state = database.attempt(name, parameters, arguments(job_id) | variant)
                missing = arguments(job_id, MISSING) | variant
                expected, _ = database.attempt(name, parameters, missing)
                if (result, state) != (expected.replace(str(MISSING), str(-job_id)), untouched):
                    wrong.add((name, str(variant)))
    assert not wrong, sorted(wrong)


def test_no_view_or_other_call_shows_a_stand_in(database):
    calls = [
        (name, parameters)
        for name, parameters in database.calls()
        if not ({"job_id", "job_ids"} & {*parameters} or UNRELATED.match(name))
    ]
    assert len(calls) > 15
    assert not NEGATIVE_ID.search(database.views())
    for name, parameters in calls:
        for job_id in (4,) if name.startswith("outbox") else (1, 2, 3):
            given = arguments(job_id) | ({"unique_key": None} if name == "enqueue_once" else {})
            shown = database.attempt(name, parameters, given, database.views)
            assert not shown[0].startswith("invalid"), name
            assert not NEGATIVE_ID.search(str(shown)), name


def arguments(job_id, named=None):
    """The arguments of any call on the queue of a job's stand-in."""
    return {
        **dict.fromkeys(("payload", "progress", "result"), "0"),
        **dict.fromkeys(("unique_key", "idempotency_key", "tenant", "instance"), "x"),
        **dict.fromkeys(("n", "request", "older_than_s"), 9),
        "queue": QUEUES[job_id],
        "outbox": "o",
        "job_id": named or -job_id,
        "attempt": -1,
        "worker_id": "w",
        "payloads": "[0]",
        "delay_s": 0,
        "child_queue": "keyed",
        "child_id": 5,
    }


def variants(name, parameters):
    if name == "settle_batch":
        return [{"outcome": outcome, "delay_s": None} for outcome in OUTCOMES]
    return [{}, {"attempt": None}] if {"attempt", "attempts"} & {*parameters} else [{}]


class Database:
    def rows(self, sql, values=()):
        return self.connection.execute(sql, values).fetchall()

    def attempt(self, name, parameters, given, read=None):
        """Make a call and roll it back. Return its result, and what `read` has seen after it."""
        self.connection.execute("BEGIN")
        try:
            try:
                result = str(self.rows(*self.statement(name, parameters, given)))
            except (psycopg.Error, sqlite3.Error) as error:
                result = re.search(r"invalid_\w+", str(error))[0]
                self.connection.execute("ROLLBACK")
                self.connection.execute("BEGIN")
            return result, (read or self.state)()
        finally:
            self.connection.execute("ROLLBACK")


class Postgres(Database):
    OUTBOX_CLAIM = "SELECT alkstore.outbox_claim('o', 'w')"

    def __init__(self, url):
        self.connection = psycopg.connect(url, autocommit=True, cursor_factory=psycopg.ClientCursor)

    def calls(self):
        return self.rows("""
            SELECT proname, coalesce(proargnames[1:pronargs], '{}') FROM pg_proc
            WHERE pronamespace = 'alkstore'::regnamespace AND prokind = 'f' AND proname !~ '^_'""")

    def statement(self, name, parameters, given):
        arrays = ("queue", "job_id", "attempt", "result", "outcome", "child_id")
        given = given | {f"{key}s": [given[key]] for key in arrays if key in given}
        given |= {"always": True}
        named = ", ".join(f"{key} => %({key})s" for key in parameters if key in given)
        return f"SELECT * FROM alkstore.{name}({named})", given

    def state(self):
        tables = ("_job", "_keyed_job", "_dead_job", "_attempt", "_status", "_child", "_batch")
        selects = (f"SELECT (t.ctid, t.*)::text FROM alkstore.{table} t" for table in tables)
        return sorted(self.rows(" UNION ALL ".join(selects)))

    def views(self):
        names = self.rows("""
            SELECT viewname FROM pg_views
            WHERE schemaname = 'alkstore' AND viewname !~ '^_' AND viewname <> 'doctor'""")
        return str(
            self.rows(" UNION ALL ".join(f"SELECT t::text FROM alkstore.{n} t" for (n,) in names))
        )


class Sqlite(Database):
    OUTBOX_CLAIM = "INSERT INTO alkstore_claim(outbox, worker_id) VALUES ('o', 'w')"

    def __init__(self, path):
        self.connection = sqlite3.connect(path, isolation_level=None)

    def calls(self):
        names = self.rows("""
            SELECT DISTINCT substr(tbl_name, 10) FROM sqlite_master
            WHERE type = 'trigger' AND tbl_name GLOB 'alkstore_*'
              AND sql GLOB '*INSTEAD OF INSERT*' AND name NOT GLOB '*refused'""")
        columns = "SELECT name FROM pragma_table_info('alkstore_' || ?)"
        return [(name[0], [column for (column,) in self.rows(columns, name)]) for name in names]

    def statement(self, name, parameters, given):
        is_outbox = given["queue"] == QUEUES[4] and "outbox" in parameters
        keys = [k for k in parameters if k in given and k != ("queue" if is_outbox else "outbox")]
        values = ", ".join(f":{key}" for key in keys)
        return (
            f"INSERT INTO alkstore_{name}({', '.join(keys)}) VALUES ({values}) RETURNING 1",
            given,
        )

    def state(self):
        tables = ("job_2", "key", "dead_job", "attempt", "status", "child", "batch")
        return [self.rows(f"SELECT * FROM __alkstore_{table}") for table in tables]

    def views(self):
        names = self.rows("""
            SELECT name FROM sqlite_master
            WHERE type = 'view' AND name GLOB 'alkstore_*' AND name <> 'alkstore_doctor'""")
        return str([self.rows(f"SELECT * FROM {name}") for (name,) in names])
