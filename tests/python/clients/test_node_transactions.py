"""`enqueue` and `job.ack` on the application's connection, and the ORM and cron recipes."""

from datetime import UTC, datetime
from zoneinfo import ZoneInfo

import pytest

from tests.python.clients.example_workers import NODE_MODULES
from tests.python.helpers.languages import output
from tests.python.helpers.nodejs import NODE_24, snippet
from tests.python.helpers.tiers import on_postgres, on_sqlite
from tests.python.helpers.workers import execute

POOL = "const pool = connect();"
# What the guide's recipe for each ORM expects.
ORMS = {
    "Prisma": """
        import { PrismaPg } from "@prisma/adapter-pg";
        import { PrismaClient } from "./generated/index.js";
        const settings = { connectionString: target, allowExitOnIdle: true };
        const prisma = new PrismaClient({ adapter: new PrismaPg(settings) });""",
    "Drizzle": """
        import { drizzle } from "drizzle-orm/node-postgres";
        import { pgTable, text } from "drizzle-orm/pg-core";
        const [db, account] = [drizzle(connect()), pgTable("account", { name: text() })];""",
    "Kysely": """
        import { Kysely, PostgresDialect } from "kysely";
        const db = new Kysely({ dialect: new PostgresDialect({ pool: connect() }) });""",
}
PRISMA_SCHEMA = """
generator client {
  provider = "prisma-client-js"
  output = "generated"
}
datasource db {
  provider = "postgresql"
}
model account {
  name String @id
}"""
# The second account of one name fails at its commit, after the enqueue.
ACCOUNTS = "CREATE TABLE account (name text PRIMARY KEY DEFERRABLE INITIALLY DEFERRED)"


def sign_up_twice(heading):
    """Return a program that runs the guide's recipe twice, and prints whether each has worked."""
    lines = snippet(heading).splitlines()
    imports = [line for line in lines if line.startswith("import") and "alkstore" not in line]
    body = "\n".join(line for line in lines if not line.startswith("import"))
    return f"""{"".join(imports)}
        async function signUp(name, runAt) {{ {body} }}
        for (const _ of [1, 2]) {{
          const done = signUp("Zoë", new Date("2040-01-02T03:04:05Z"));
          console.log(await done.then(() => true, () => false));
        }}"""


@on_postgres
def test_enqueue_joins_the_clients_transaction(run_node, store, select):
    execute(store, ACCOUNTS)
    assert run_node(POOL + sign_up_twice("Enqueue a job")) == ("true\nfalse\n", "")
    assert select("payload::text, max_attempts", "jobs") == [('{"name":"Zoë"}', 20)]


@on_sqlite
@pytest.mark.parametrize(
    ("node", "opener"),
    [
        (NODE_24, '(await import("node:sqlite")).DatabaseSync'),
        ("node", "BetterSqlite"),
        ("node", '(await import("libsql")).default'),
    ],
    ids=["node:sqlite", "better-sqlite3", "libsql"],
)
def test_enqueue_and_ack_join_a_sqlite_transaction(node, opener, run_node, select):
    code = f"""
        const Driver = {opener};
        const db = new Driver(target);
        function inTransaction(end, run) {{
          db.exec("BEGIN IMMEDIATE");
          run();
          db.exec(end);
        }}
        inTransaction("ROLLBACK", () => enqueue(db, "q", "lost"));
        inTransaction("COMMIT", () => assert.equal(typeof enqueue(db, "q", "kept"), "bigint"));
        await work(() => new Driver(target), "q", (job) => {{
          console.log(job.payload);
          inTransaction(job.counted_attempt === 1 ? "ROLLBACK" : "COMMIT", () => job.ack(db));
          if (job.counted_attempt === 1) throw new Retry("again", {{ delay_s: 0 }});
        }}, {{ burst: true }});"""
    printed, log = run_node(code, node)
    assert printed == '"kept"\n' * 2
    assert "refused" not in log
    assert select("job_id", "jobs") == []


def test_enqueue_passes_its_options(run_node, store, select):
    code = """
        pg.types.setTypeParser(pg.types.builtins.INT8, Number);
        const db = connect();
        const add = async (options) => enqueue(db, "q", [1], options);
        const id = await add({ delay_s: 60, priority: -2, expires_s: 90, max_attempts: 9,
          visibility_timeout_s: 8, backoff_base_s: 7, dead_letter_retention_s: 6,
          unique_key: "u" });
        assert.equal(typeof id, isPostgres ? "string" : "bigint");
        assert.equal(await add({ unique_key: "u", run_at: undefined }), null);
        const once = { idempotency_key: "i", idempotency_ttl_s: 600, serial_key: "s" };
        const first = await add(once);
        assert.ok(BigInt(first) > BigInt(id));
        assert.equal(await add(once), first);
        await assert.rejects(add({ startAfter: 5 }), /Unknown option startAfter/);
        await assert.rejects(add({ run_at: "tomorrow" }), /Invalid run_at 'tomorrow': .* Date/);
        await assert.rejects(add({ delay_s: NaN }), /Invalid delay_s NaN/);
        await assert.rejects(add({ max_attempts: 0 }), /invalid_option/);
        assert.throws(() => enqueue(target, "q", 1), /Invalid database/);"""
    assert run_node(code) == ("", "")
    columns = """condition, priority, max_attempts, visibility_timeout_s, backoff_base_s,
        dead_letter_retention_s, unique_key, serial_key, expires_at IS NULL"""
    assert select(columns, "jobs ORDER BY job_id") == [
        ("delayed", -2, 9, 8, 7, 6, "u", None, False),
        ("ready", 0, 3, 300, 5, None, None, "s", True),
    ]


