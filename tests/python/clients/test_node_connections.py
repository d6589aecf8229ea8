"""The first argument of the Node.js worker's `work`: SQLite drivers, and the settings of a pool."""

import json
import os
import shutil
import sqlite3
import subprocess
from contextlib import closing
from urllib.parse import urlsplit

import psycopg
import pytest

from alkstore._engines.installers import installer
from tests.harness.pgbouncer import PgBouncer
from tests.harness.server import Server
from tests.python.clients.example_workers import EXAMPLES, NODE_MODULES, ExampleWorker
from tests.python.helpers.languages import output
from tests.python.helpers.nodejs import add_package, section, snippet
from tests.python.helpers.tiers import on_postgres, on_sqlite
from tests.python.helpers.workers import execute, is_gone

# Each driver's import, and its name in the guide's table.
DRIVERS = {
    "node:sqlite": ("{ DatabaseSync }", "`node:sqlite`"),
    "better-sqlite3": ("Database", "better-sqlite3"),
    "libsql": ("Database", "`@libsql/client`"),
}


@pytest.fixture
def run(run_node):
    return run_node


@pytest.fixture
def webhooks(store):
    return store.queue("webhooks")


def with_driver(driver, code):
    """Return a program whose `open` is the guide's function for this driver."""
    name, title = DRIVERS[driver]
    [row] = [line for line in section("SQLite").splitlines() if line.startswith(f"| {title}")]
    function = row.split("|")[2].split("`")[1].replace('"app.db"', "target")
    return f'import {name} from "{driver}"; const open = {function};\n{code}'


@on_sqlite
@pytest.mark.parametrize("driver", DRIVERS)
def test_handlers_write_to_the_workers_file_with_its_driver(driver, run, store, webhooks, select):
    execute(store, "CREATE TABLE sent (job_id, type)")
    webhooks.cancel(webhooks.enqueue(None))
    execute(store, f"UPDATE sqlite_sequence SET seq = {2**53} WHERE name = 'alkstore_enqueue'")
    jobs = webhooks.enqueue_batch(range(60))
    assert jobs[0] > 2**53  # A number would round every second ID.
    code = """
        const db = open();
        async function send(job) {
          db.exec("BEGIN IMMEDIATE");
          db.prepare("INSERT INTO sent VALUES (?, ?)").run(job.job_id, typeof job.job_id);
          await sleep(2); // Meanwhile, the acks and claims of other jobs find the file locked.
          db.exec("COMMIT");
        }
        let previous = Promise.resolve(); // An ORM with one connection queues its transactions.
        await runJobs(open, 60, async (job) => {
          await assert.rejects(job.setResult(1), /history/); // The worker must roll this back.
          await (previous = previous.then(() => send(job)));
        }, { concurrency: 4 });"""
    assert run(with_driver(driver, code)) == ("", "")
    assert execute(store, "SELECT * FROM sent ORDER BY 1") == [(job, "bigint") for job in jobs]
    assert select("job_id", "jobs") == []
    assert execute(store, "PRAGMA integrity_check") == [("ok",)]


@on_sqlite
@pytest.mark.parametrize("driver", DRIVERS)
def test_a_locked_file_blocks_neither_the_start_nor_the_event_loop(
    driver, run, target, webhooks, tmp_path
):
    webhooks.enqueue(1)
    copy = tmp_path / "copy.db"  # It is not in WAL mode, so the lock also excludes readers.
    with closing(sqlite3.connect(target)) as connection:
        connection.execute("VACUUM INTO ?", (str(copy),))
    code = """
        const db = open();
        db.exec("BEGIN EXCLUSIVE");
        const opened = [];
        async function openPatiently() {
          opened.push(open());
          opened.at(-1).exec("PRAGMA busy_timeout = 600000");
          return opened.at(-1);
        }
        // Even a short wait in the driver would hold up a handler that has a transaction open.
        const show = () => console.log(opened[0].prepare("PRAGMA busy_timeout").all()[0].timeout);
        const worker = runJobs(openPatiently, 1, show);
        await sleep(100);
        db.exec("COMMIT");
        await worker;"""
    assert run(with_driver(driver, code), target=copy) == ("0\n", "")
    with closing(sqlite3.connect(copy)) as connection:
        assert connection.execute("PRAGMA journal_mode").fetchone() == ("wal",)


@on_sqlite
@pytest.mark.parametrize("driver", DRIVERS)
def test_the_applications_connection_is_refused_and_left_as_it_is(driver, run):
    code = """
        const db = open();
        db.exec("PRAGMA busy_timeout = 1234");
        await assert.rejects(runJobs(db, 1), /cannot share .* pass a function that opens a new/);
        for (const shared of [() => db, async () => db]) {
          await assert.rejects(runJobs(shared, 1), /same connection twice.* opens a new/);
        }
        assert.equal(db.prepare("PRAGMA busy_timeout").all()[0].timeout, 1234);"""
    assert run(with_driver(driver, code)) == ("", "")


