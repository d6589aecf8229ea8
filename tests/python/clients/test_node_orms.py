"""The guide's line for each ORM, with the real library."""

from datetime import UTC, datetime

import pytest

from tests.python.clients.example_workers import NODE_MODULES
from tests.python.helpers.languages import output
from tests.python.helpers.nodejs import section, snippet
from tests.python.helpers.tiers import on_postgres, on_sqlite
from tests.python.helpers.workers import execute

# Each defines `transaction(run)`, and `outside`, which stands for `tx` without a transaction.
# Each has the library's usual plugins that rename columns and parse JSON.
SETUPS = {
    "Prisma 8": """
        import * as builder from "@prisma/orm-postgres/contract-builder";
        import prisma from "@prisma/orm-postgres/runtime";
        const requiredCapabilities = [...builder.postgres15, ...builder.postgresDriver];
        const contract = builder.defineContract({ requiredCapabilities }, () => ({ models: {} }));
        const outside = prisma({ contract, url: target });
        const transaction = (run) => outside.transaction(run);""",
    "Prisma 7": """
        import { PrismaBetterSqlite3 } from "@prisma/adapter-better-sqlite3";
        import { PrismaPg } from "@prisma/adapter-pg";
        import { PrismaClient } from "./generated/index.js";
        const adapter = isPostgres ? new PrismaPg(settings) : new PrismaBetterSqlite3({ url: target });
        const prisma = new PrismaClient({ adapter }), outside = prisma;
        const transaction = (run) => prisma.$transaction(run, { maxWait: 60_000, timeout: 60_000 });""",  # noqa: E501
    "Drizzle": """
        import { sql } from "drizzle-orm";
        import { drizzle } from "drizzle-orm/node-postgres";
        const outside = drizzle(connect(), { casing: "snake_case" });
        const transaction = (run) => outside.transaction(run);""",
    "Knex": """
        import knex from "knex";
        import { knexSnakeCaseMappers } from "objection";
        const outside = knex({ ...knexSnakeCaseMappers(), useNullAsDefault: true, ...(isPostgres
          ? { client: "pg", connection: target }
          : { client: "better-sqlite3", connection: { filename: target } }) });
        const transaction = (run) => outside.transaction(run);""",
    "Kysely": """
        import { CompiledQuery, Kysely, PostgresDialect, SqliteDialect } from "kysely";
        import { CamelCasePlugin, ParseJSONResultsPlugin } from "kysely";
        const plugins = [new CamelCasePlugin(), new ParseJSONResultsPlugin()];
        const dialect = isPostgres
          ? new PostgresDialect({ pool: connect() }) : new SqliteDialect({ database: connect() });
        const outside = new Kysely({ dialect, plugins });
        const transaction = (run) => outside.transaction().execute(run);""",
    "TypeORM": """
        import { DataSource } from "typeorm";
        const outside = await new DataSource(isPostgres
          ? { type: "postgres", url: target }
          : { type: "better-sqlite3", database: target }).initialize();
        const transaction = (run) => outside.transaction(run);""",
    "MikroORM": """
        import { MikroORM } from "@mikro-orm/core";
        import { PostgreSqlDriver, SqliteDriver } from "@mikro-orm/postgresql";
        import { SqliteDialect } from "kysely";
        const driver = isPostgres
          ? { driver: PostgreSqlDriver, clientUrl: target }
          : { driver: SqliteDriver, dbName: target,
              driverOptions: new SqliteDialect({ database: connect() }) };
        const orm = await MikroORM.init({ ...driver, discovery: { warnWhenNoEntities: false } });
        const outside = orm.em.fork();
        const transaction = (run) => outside.transactional(run);""",
    "Sequelize": """
        import { Sequelize } from "sequelize";
        const sequelize = new Sequelize(target, { logging: false, define: { underscored: true } });
        const outside = undefined;
        const transaction = (run) => sequelize.transaction(run);""",
    "pg-promise": """
        import pgPromise from "pg-promise";
        function receive({ data }) {
          for (const row of data) {
            for (const [name, value] of Object.entries(row)) {
              delete row[name];
              row[pgPromise.utils.camelize(name)] = value;
            }
          }
        }
        const outside = pgPromise({ receive })(target);
        const transaction = (run) => outside.tx(run);""",
    "postgres.js": """
        import postgres from "postgres";
        const outside = postgres(target, { max: 1, transform: postgres.pascal });
        const transaction = (run) => outside.begin(run);""",
}
ON_SQLITE = ("Prisma 7", "Knex", "Kysely", "TypeORM", "MikroORM")
SETTINGS = "const settings = { connectionString: target, allowExitOnIdle: true };"
PRISMA_SCHEMA = """
generator client {
  provider = "prisma-client-js"
  output = "generated"
}
datasource db {
  provider = "%s"
}
model account {
  name String @id
}"""
PROGRAM = """
import { cancel as cancelJob, enqueueBatch, getStatus } from "alkstore";
import { getSchedules, schedule, unschedule } from "alkstore";
const dbOf = (tx) => (%s);
const commit = (run) => transaction((tx) => run(dbOf(tx)));
const rollBack = (run) => assert.rejects(transaction(async (tx) => {
  await run(dbOf(tx));
  throw new Error("rolled back");
}), /rolled back/);
const payload = { text: "Zoë's $1 ? :name \\\\ \\"" };

await transaction(async (tx) => assert.throws(() => enqueue(tx, "q", 1), /Invalid database/));
await rollBack((db) => enqueue(db, "webhooks", "lost"));
const id = await commit((db) => enqueue(db, "webhooks", payload, { backoff_base_s: 0 }));
assert.equal(typeof id, isPostgres ? "string" : "bigint");
await commit(async (db) => {
  const options = { run_at: new Date("2040-01-02T03:04:05Z"), priority: -1, unique_key: "$1?" };
  const later = await enqueue(db, "later", 1, options);
  assert.deepEqual((await getStatus(db, "later", later)).run_at, options.run_at);
  assert.equal(await enqueue(db, "later", 2, options), null);
  const [first, second] = await enqueueBatch(db, "batch", [1, 2]);
  assert.equal((await getStatus(db, "batch", first)).state, "waiting");
  for (const each of [first, second]) assert.equal(await cancelJob(db, "batch", each), true);
  assert.equal(await cancelJob(db, "batch", first), false);
  assert.equal((await getStatus(db, "batch", first)).state, "unknown");
});
await rollBack((db) => schedule(db, "lost", "@daily", "q", 1));
await commit(async (db) => {
  await schedule(db, "$1?", "0 9 ? * 1#2", "q", payload, { time_zone: "Asia/Kolkata" });
  const [{ next_run_at, ...stored }, lost] = await getSchedules(db);
  assert.deepEqual([stored.name, stored.payload, lost], ["$1?", payload, undefined]);
  assert.match(next_run_at.toUTCString(), /^Mon.* 03:30:00/);
  assert.deepEqual([await unschedule(db, "$1?"), await unschedule(db, "$1?")], [true, false]);
});
await drain(async (job) => {
  assert.deepEqual([job.job_id, job.data], [id, payload]);
  await job.setProgress({ rows_done: [1] });
  const { progress } = await getStatus(dbOf(outside), "webhooks", id);
  assert.deepEqual(progress, { rows_done: [1] });
  await assert.rejects(job.ack(dbOf(outside)), /needs an open transaction/);
  await (job.counted_attempt === 1 ? rollBack : commit)((db) => job.ack(db));
  console.log(job.counted_attempt);
});
process.exit();
"""


