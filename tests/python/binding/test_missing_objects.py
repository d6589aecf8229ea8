"""install, open and doctor notice dropped objects, and never hide that data is lost."""

import re
import sqlite3
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from urllib.parse import unquote, urlsplit

import psycopg
import pytest

import alkstore
from alkstore._engines.installers import SCHEMA_VERSION
from alkstore._engines.sqlite import installation
from tests.harness import releases
from tests.harness.features import use_every_feature
from tests.python.helpers.commands import objects
from tools.lint.sqlite import schema

pytestmark = pytest.mark.slow

CATALOG = """
SELECT CASE relkind WHEN 'r' THEN 'table' WHEN 'i' THEN 'index' WHEN 'S' THEN 'sequence'
    WHEN 'v' THEN 'view' ELSE 'type' END,
  relname, concat(pg_get_indexdef(oid), pg_get_viewdef(oid), reloptions)
FROM pg_class WHERE relnamespace = 'alkstore'::regnamespace
UNION ALL
SELECT 'function', proname, pg_get_functiondef(oid)
FROM pg_proc WHERE pronamespace = 'alkstore'::regnamespace
UNION ALL
SELECT 'trigger', tgname, concat(pg_get_triggerdef(oid), tgenabled)
FROM pg_trigger WHERE NOT tgisinternal"""
JOBS = {"sqlite": "__alkstore_job_2", "postgres": "_job"}
ACCEPT = {
    "sqlite": "CREATE TEMP TABLE alkstore_accept_data_loss (yes)",
    "postgres": "SET alkstore.accept_data_loss = on",
}


class Database:
    """Plain SQL on either engine."""

    def __init__(self, engine, target):
        self.engine = engine
        if engine == "sqlite":
            self.connection = sqlite3.connect(target, isolation_level=None)
        else:
            self.connection = psycopg.connect(target, autocommit=True)

    def close(self):
        self.connection.close()

    def run(self, script):
        getattr(self.connection, "executescript", self.connection.execute)(script)

    def rows(self, sql):
        return self.connection.execute(sql).fetchall()

    def catalog(self):
        return sorted(schema(self.connection) if self.engine == "sqlite" else self.rows(CATALOG))

    def drop(self, kind, name):
        if self.engine == "sqlite":
            self.run(f"DROP {kind} IF EXISTS {name}")
        elif name.endswith("_pkey"):
            self.run(f"ALTER TABLE alkstore.{name.removesuffix('_pkey')} DROP CONSTRAINT {name}")
        elif kind == "sequence" and name.endswith("_seq"):
            table, column = re.fullmatch(r"(_[a-z]+)_(\w+)_seq", name).groups()
            self.run("DROP VIEW IF EXISTS alkstore._doctor_sequences CASCADE")
            self.run(f"ALTER TABLE alkstore.{table} ALTER {column} DROP IDENTITY")
        elif kind == "trigger":
            tables = f"SELECT tgrelid::regclass::text FROM pg_trigger WHERE tgname = '{name}'"
            for (table,) in self.rows(tables):
                self.run(f"DROP TRIGGER {name} ON {table}")
        elif kind == "function":
            for (call,) in self.rows(
                f"SELECT oid::regprocedure::text FROM pg_proc WHERE proname = '{name}'"
                " AND pronamespace = 'alkstore'::regnamespace"
            ):
                self.run(f"DROP ROUTINE IF EXISTS {call} CASCADE")
        else:
            self.run(f"DROP {kind} IF EXISTS alkstore.{name} CASCADE")

    def drop_all(self, *kinds, but=()):
        for kind, name, _ in self.catalog():
            if kind in kinds and name not in but and not name.startswith("sqlite_"):
                self.drop(kind, name)

    def refusal(self):
        """Run the SQL installer, which must fail, and return its error message."""
        with pytest.raises((sqlite3.Error, psycopg.Error)) as refused:
            self.run(alkstore.installer(self.engine))
        self.connection.rollback()
        return str(refused.value)


@pytest.fixture
def database(engine, target):
    """Has two jobs with the same serial_key, one of them large, and a consumer past one event."""
    with alkstore.open(target) as store:
        store.queue("q").enqueue("x" * 5000, serial_key="k")
        store.queue("q").enqueue(2, serial_key="k")
        store.stream("s").publish("old")
        store.stream("s").subscribe("reader", after=1)
    with closing(Database(engine, target)) as database:
        yield database


@pytest.fixture
def postgres(pg_url):
    with closing(Database("postgres", pg_url)) as database:
        yield database


def drain(store):
    payloads = []
    while job := store.queue("q").claim_one("w"):
        payloads.append(job.payload)
        assert job.ack()
    return payloads


def findings(command):
    status, output, _ = command("doctor", "--json")
    found = [row for row in objects(output) if row["finding"] == "missing objects"]
    assert status == bool(found)
    return {row["subject"]: row["detail"] for row in found}


