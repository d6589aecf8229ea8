"""Calls on the application's own connection. See also test_node_orms.py."""

from datetime import UTC, datetime

import pytest

from tests.python.helpers.nodejs import snippet
from tests.python.helpers.tiers import on_postgres, on_sqlite
from tests.python.helpers.workers import execute

POOL = "const pool = connect();"
# The second account of one name fails at its commit, after the enqueue.
ACCOUNTS = "CREATE TABLE account (name text PRIMARY KEY DEFERRABLE INITIALLY DEFERRED)"


def guides_recipe():
    """Return a program that makes the guide's `pool`, and has the rest as `signUp(name)`."""
    _imports, pool, body = snippet("Enqueue a job").split("\n\n")
    return f"{pool}\nasync function signUp(name) {{ {body} }}"


@on_postgres
def test_enqueue_joins_the_clients_transaction(run_node, store, target, select):
    execute(store, ACCOUNTS)
    code = f"""{guides_recipe()}
        for (const _ of [1, 2]) console.log(await signUp("Zoë").then(() => true, () => false));
        await pool.end();"""
    assert run_node(code, DATABASE_URL=target) == ("true\nfalse\n", "")
    assert select("payload::text, max_attempts", "jobs") == [('{"name":"Zoë"}', 20)]


@on_postgres
def test_the_guides_pool_survives_the_loss_of_its_connections(run_node, store, target, select):
    execute(store, ACCOUNTS)
    code = f"""{guides_recipe()}
        const [idle, busy] = [await pool.connect(), await pool.connect()];
        idle.release();
        for (const client of [idle, busy]) {{
          const ended = new Promise((resolve) => client.once("end", resolve));
          await rowsOf(`SELECT pg_terminate_backend(${{client.processID}})`);
          await ended;
        }}
        busy.release();
        await signUp("Zoë");
        await pool.end();"""
    assert "terminating connection" in run_node(code, DATABASE_URL=target)[1]
    assert select("payload::text", "jobs") == [('{"name":"Zoë"}',)]


@on_sqlite
@pytest.mark.parametrize(
    "opener",
    [
        '(await import("node:sqlite")).DatabaseSync',
        "BetterSqlite",
        '(await import("libsql")).default',
    ],
    ids=["node:sqlite", "better-sqlite3", "libsql"],
)
def test_enqueue_and_ack_join_a_sqlite_transaction(opener, run_node, select):
    code = f"""
        const Driver = {opener};
        const [db, soon] = [new Driver(target), {{ backoff_base_s: 0 }}];
        function inTransaction(end, run) {{
          db.exec("BEGIN IMMEDIATE");
          run();
          db.exec(end);
        }}
        inTransaction("ROLLBACK", () => enqueue(db, "q", "lost"));
        inTransaction("COMMIT", () => enqueue(db, "q", "kept", soon));
        await work(() => new Driver(target), "q", (job) => {{
          console.log(job.payload);
          assert.throws(() => job.ack(db), /needs an open transaction/);
          inTransaction(job.counted_attempt === 1 ? "ROLLBACK" : "COMMIT", () => job.ack(db));
        }}, {{ burst: true }});"""
    printed, log = run_node(code)
    assert printed == '"kept"\n' * 2
    assert log.endswith(
        "1 failed: the handler called job.ack, but its transaction did not commit\n"
    )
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


@on_sqlite
def test_run_at_takes_a_temporal_time_that_has_a_zone(run_node, store):
    code = """
        const add = (run_at) => enqueue(connect(), "q", 1, { run_at });
        const zoned = Temporal.ZonedDateTime.from("2040-01-02T12:04:05[Asia/Tokyo]");
        console.log(String(add(zoned)), String(add(zoned.toInstant())));
        for (const time of [zoned.toPlainDateTime(), zoned.epochMilliseconds, new Date(NaN)]) {
          assert.throws(() => add(time), /Invalid run_at/);
        }"""
    times = [store.queue("q").get_job(int(each)).run_at for each in run_node(code)[0].split()]
    assert times == [datetime(2040, 1, 2, 3, 4, 5, tzinfo=UTC)] * 2