@on_sqlite
def test_a_function_that_returns_no_sqlite_connection_is_refused(run):
    code = """
        import Async from "libsql/promise";
        for (const open of [() => {}, String, () => new pg.Pool(), () => new Async(target)]) {
          await assert.rejects(runJobs(open, 1), /must return a connection of node:sqlite/);
        }"""
    assert run(code) == ("", "")


@on_sqlite
def test_a_path_is_refused(run):
    code = "await assert.rejects(runJobs(target, 1), /opens the file with your own driver/);"
    assert run(code) == ("", "")


@on_sqlite
def test_the_typescript_example_needs_no_driver_for_sqlite(tmp_path, target, webhooks, receiver):
    add_package(shutil.copytree(EXAMPLES / "typescript", tmp_path / "typescript"))
    (tmp_path / "typescript/node_modules/croner").symlink_to(NODE_MODULES / "croner")
    command = ["node", tmp_path / "typescript/worker.mts"]
    job_id = webhooks.enqueue({"url": receiver.url, "body": "hello"})
    with ExampleWorker("typescript", command, target, tmp_path / "log") as worker:
        try:
            receiver.next().answer(200)
            assert worker.shut_down() == ""
        finally:
            worker.kill()
    assert is_gone(webhooks, job_id)
    missing = tmp_path / "missing.db"
    assert b"does not exist" in subprocess.run([*command, missing], capture_output=True).stderr
    assert not missing.exists()


@on_postgres
def test_a_pool_or_a_client_is_refused(run):
    code = """
        const pool = new pg.Pool({ connectionString: target });
        const others = [new pg.Client(target), new URL(target), Promise.resolve(target), 7];
        for (const database of [pool, { query: pool.query }, ...others]) {
          await assert.rejects(runJobs(database, 1), /cannot share .* such as pool.options/);
        }
        await assert.rejects(runJobs(undefined, 1), /No database/);
        assert.equal(pool.totalCount, 0);"""
    assert run(code) == ("", "")


@on_postgres
@pytest.mark.parametrize("password", ['"secret"', "async () => 'secret'"])
def test_a_pools_options_keep_their_hidden_password(password, run, target, webhooks):
    job_id, url = webhooks.enqueue(1), urlsplit(target)
    with PgBouncer(url.port, "session", password="secret") as pooler:
        settings = {"host": "127.0.0.1", "port": pooler.port, "database": url.path[1:]}
        code = f"""
            const settings = {json.dumps(settings)};
            const pool = new pg.Pool({{ ...settings, user: "postgres", password: {password} }});
            await runJobs(pool.options, 1);"""
        assert run(code) == ("", "")
    assert is_gone(webhooks, job_id)


def require_tls_and_passwords(server):
    """Restart a server so that it accepts only such logins over TCP. Return its certificate."""
    key, certificate = server.data / "server.key", server.data / "server.crt"
    request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=localhost"
    output("openssl", *request.split(), "-keyout", key, "-out", certificate)
    os.chown(key, server.data.stat().st_uid, -1)
    rules = "local all all trust\nhostssl all all all scram-sha-256\n"
    (server.data / "pg_hba.conf").write_text(rules)
    server.psql("ALTER SYSTEM SET ssl = on")
    server.stop()
    server.start()
    return certificate


@on_postgres
def test_the_guides_settings_use_tls_and_survive_a_failing_password_function(run):
    # A login that the worker leaves unfinished would keep its process alive until this timeout.
    with Server(settings={"authentication_timeout": "600"}) as server:
        server.psql("CREATE DATABASE app; CREATE ROLE worker LOGIN PASSWORD 'secret'")
        setup = "SELECT alkstore.grant_worker('worker'), alkstore.enqueue('webhooks', '7')"
        server.psql(f"{installer('postgres')}; {setup}", database="app")
        certificate = require_tls_and_passwords(server)
        code = """
            let calls = 0;
            async function getToken() {
              if (++calls < 8) throw new TypeError("token service: authentication failed");
              return "secret";
            }
            function handle(job) {
              console.log(job.payload);
              process.kill(process.pid, "SIGTERM");
            }
            """ + snippet("PostgreSQL").replace("db.example.com", "localhost")
        printed, log = run(code, PGPORT=str(server.port), NODE_EXTRA_CA_CERTS=str(certificate))
        assert printed == "7\n"
        assert "failed: Error: the password function threw TypeError: token service" in log
        assert server.psql("SELECT count(*) FROM alkstore.jobs", database="app") == "0"


