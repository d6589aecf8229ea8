"""The npm package refuses a SQLite file that the process also opens with another driver."""

import shutil

import pytest

from tests.python.clients.example_workers import NODE_MODULES
from tests.python.helpers.nodejs import add_migrations
from tests.python.helpers.tiers import on_sqlite

pytestmark = on_sqlite

# The tests' own process must not have the file open, because that keeps the WAL from being deleted.
SET_UP = """
import { execFileSync } from "node:child_process";
import { openSync, rmSync, statSync } from "node:fs";
import { DatabaseSync } from "node:sqlite";
import { install } from "alkstore";
const other = () => new DatabaseSync(target);
const REFUSAL = /Two SQLite drivers have opened .*own.db in this process/;
await install(database);
connect().exec("CREATE TABLE account (n)").close();
/** Commits 100 rows, and prints how many another process sees. */
function commitAndCount(db) {
  for (let n = 0; n < 100; n++) db.exec("INSERT INTO account VALUES (1)");
  const count = `new (require("node:sqlite").DatabaseSync)(process.argv[1])
    .prepare("SELECT * FROM account").all().length.toString()`;
  console.log(Number(execFileSync(process.execPath, ["-p", count, target])));
}
"""


@pytest.fixture
def run(run_node, node_copy, tmp_path):
    add_migrations(node_copy)
    options = {"target": tmp_path / "own.db", "NODE_OPTIONS": "--expose-gc"}
    return lambda code: run_node(SET_UP + code, **options)[0]


@pytest.mark.parametrize("driver", ["node:sqlite", "libsql", "another-version"])
def test_a_second_driver_is_refused_and_later_commits_survive(driver, run, node_copy):
    if driver == "another-version":  # Prisma 7's adapter installs its own better-sqlite3.
        shutil.copytree(
            NODE_MODULES / "better-sqlite3",
            node_copy / "node_modules" / driver,
            ignore=shutil.ignore_patterns("deps"),
        )
    code = f"""
        import Driver from "{driver}";
        const open = () => new (Driver.DatabaseSync ?? Driver)(target);
        const app = connect();
        enqueue(app, "webhooks", 1);
        await assert.rejects(install(open), REFUSAL);
        await assert.rejects(runJobs(open, 1), REFUSAL);
        assert.deepEqual(app.prepare("SELECT * FROM alkstore_workers").all(), []);
        await sleep(0);
        gc();
        await sleep(0);
        commitAndCount(app);"""
    assert run(code) == "100\n"


def test_a_worker_does_not_write_beside_a_transaction_of_an_orm_that_connects_late(run):
    code = """
        const setUp = connect();
        enqueue(setUp, "webhooks", 1);
        setUp.close();
        const walSize = () => statSync(`${target}-wal`).size;
        let app, size;
        function handle() {
          app = connect().exec("BEGIN; INSERT INTO account VALUES (0)");
          size = walSize();
        }
        await assert.rejects(runJobs(other, 1, handle), REFUSAL);
        assert.equal(walSize(), size);
        app.exec("COMMIT");
        commitAndCount(app);"""
    assert run(code) == "101\n"


def test_a_server_with_many_descriptors_finds_the_driver_too(run):
    code = """
        for (let n = 0; n < 500; n++) openSync(process.execPath);
        let app;
        const onReady = () => (app = connect()).exec("SELECT * FROM account");
        await assert.rejects(runJobs(other, 1, () => {}, { onReady, pollMs: 10 }), REFUSAL);
        commitAndCount(app);"""
    assert run(code) == "100\n"


def test_a_worker_checks_again_before_it_closes_the_file(run):
    code = """
        let app;
        // The application opens the file just after the worker's last write.
        class Late extends DatabaseSync {
          prepare(sql) {
            if (sql.includes("check_out")) (app = connect()).exec("SELECT * FROM account");
            return super.prepare(sql);
          }
        }
        await assert.rejects(work(() => new Late(target), "q", () => {}, { burst: true }), REFUSAL);
        commitAndCount(app);"""
    assert run(code) == "100\n"


def test_a_worker_stops_if_another_driver_has_deleted_its_wal(run):
    code = """
        const onReady = () => connect().exec("SELECT * FROM account").close();
        await assert.rejects(runJobs(other, 1, () => {}, { onReady, pollMs: 10 }), REFUSAL);
        commitAndCount(connect());"""
    assert run(code) == "100\n"


def test_other_files_many_connections_and_a_deleted_database_are_allowed(run):
    code = """
        const cache = new DatabaseSync(`${target}.cache`);
        cache.exec("PRAGMA journal_mode = WAL; CREATE TABLE page (n)");
        const connections = [connect(), connect(), connect()];
        for (const each of connections) enqueue(each, "webhooks", 1);
        const handle = () => console.log("ran");
        await Promise.all([install(database), drain(handle), drain(handle)]);
        enqueue(connections[0], "webhooks", 1);
        // A test's teardown can come before its worker has stopped.
        const remove = () => ["", "-wal", "-shm"].map((end) => rmSync(target + end));
        await runJobs(database, 1, remove);"""
    assert run(code) == "ran\n" * 3