def test_the_expected_objects_on_postgres_match_a_new_installation(postgres):
    listed = postgres.rows("SELECT kind, name FROM alkstore._expected_objects")
    assert sorted(listed) == [row[:2] for row in postgres.catalog()]


@pytest.mark.parametrize(
    "kinds", [("index",), ("trigger",), ("view",), ("function", "type", "sequence", "view")]
)
def test_install_recreates_code_and_indexes(database, target, command, kinds):
    complete = database.catalog()
    spared = ["_doctor_objects", "_expected_objects"] if "function" in kinds else []
    if "view" in kinds and "function" not in kinds:  # keep the version view
        spared.append("alkstore_version")
    database.drop_all(*kinds, but=spared)
    damaged = database.catalog()

    assert findings(command).keys() >= {kind for kind, _, _ in complete} & set(kinds)
    assert database.catalog() == damaged
    status, output, _ = command("install")
    assert (status, output.startswith(f"repaired alkstore {SCHEMA_VERSION} in ")) == (0, True)
    assert database.catalog() == complete
    assert findings(command) == {}
    assert not alkstore.install(target)
    with alkstore.open(target) as store:
        assert store.queue("q").enqueue(3) > 2
        assert sorted(map(str, drain(store))) == ["2", "3", "x" * 5000]


def test_the_doctor_view_reports_and_the_sql_installer_repairs(database, engine):
    complete = database.catalog()
    view, index = {
        "sqlite": ("alkstore_doctor", "__alkstore_lock_expires"),
        "postgres": ("alkstore.doctor", "_lock_expires"),
    }[engine]
    database.drop("index", index)
    assert database.rows(f"SELECT * FROM {view} WHERE finding = 'missing objects'") == [
        (
            "critical",
            "missing objects",
            "index",
            index,
            "-- run the installer again:  alkstore install",
        )
    ]
    database.run(alkstore.installer(engine))
    assert database.catalog() == complete


def test_open_repairs_sqlite_and_refuses_postgres(database, engine, target, caplog):
    if engine == "sqlite":
        database.drop("trigger", "__alkstore_ack_call")
        alkstore.open(target).close()
        assert caplog.messages == [f"{target}: recreated trigger __alkstore_ack_call"]
    else:
        database.run("DROP FUNCTION alkstore.sweep_expired(text)")  # one of two overloads
        with pytest.raises(alkstore.MissingObjects, match=r"run: alkstore install$") as refused:
            alkstore.open(target)
        assert refused.value.missing == (("function", "sweep_expired"),)
        assert alkstore.install(target)
    with alkstore.open(target) as store:
        assert len(drain(store)) == 2


def test_a_lost_table_is_never_recreated_silently(database, engine, target, command):
    complete, table = database.catalog(), JOBS[engine]
    database.drop("table", table)
    damaged = database.catalog()
    says = rf"{table} \(jobs\)\. Their rows are lost unless you restore them from a backup"
    for use in (alkstore.open, alkstore.install):
        with pytest.raises(alkstore.MissingObjects, match=f"{says}.*--accept-data-loss") as refused:
            use(target)
        assert refused.value.lost == (table,)
    for name in ("install", "stats"):
        status, _, error = command(name)
        assert (status, bool(re.search(says, error))) == (1, True)
    assert f"the rows of {table} are lost" in findings(command)["table"]
    assert re.search(f"{says}.*{re.escape(ACCEPT[engine])}", database.refusal(), re.S)
    assert database.catalog() == damaged

    status, output, _ = command("install", "--accept-data-loss")
    assert status == 0
    assert output.endswith(f"WARNING: the rows of these tables are lost: {table} (jobs)\n")
    assert database.catalog() == complete
    with alkstore.open(target) as store:
        store.queue("q").enqueue("new", serial_key="k")
        assert drain(store) == ["new"]


def test_dropping_all_tables_like_alembic_autogenerate_is_reported_as_data_loss(
    database, engine, target
):
    complete = database.catalog()
    database.drop_all("table")
    refusal = database.refusal()
    for holds in ("jobs", "dead jobs", "schedules", "events", "consumer offsets"):
        assert f"({holds})" in refusal
    database.run(ACCEPT[engine])
    database.run(alkstore.installer(engine))
    assert database.catalog() == complete


def test_the_remaining_data_is_usable_after_accepting_data_loss(database, engine, target):
    lost = {
        "sqlite": ["__alkstore_key", "__alkstore_payload", "__alkstore_event", "alkstore_enqueue"],
        "postgres": ["_keyed_job", "_event"],
    }[engine]
    for table in lost:
        database.drop("table", table)
    assert alkstore.install(target, accept_data_loss=True)
    with alkstore.open(target) as store:
        store.queue("q").enqueue(3)
        assert drain(store) == [None if engine == "sqlite" else "x" * 5000, 2, 3]
        store.stream("s").publish("new")
        assert [event.payload for event in store.stream("s").read("reader")] == ["new"]