def test_run_at_is_never_early_and_the_present_is_ready(run_node, store):
    code = """
        const times = [new Date("2040-01-02T03:04:05.001Z"), new Date()];
        for (const run_at of times) console.log(String(await enqueue(connect(), "q", 1, { run_at })));"""  # noqa: E501
    ids = run_node(code, TZ="America/New_York")[0].split()
    future, present = (store.queue("q").get_job(int(job_id)) for job_id in ids)
    assert future.run_at == datetime(2040, 1, 2, 3, 4, 6, tzinfo=UTC)
    assert present.condition == "ready"


@on_postgres
@pytest.mark.parametrize("orm", ORMS)
def test_the_guides_orm_recipe_joins_the_transaction_and_keeps_the_time(
    orm, run_node, node_copy, store, select
):
    execute(store, ACCOUNTS)
    if orm == "Prisma":
        (node_copy / "schema.prisma").write_text(PRISMA_SCHEMA)
        # Generating a client needs neither the engine for migrations nor any download.
        offline = {"PRISMA_SCHEMA_ENGINE_BINARY": "/bin/false", "CHECKPOINT_DISABLE": "1"}
        output(
            NODE_24, NODE_MODULES / "prisma/build/index.js", "generate", cwd=node_copy, **offline
        )
    code = ORMS[orm] + sign_up_twice(f"Enqueue with {orm}")
    zones = {"TZ": "Asia/Tokyo", "PGOPTIONS": "-c TimeZone=America/New_York"}
    assert run_node(code, NODE_24, **zones)[0] == "true\nfalse\n"
    run_at = datetime(2040, 1, 2, 3, 4, 5, tzinfo=UTC)
    assert select("payload::text, run_at", "jobs") == [('{"name":"Zoë"}', run_at)]


@on_postgres
def test_the_guides_ack_commits_with_the_handlers_writes(run_node, store, select):
    """The first job is cancelled while it runs, so its write must roll back."""
    cancelled, _ = store.queue("payments").enqueue_batch([{"amount": 100}, {"amount": 1}])
    execute(
        store,
        f"""CREATE TABLE account AS SELECT 0 AS balance;
        CREATE FUNCTION cancel() RETURNS trigger LANGUAGE plpgsql AS
        $$ BEGIN PERFORM alkstore.cancel('payments', {cancelled}); RETURN NEW; END $$;
        CREATE TRIGGER cancel AFTER UPDATE ON account FOR EACH ROW WHEN (NEW.balance = 100)
        EXECUTE FUNCTION cancel()""",
    )
    recipe = snippet("Ack in your transaction").rstrip().removesuffix(");") + ", { burst: true });"
    _, log = run_node(f"{POOL} const url = target; {recipe}")
    assert log == f"job {cancelled}: ack refused, the claim is no longer valid\n"
    assert execute(store, "SELECT balance FROM account") == [(1,)]
    assert select("job_id", "jobs") == [(cancelled,)]  # The cancellation has rolled back too.


@on_postgres
def test_a_handler_continues_quietly_after_its_ack(run_node, clock, store):
    store.queue("webhooks", visibility_timeout_s=1).enqueue(1)
    code = """
        const pool = connect();
        await drain(async (job) => {
          assert.throws(() => job.ack(pool), /A pool would commit the ack by itself/);
          const client = await pool.connect();
          await job.ack(client);
          client.release();
          await sleep(1000); // Heartbeats are refused meanwhile.
          console.log(job.signal.aborted);
        });"""
    assert run_node(code) == ("false\n", "")


@on_postgres
def test_the_guides_cron_recipe_plans_each_run_once(run_node, select):
    for _ in range(2):
        assert run_node(POOL + snippet("Run a job on a cron schedule")) == ("", "")
    times = [
        time.astimezone(ZoneInfo("Europe/Berlin")) for (time,) in select("run_at", "planned_runs")
    ]
    assert len(times) == len(set(times)) == 1000
    assert {(time.hour, time.weekday()) for time in times} == {(9, day) for day in range(5)}