@on_postgres
def test_a_tls_error_ends_a_worker_only_before_its_first_connection(run):
    with Server(settings={"authentication_timeout": "600"}) as server:
        server.psql("CREATE DATABASE app; CREATE ROLE worker SUPERUSER LOGIN PASSWORD 'secret'")
        server.psql(installer("postgres"), database="app")
        certificate = require_tls_and_passwords(server)
        code = """
            import { copyFileSync, writeFileSync } from "node:fs";
            const { CERTIFICATE, PORT } = process.env, root = `${import.meta.dirname}/root.crt`;
            const url = `postgresql://worker:secret@localhost:${PORT}/app?sslmode=verify-full`;
            const trusting = `${url}&sslrootcert=${root}`;
            const options = { burst: true, logger: { warn() {}, error() {} } };
            const fails = (url, error) => assert.rejects(runJobs(url, 1, () => {}, options), error);
            await fails(`${target}?sslmode=verify-full`, /does not support SSL/);
            await fails(url, /self-signed certificate/);
            await fails(trusting, /ENOENT/);
            copyFileSync(CERTIFICATE, root);
            await fails(`${trusting}&sslkey=${root}`, /DECODER|PEM/);

            const admin = new pg.Client(trusting);
            await admin.connect();
            await runJobs(trusting, 1, (job) => console.log(job.data), {
              listen: false,
              pollMs: 20,
              logger: { warn() {}, error(text) {
                if (!/self-signed/.test(text)) return;
                copyFileSync(CERTIFICATE, root);
                enqueue(admin, "webhooks", "renewed");
              } },
              async onReady() {
                writeFileSync(root, "");
                await admin.query(`SELECT pg_terminate_backend(pid) FROM pg_stat_activity
                  WHERE datname = 'app' AND pid <> pg_backend_pid()`);
              },
            });
            await admin.end();"""
        assert run(code, PORT=str(server.port), CERTIFICATE=str(certificate)) == ("renewed\n", "")


@on_postgres
def test_every_connection_has_the_settings(run, webhooks):
    webhooks.enqueue(1)
    code = """
        const onConnect = (client) => client.query("SET application_name = hooked");
        const sql = `SELECT application_name AS name, query ~ '^LISTEN' AS listens
          FROM pg_stat_activity WHERE datname = current_database() AND usename = current_user
          AND application_name IN ('hooked', 'given')`;
        const settings = { connectionString: target, application_name: "given", max: 1, onConnect };
        await runJobs(settings, 1, async () => {
          let rows = [];
          while (!rows.some((row) => row.listens)) rows = await rowsOf(sql);
          console.log([...new Set(rows.map((row) => row.name))].join(), rows.length <= 3);
        }, { timeoutMs: 20_000 });"""
    assert run(code) == ("hooked true\n", "")


@on_postgres
@pytest.mark.parametrize("setting", ["query_timeout: 3000", "lock_timeout: 50"])
def test_a_wait_for_a_lock_follows_the_settings(setting, run, target, webhooks):
    """The server must end each wait, because it would not notice that the worker has left."""
    webhooks.enqueue(1)
    with psycopg.connect(target, autocommit=True) as connection:
        connection.execute(
            """CREATE FUNCTION show_timeout() RETURNS trigger LANGUAGE plpgsql
            AS $$ BEGIN RAISE '%', current_setting('lock_timeout'); END $$;
            CREATE TRIGGER show_timeout BEFORE INSERT ON alkstore._job
            FOR EACH ROW EXECUTE FUNCTION show_timeout()"""
        )
    code = f"""
        const show = (job) => job.createBatch(1, []).catch((error) => console.log(error.message));
        await runJobs({{ connectionString: target, {setting} }}, 1, show);"""
    assert run(code)[0] == ("1s\n" if setting.startswith("query") else "50ms\n")


@on_postgres
def test_the_applications_type_parsers_do_not_affect_the_worker(run, webhooks, select):
    first = webhooks.enqueue(1)
    webhooks.enqueue(2)
    code = """
        pg.types.setTypeParser(pg.types.builtins.INT8, Number);
        const types = { getTypeParser: () => (text) => ({ text }) };
        const show = (job) => console.log([job.job_id, job.attempt, job.payload, job.timeout_s]);
        await runJobs(target, 1, show);
        await runJobs({ connectionString: target, types, binary: true }, 1, show);"""
    assert run(code) == (f"[ '{first}', '1', '1', 300 ]\n[ '{first + 1}', '1', '2', 300 ]\n", "")
    assert select("job_id", "jobs") == []