def generate_prisma_client(folder, engine):
    provider = "postgresql" if engine == "postgres" else "sqlite"
    (folder / "schema.prisma").write_text(PRISMA_SCHEMA % provider)
    # The command's version must be that of @prisma/client: Prisma 8 has other packages.
    # Generating a client needs neither the engine for migrations nor any download.
    offline = {"PRISMA_SCHEMA_ENGINE_BINARY": "/bin/false", "CHECKPOINT_DISABLE": "1"}
    output("node", NODE_MODULES / "prisma/build/index.js", "generate", cwd=folder, **offline)


@pytest.mark.parametrize(
    ("engine", "orm"),
    [("postgres", orm) for orm in SETUPS] + [("sqlite", orm) for orm in ON_SQLITE],
    indirect=["engine"],
)
def test_calls_commit_and_roll_back_with_the_orms_transaction(
    engine, orm, run_node, node_copy, store, select
):
    lines = section("Enqueue with an ORM").splitlines()
    [glue] = [line.split("`")[1] for line in lines if line.startswith(f"| {orm} |")]
    if orm == "Prisma 7":
        generate_prisma_client(node_copy, engine)
    code = SETTINGS + SETUPS[orm] + PROGRAM % glue.replace("postgres:", f"{engine}:")
    zones = {"TZ": "Asia/Tokyo", "PGOPTIONS": "-c TimeZone=America/New_York"}
    printed, log = run_node(code, **zones)
    assert printed == "1\n2\n", log
    [(job_id,)] = select("job_id", "jobs")
    assert store.queue("later").get_job(job_id).run_at == datetime(2040, 1, 2, 3, 4, 5, tzinfo=UTC)
    assert select("sum(done), sum(retried)", "activity") == [(1, 1)]