def test_data_with_large_integers_can_be_enqueued_again(run_node, store, select):
    store.queue("webhooks").enqueue([2**63, -(2**70), 1, None])
    run_node('await drain((job) => enqueue(connect(), "next", job.data));')
    assert select("CAST(payload AS text)", "jobs") == [(f"[{2**63},{-(2**70)},1,null]",)]


def test_the_later_of_run_at_and_delay_s_counts(run_node, clock, store):
    code = """
        for (const run_at of [new Date("2040-01-02T03:04:05Z"), new Date(0)]) {
          console.log(String(await enqueue(connect(), "q", 1, { delay_s: 60, run_at })));
        }"""
    later, earlier = (store.queue("q").get_job(int(each)) for each in run_node(code)[0].split())
    assert later.run_at == datetime(2040, 1, 2, 3, 4, 5, tzinfo=UTC)
    assert (earlier.run_at - earlier.created_at).total_seconds() == 60


def test_bulk_enqueue_cancel_and_status(run_node, store):
    store.queue("webhooks").set_history(keep_s=60)
    code = """
        import { cancel as cancelJob, enqueueBatch, getStatus } from "alkstore";
        const db = connect();
        const payloads = [{ a: "é" }, "text", null, [1], 2.5];
        const ids = await enqueueBatch(db, "webhooks", payloads, { max_attempts: 1 });
        assert.deepEqual(await enqueueBatch(db, "webhooks", []), []);
        const add = async (...args) => enqueueBatch(db, "webhooks", ...args);
        await assert.rejects(add([1, NaN]), /it is NaN/);
        await assert.rejects(add("ab"), /expected an array/);
        await assert.rejects(add([1], { unique_key: "a" }), /Unknown option unique_key/);
        assert.equal(await cancelJob(db, "other", ids[4]), false);
        assert.equal(await cancelJob(db, "webhooks", String(ids[4])), true);
        assert.equal(await cancelJob(db, "webhooks", ids[4]), false);
        await assert.rejects(async () => cancelJob(db, "webhooks", null), /Invalid job_id null/);
        const seen = [];
        await drain(async (job) => {
          seen.push([job.job_id, job.data]);
          await job.setProgress(0);
          await job.setResult({ n: 1 });
          if (job.data === null) throw new Fail("no data");
        });
        assert.deepEqual(seen, ids.slice(0, 4).map((id, index) => [id, payloads[index]]));
        const { created_at, run_at, started_at, ended_at, ...first } =
          await getStatus(db, "webhooks", ids[0]);
        const expected = { state: "succeeded", attempts: 1, error: null, progress: 0 };
        assert.deepEqual(first, { ...expected, result: { n: 1 } });
        assert.ok(started_at <= ended_at && Math.abs(ended_at - Date.now()) < 600_000);
        for (const [queue, id] of [["webhooks", ids[2]], ["webhooks", ids[4]], ["other", ids[0]]]) {
          const { state, error, result } = await getStatus(db, queue, id);
          console.log(state, error, result);
        }"""
    assert run_node(code)[0] == "dead no data null\ncancelled null null\nunknown null null\n"