def test_lost_limits_are_reported(database, engine, target):
    table = {"sqlite": "__alkstore_queue_limit", "postgres": "_queue_limit"}[engine]
    database.drop("table", table)
    assert f": {table} (queue limits). " in database.refusal()
    assert alkstore.install(target, accept_data_loss=True)
    with alkstore.open(target) as store:
        assert len(drain(store)) == 2


def test_lost_jobs_hold_no_slots(database, engine, target):
    with alkstore.open(target) as store:
        store.queue("q").set_limit(concurrency=1)
        assert store.queue("q").claim_one("w")
    database.drop("table", JOBS[engine])
    database.drop("table", "alkstore_enqueue")  # SQLite's job ID counter
    assert alkstore.install(target, accept_data_loss=True)
    with alkstore.open(target) as store:
        for queue in map(store.queue, ("other", "q")):  # the first reuses the lost job's ID
            queue.enqueue_batch([1, 2])
            assert len(queue.claim_batch("w", 2)) == (1 if queue.name == "q" else 2)


@pytest.mark.parametrize("release", ["0.1.0", releases.releases()[-1]])
def test_an_upgrade_is_reported_and_does_not_hide_a_lost_table(
    engine, release, sqlite_path, request, command
):
    target = str(sqlite_path) if engine == "sqlite" else request.getfixturevalue("empty_pg_url")
    table = "__alkstore_job" if (engine, release) == ("sqlite", "0.1.0") else JOBS[engine]
    with closing(Database(engine, target)) as database:
        database.run(releases.installer(release, engine))
        use_every_feature(target)
        database.drop("table", table)
        assert f": {table} (jobs). " in database.refusal()
    with pytest.raises(alkstore.MissingObjects, match=rf": {table} \(jobs\)\. "):
        alkstore.open(target)
    status, output, error = command("install", target, "--accept-data-loss")
    assert (status, error) == (0, "")
    upgraded, warning, *_ = output.splitlines()
    assert upgraded.startswith(f"upgraded alkstore from {release} to ")
    assert warning.startswith("WARNING")
    with alkstore.open(target) as store:
        store.queue("q").enqueue(1)
        assert drain(store) == [1]


def test_a_repair_keeps_grants_and_widens_none(postgres, pg_url, roles):
    allowed = """
        SELECT proname FROM pg_proc
        WHERE pronamespace = 'alkstore'::regnamespace
          AND has_function_privilege('{}', oid, 'EXECUTE')"""
    producer, viewer = (
        unquote(urlsplit(roles.create(kind)).username) for kind in ("producer", "viewer")
    )
    before = {role: set(postgres.rows(allowed.format(role))) for role in (producer, viewer)}
    postgres.drop_all("function", but=["version", "enqueue", "_now", "_rights"])
    assert alkstore.install(pg_url)
    assert {role: set(postgres.rows(allowed.format(role))) for role in before} == before


def test_postgres_tables_without_functions_are_refused_with_a_remedy(postgres, pg_url):
    postgres.drop_all("function", "view")
    [remedy] = re.findall(r"run (DROP SCHEMA .*) and install", postgres.refusal())
    postgres.run(remedy)
    assert alkstore.install(pg_url)


def test_open_takes_no_write_lock_on_a_complete_file(sqlite_path):
    alkstore.open(sqlite_path).close()
    with closing(sqlite3.connect(sqlite_path, isolation_level=None)) as writer:
        writer.execute("BEGIN IMMEDIATE")
        with alkstore.open(sqlite_path, busy_timeout_s=0) as store:
            assert store.queue("q").get_job(1) is None


def test_the_installer_refuses_again_after_a_failed_run_is_committed(sqlite_path):
    """executescript commits what a failed script has left open."""
    alkstore.install(sqlite_path)
    with closing(Database("sqlite", sqlite_path)) as database:
        database.drop_all("view")
        database.drop("table", "__alkstore_dead_job")
        for _ in range(2):
            with pytest.raises(sqlite3.Error, match=r"__alkstore_dead_job \(dead jobs\)"):
                database.run(alkstore.installer("sqlite"))


def test_installing_into_a_read_only_file_names_the_missing_objects(sqlite_path):
    alkstore.install(sqlite_path)
    with closing(sqlite3.connect(f"file:{sqlite_path}?mode=ro", uri=True)) as read_only:
        assert not installation.install(read_only).needs_install
        with closing(Database("sqlite", sqlite_path)) as database:
            database.drop("view", "alkstore_locks")
        with pytest.raises(alkstore.MissingObjects, match=r"missing: .*view alkstore_locks"):
            installation.install(read_only)


def test_exactly_one_of_several_concurrent_installers_repairs(database, engine, target):
    database.drop("view", "alkstore_locks" if engine == "sqlite" else "locks")
    with ThreadPoolExecutor(4) as pool:
        assert sorted(pool.map(alkstore.install, [target] * 4)) == [False, False, False, True]