@on_postgres
def test_the_guides_prisma_example_enqueues_with_the_account(run_node, node_copy, store, select):
    execute(store, "CREATE TABLE account (name text PRIMARY KEY)")
    generate_prisma_client(node_copy, "postgres")
    example = snippet("Enqueue with an ORM")
    run_node(f'{SETTINGS} {SETUPS["Prisma 7"]} const name = "Zoë"; {example}')
    assert execute(store, "SELECT name FROM account") == [("Zoë",)]
    assert select("payload::text", "jobs") == [('{"name":"Zoë"}',)]


def test_the_guides_transaction_that_acks_first_reads_waits_and_writes(
    engine, run_node, clock, store, select
):
    """On PostgreSQL, each one outlasts a heartbeat. On SQLite, the worker writes beside it."""
    accounts = 8 if engine == "postgres" else 50
    execute(store, "CREATE TABLE account (id integer PRIMARY KEY, balance integer)")
    execute(store, f"INSERT INTO account VALUES {','.join(f'({n}, 1)' for n in range(accounts))}")
    payments = store.queue("payments", max_attempts=1, visibility_timeout_s=3)
    payments.enqueue_batch([{"id": n} for n in range(accounts)])
    heading = "Ack first at `REPEATABLE READ`" if engine == "postgres" else "Ack first on SQLite"
    example = snippet(heading).replace("concurrency: 8", "concurrency: 8, burst: true")
    code = f"""{SETUPS["Kysely"]}
        const kysely = outside, open = database, url = target;
        const addInterest = (balance) => sleep(isPostgres ? 1500 : 2, balance + 1);
        {example}"""
    assert run_node(code) == ("", "")
    assert execute(store, "SELECT balance FROM account") == [(2,)] * accounts
    assert select("job_id", "jobs") == []


@on_sqlite
def test_drizzle_on_sqlite_shares_its_drivers_connection(run_node, select):
    code = """
        import { drizzle } from "drizzle-orm/better-sqlite3";
        const db = drizzle(connect());
        assert.throws(() => db.transaction((tx) => {
          enqueue(db.$client, "webhooks", "lost");
          tx.rollback();
        }), /Rollback/);
        db.transaction(() => enqueue(db.$client, "webhooks", "kept"));
        await drain((job) => db.transaction(() => job.ack(db.$client) ?? console.log(job.data)));"""
    assert run_node(code) == ("kept\n", "")
    assert select("job_id", "jobs") == []