@on_sqlite
def test_a_value_that_json_would_change_is_refused(run_node, select):
    code = r"""
        const db = connect();
        const error = Object.assign(new Error("no such file"), { code: "ENOENT" });
        const map = Object.assign(new Map([[1, 2]]), { name: "a" });
        for (const value of [new Uint8Array([1]), error, map, () => 1, Symbol()]) {
          for (const payload of [value, [value], { value }]) {
            assert.throws(() => enqueue(db, "q", payload), /Cannot store/);
          }
        }
        assert.throws(() => enqueue(db, "q", 1, new Date()), /Invalid options/);
        assert.throws(() => enqueue(db, "q", 1, { unique_key: "\ud800" }), /valid Unicode/);
        class Order { id = 1; onChange = () => {}; }
        enqueue(db, "q", [new Order(), { id: 2, async total() {} }, new Date(0), Buffer.from([7])]);"""  # noqa: E501
    assert run_node(code) == ("", "")
    stored = '[{"id":1},{"id":2},"1970-01-01T00:00:00.000Z",{"type":"Buffer","data":[7]}]'
    assert select("payload", "jobs") == [(stored,)]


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
    assert log == f"queue payments: job {cancelled}: ack refused, the claim is no longer valid\n"
    assert execute(store, "SELECT balance FROM account") == [(1,)]
    assert select("job_id", "jobs") == [(cancelled,)]  # The cancellation has rolled back too.


@on_postgres
def test_a_handler_continues_quietly_after_its_ack(run_node, clock, store):
    store.queue("webhooks", visibility_timeout_s=1).enqueue(1)
    code = """
        const pool = connect();
        await drain(async (job) => {
          const client = await pool.connect();
          await client.query("BEGIN");
          await job.ack(client);
          await client.query("COMMIT");
          client.release();
          await sleep(1000); // Heartbeats are refused meanwhile.
          console.log(job.signal.aborted);
        });"""
    assert run_node(code) == ("false\n", "")


@on_postgres
def test_an_ack_never_commits_apart_from_the_handlers_transaction(run_node, store, select):
    """The handler hides every error, and the job must still be retried."""
    store.queue("webhooks", max_attempts=1).enqueue_batch(range(5))
    code = """
        const pool = connect();
        const client = await pool.connect();
        const refuse = (ack) => assert.rejects(ack, /needs an open transaction/);
        const cases = [
          (job) => refuse(job.ack(pool)),
          (job) => refuse(job.ack({ postgres: (text, values) => pool.query(text, values) })),
          (job) => refuse(job.ack(client)),
          async (job) => {
            await client.query("BEGIN");
            await Promise.all([refuse(job.ack(client)), client.query("ROLLBACK")]);
          },
          async (job) => {
            await client.query("BEGIN");
            await job.ack(client);
            await client.query("SELECT 1 / 0").catch(() => client.query("COMMIT"));
          },
        ];
        await drain((job) => cases[job.data](job));
        client.release();"""
    run_node(code)
    error = "the handler called job.ack, but its transaction did not commit"
    assert select("last_error", "dead_jobs") == [(error,)] * 5
    assert select("sum(done), sum(failed)", "activity") == [(0, 5)]


@on_postgres
def test_the_guide_debounces_finds_moves_and_cancels_a_job_by_its_key(run_node, store, select):
    index = store.queue("index")
    index.enqueue("started", unique_key="a")
    index.claim_one("worker").retry(delay_s=60)
    index.enqueue("other", unique_key="b")
    index.debounce("a", "earlier", delay_s=5)
    *steps, cancel = snippet("Debounce, find, move or cancel a job by its key").splitlines()
    code = f"""{POOL} const key = "a", payload = ["latest"];
        {"\n".join(steps)}
        const [moved] = await rowsOf(`SELECT run_at FROM @jobs WHERE job_id = ${{job.job_id}}`);
        console.log(job.payload, Math.round((moved.run_at - job.run_at) / 600_000) * 10);
        {cancel}"""
    assert run_node(code) == ("[ 'latest' ] 60\n", "")
    assert select("payload::text", "jobs ORDER BY job_id") == [('"started"',), ('"other"',)]


@on_postgres
def test_the_guide_counts_and_lists_jobs(run_node, store, roles):
    store.queue("emails").enqueue_batch(["a", "b"])
    code = POOL + snippet("Count and list jobs")
    code += "console.log(counts.rows[0].ready, ...jobs.rows.map((job) => job.payload));"
    assert run_node(code, target=roles.create("viewer")) == ("2 a b\n", "")
