"""The guide's line for each ORM, with the real library."""

from datetime import UTC, datetime

import pytest

from tests.python.clients.example_workers import NODE_MODULES
from tests.python.helpers.languages import output
from tests.python.helpers.nodejs import section, snippet
from tests.python.helpers.tiers import on_postgres, on_sqlite
from tests.python.helpers.workers import execute

# Each defines `transaction(run)`, and `outside`, which stands for `tx` without a transaction.
SETUPS = {
    "Prisma": """
        import { PrismaBetterSqlite3 } from "@prisma/adapter-better-sqlite3";
        import { PrismaPg } from "@prisma/adapter-pg";
        import { PrismaClient } from "./generated/index.js";
        const adapter = isPostgres ? new PrismaPg(settings) : new PrismaBetterSqlite3({ url: target });
        const prisma = new PrismaClient({ adapter }), outside = prisma;
        const transaction = (run) => prisma.$transaction(run, { maxWait: 60_000, timeout: 60_000 });""",  # noqa: E501
    "Drizzle": """
        import { sql } from "drizzle-orm";
        import { drizzle } from "drizzle-orm/node-postgres";
        const outside = drizzle(connect());
        const transaction = (run) => outside.transaction(run);""",
    "Knex": """
        import knex from "knex";
        const outside = knex(isPostgres
          ? { client: "pg", connection: target }
          : { client: "better-sqlite3", connection: { filename: target }, useNullAsDefault: true });
        const transaction = (run) => outside.transaction(run);""",
    "Kysely": """
        import { CompiledQuery, Kysely, PostgresDialect, SqliteDialect } from "kysely";
        const dialect = isPostgres
          ? new PostgresDialect({ pool: connect() }) : new SqliteDialect({ database: connect() });
        const outside = new Kysely({ dialect });
        const transaction = (run) => outside.transaction().execute(run);""",
    "TypeORM": """
        import { DataSource } from "typeorm";
        const outside = await new DataSource(isPostgres
          ? { type: "postgres", url: target }
          : { type: "better-sqlite3", database: target }).initialize();
        const transaction = (run) => outside.transaction(run);""",
    "Sequelize": """
        import { Sequelize } from "sequelize";
        const sequelize = new Sequelize(target, { logging: false }), outside = undefined;
        const transaction = (run) => sequelize.transaction(run);""",
    "pg-promise": """
        import pgPromise from "pg-promise";
        const outside = pgPromise()(target);
        const transaction = (run) => outside.tx(run);""",
    "postgres.js": """
        import postgres from "postgres";
        const outside = postgres(target, { max: 1 });
        const transaction = (run) => outside.begin(run);""",
}
ON_SQLITE = ("Prisma", "Knex", "Kysely", "TypeORM")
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
  await enqueue(db, "later", 1, options);
  assert.equal(await enqueue(db, "later", 2, options), null);
  const [first, second] = await enqueueBatch(db, "batch", [1, 2]);
  assert.equal((await getStatus(db, "batch", first)).state, "waiting");
  for (const each of [first, second]) assert.equal(await cancelJob(db, "batch", each), true);
});
await drain(async (job) => {
  assert.deepEqual([job.job_id, job.data], [id, payload]);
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
    if orm == "Prisma":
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
    run_node(f'{SETTINGS} {SETUPS["Prisma"]} const name = "Zoë"; {snippet("Enqueue with an ORM")}')
    assert execute(store, "SELECT name FROM account") == [("Zoë",)]
    assert select("payload::text", "jobs") == [('{"name":"Zoë"}',)]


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
