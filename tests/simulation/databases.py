"""A new database for each run. It follows the virtual clock, and reports commits to watches."""

import shutil
import sqlite3
import tempfile
from contextlib import closing, contextmanager

import psycopg

import alkstore
from tests.harness.server import Server

# Unlike a table, a sequence leaves no dead rows and needs no scan.
_CLOCK = """
    CREATE SEQUENCE virtual_clock;
    CREATE FUNCTION virtual_now() RETURNS timestamptz LANGUAGE sql VOLATILE
      AS $$ SELECT to_timestamp(pg_sequence_last_value('public.virtual_clock') / 1e6) $$;
    CREATE OR REPLACE FUNCTION alkstore._now() RETURNS timestamptz LANGUAGE sql VOLATILE
      AS $$ SELECT pg_catalog.date_trunc('second', public.virtual_now()) $$"""


class Database:
    def __init__(self, target, connection, loop):
        self.target, self.watches = target, []
        self._db, self._loop = connection, loop

    @contextmanager
    def statement(self):
        self._set_clock()
        yield
        if self._has_news():
            for watch in self.watches:
                watch.notify()

    def _set_clock(self):
        pass

    def job_states(self):
        return dict(self._db.execute(f"SELECT job_id, state FROM {self.JOBS}").fetchall())


class Postgres(Database):
    JOBS = "alkstore.jobs"
    _clock_at = None

    def open_store(self):
        return alkstore.open(self.target)

    def next_job(self, queue):
        """Return the ID of the job that a claim would get, if any."""
        self._set_clock()
        sql = "SELECT min(job_id) FROM alkstore.claim_next(%s, 'probe', 1, 1)"
        with self._db.transaction(force_rollback=True):
            return self._db.execute(sql, [queue]).fetchone()[0]

    def _set_clock(self):
        if self._clock_at != self._loop.now:
            self._clock_at = self._loop.now
            self._db.pgconn.exec_(b"SELECT setval('virtual_clock', %d)" % (self._loop.time() * 1e6))

    def _has_news(self):
        self._db.pgconn.exec_(b"")  # notifications arrive before this reply
        return list(iter(self._db.pgconn.notifies, None))


class Sqlite(Database):
    JOBS = "alkstore_jobs"
    _version = None

    def open_store(self):
        return alkstore.open(self.target, synchronous="normal")

    def next_job(self, queue):
        self._db.execute("BEGIN IMMEDIATE")
        self._db.execute(
            "INSERT INTO alkstore_claim_next(queue, worker_id) VALUES (?, 'probe')", [queue]
        )
        [(job_id,)] = self._db.execute("SELECT min(job_id) FROM alkstore_claimed")
        self._db.execute("ROLLBACK")
        return job_id

    def _has_news(self):
        previous, self._version = self._version, self._db.execute("PRAGMA data_version").fetchall()
        return self._version != previous


@contextmanager
def postgres():
    """Yield a function that provides a database. Other users of a server would affect the runs."""
    with (
        Server(settings={"autovacuum": "off"}) as server,
        psycopg.connect(server.url, autocommit=True) as admin,
    ):
        base = server.url.rpartition("/")[0]
        admin.execute("CREATE DATABASE installed")
        alkstore.install(f"{base}/installed")
        with psycopg.connect(f"{base}/installed") as connection:
            connection.execute(_CLOCK)

        @contextmanager
        def new_database(loop, queues):
            admin.execute("DROP DATABASE IF EXISTS simulation WITH (FORCE)")
            admin.execute("CREATE DATABASE simulation TEMPLATE installed")
            with psycopg.connect(url := f"{base}/simulation", autocommit=True) as connection:
                for queue in queues:
                    connection.execute(f'LISTEN "{queue}"; LISTEN "{queue}/tenant="')
                yield Postgres(url, connection, loop)

        yield new_database


@contextmanager
def sqlite():
    with tempfile.TemporaryDirectory() as root:
        alkstore.open(template := f"{root}/installed.db").close()

        @contextmanager
        def new_database(loop, queues):
            with tempfile.TemporaryDirectory(dir=root) as folder:
                path = shutil.copy(template, folder)
                with closing(sqlite3.connect(path, isolation_level=None)) as connection:
                    yield Sqlite(path, connection, loop)

        yield new_database


ENGINES = {"postgres": postgres, "sqlite": sqlite}
