"""What a Node.js handler's result, errors and context do to its job, and what the worker logs."""

import re
import sqlite3
from contextlib import closing

import psycopg
import pytest

from alkstore._engines.installers import installer
from tests.python.helpers.tiers import on_postgres, on_sqlite
from tests.python.helpers.workers import is_gone


@pytest.fixture
def webhooks(store):
    return store.queue("webhooks", max_attempts=1)


@on_sqlite
def test_work_that_failed_or_never_ran_is_not_acked(run_node, webhooks):
    cases = {
        '[sleep(50).then(() => console.log("slow")), Promise.reject(new Error("b"))]': "Error: b",
        '[[sleep(1).then(() => new Fail("nested"))]]': "nested",
        'new Set([sleep(1).then(() => new Fail("in a set"))])': "in a set",
        'new Map([[1, sleep(1).then(() => new Fail("in a map"))]])': "in a map",
        '({ sent: sleep(1).then(() => new Fail("in an object")) })': "in an object",
        "(function* () {})()": "TypeError: the handler returned a generator",
        "(async function* () {})()": "TypeError: the handler returned a generator",
        'new Fail("returned")': "returned",
        'new Retry("returned")': "returned",
        "Fail": "TypeError: the handler returned the class Fail",
        "void job.setResult(1)": ".*history",  # The handler does not await it.
    }
    failing = webhooks.enqueue_batch(range(len(cases)))
    snoozed, done = webhooks.enqueue_batch([len(cases), len(cases) + 1])
    harmless = """{
        const client = new (class { closed = new Promise(() => {}); })();
        const a = [1, sleep(1), { get x() { throw 1; } }, client];
        a.push(a);
        return a;
    }"""
    results = [*cases, "new Snooze(60)", harmless]
    handlers = ", ".join(f"(job) => {result}" for result in results)
    code = f"await drain((job) => [{handlers}][job.payload](job));"
    assert run_node(code)[0] == "slow\n"
    for job_id, pattern in zip(failing, cases.values(), strict=True):
        assert re.match(pattern, webhooks.get_job(job_id).last_error)
    assert webhooks.get_job(snoozed).condition == "delayed"
    assert is_gone(webhooks, done)


@on_sqlite
def test_an_unusable_handler_or_queue_is_refused_before_any_claim(run_node, webhooks):
    job_id = webhooks.enqueue(1)
    code = """
        for (const handle of [undefined, {}, function* () {}, async function* () {}]) {
          await assert.rejects(drain(handle), /Invalid handler .* not a generator/);
        }
        await assert.rejects(work(database, ["webhooks"], () => {}), /call work for each/);"""
    assert run_node(code) == ("", "")
    assert webhooks.get_job(job_id).attempts == 0


@on_postgres
def test_a_jobs_context_reaches_no_other_job(run_node, store):
    store.queue("webhooks").enqueue_batch(range(100))
    code = """
        import { AsyncLocalStorage } from "node:async_hooks";
        const customer = new AsyncLocalStorage();
        const seen = [];
        await customer.run("application", () => drain(async (job) => {
          seen.push(customer.getStore());
          customer.enterWith(job.payload);
          await job.setProgress(1);
          assert.equal(customer.getStore(), job.payload);
        }, { concurrency: 3 }));
        console.log(seen.length, ...new Set(seen));"""
    assert run_node(code) == ("100 application\n", "")


def test_retry_sets_the_delay_and_uses_an_attempt(run_node, clock, store):
    webhooks = store.queue("webhooks")
    job_id = webhooks.enqueue(1)
    code = """
        for (const args of [[900], ["a", 900], ["a", { delay: 900 }]]) {
          assert.throws(() => new Retry(...args), /write new Retry.*delay_s: 900/);
        }
        assert.throws(() => new Retry("a", { delay_s: -1 }), /Invalid delay_s -1/);
        await drain(() => { throw new Retry("rate limited", { delay_s: 899.5 }); });"""
    run_node(code)
    job = webhooks.get_job(job_id)
    assert (job.attempts, job.released, job.retry_error) == (1, 0, "rate limited")
    assert (job.run_at - job.created_at).total_seconds() == 900


@on_sqlite
def test_a_long_error_keeps_its_stack_and_cause_and_the_log_stays_safe(run_node, webhooks):
    job_id = webhooks.enqueue(1)
    code = r"""
        await drain(function importRows() {
          throw new Error("\x1b[2J\r\x9b" + "x".repeat(1e6), { cause: new Error("duplicate key") });
        });"""
    _, log = run_node(code)
    for text in (log, webhooks.get_job(job_id).last_error):
        assert re.search(r"x \[\.\.\.\]\n +at importRows.*Caused by: Error: dupl", text, re.DOTALL)
        assert len(text) < 10_000
    assert r"Error: \x1b[2J\x0d\x9bxxx" in log


@on_sqlite
def test_the_logger_gets_every_message_and_cannot_break_the_worker(run_node, webhooks):
    failing, _ = webhooks.enqueue_batch([1, 2], max_attempts=2)
    code = """
        const logger = {
          lines: [],
          warn(text) { this.lines.push(text); },
          error() { throw new Error("the log is full"); },
        };
        const retry = new Retry("no", { delay_s: 60 });
        await drain((job) => (job.payload === "1" ? retry : cancel(job)), { logger });
        console.log(...logger.lines);
        await assert.rejects(drain(() => {}, { logger: console.log }), /Invalid logger/);"""
    printed, log = run_node(code)
    assert printed == f"queue webhooks: job {failing}: attempt 1 failed: no\n"
    assert re.fullmatch(r"queue webhooks: job \d+: ack refused, .*\n", log)


@on_sqlite
def test_only_a_death_is_logged_as_an_error(run_node, store):
    queue = store.queue("webhooks", max_attempts=2, backoff_base_s=0)
    for payload in ("retry", "fail", "cancel"):
        queue.enqueue(payload)
    code = """
        const logger = { warn: console.log, error: console.error };
        await drain(async (job) => {
          if (job.data === "retry") throw job.attempt === 1n ? new Snooze(0) : new Retry("again");
          if (job.data === "cancel") {
            await cancel(job);
            await job.setProgress(1).catch(() => {});
          }
          throw new Fail("no");
        }, { logger });"""
    warnings, errors = run_node(code)
    assert sorted(line for line in errors.splitlines() if "refused" not in line) == [
        "queue webhooks: job 1: failed permanently after attempt 2: again",
        "queue webhooks: job 2: failed permanently after attempt 1: no",
    ]
    assert "job 1: attempt 2 failed: again" in warnings


@on_sqlite
def test_hooks_report_readiness_and_errors_and_cannot_break_the_worker(run_node, webhooks):
    failing, _, _ = webhooks.tenant("acme").enqueue_batch(["fail", "snooze", "ack"])
    code = """
        const thrown = new Error("no");
        await drain((job) => {
          console.log(job.data);
          if (job.data !== "ack") throw job.data === "fail" ? thrown : new Snooze(60);
        }, {
          onReady: () => console.log("ready"),
          async onError(error, job) {
            console.log(error === thrown, job.data);
            throw new Error("the tracker is down");
          },
        });"""
    printed, log = run_node(code)
    assert printed.splitlines() == ["ready", "fail", "true fail", "snooze", "ack"]
    assert log.startswith(f"queue webhooks/tenant=acme: job {failing}: failed permanently after")
    assert log.endswith("queue webhooks: onError failed: Error: the tracker is down\n")


@on_sqlite
@pytest.mark.parametrize(("age_s", "delay_s"), [(0, 5), (100, 25), (1000, 60)])
def test_a_declined_job_waits_as_long_as_with_python(run_node, clock, webhooks, age_s, delay_s):
    job_id = webhooks.enqueue(1)
    clock.advance(age_s)
    run_node('await drain(() => new Decline("unknown task"));')
    job = webhooks.get_job(job_id)
    assert (job.run_at - job.created_at).total_seconds() == age_s + delay_s


@on_sqlite
def test_undefined_selects_an_options_default(run_node, webhooks):
    jobs = webhooks.enqueue_batch([1, 2])
    code = """
        const names = "concurrency prefetch timeoutMs graceMs listen schema logger signal";
        const options = Object.fromEntries(names.split(" ").map((name) => [name, undefined]));
        await runJobs(database, 1, undefined, options);
        await drain(() => {}, { timeoutMs: Infinity });"""
    assert run_node(code) == ("", "")
    assert is_gone(webhooks, *jobs)


def test_a_burst_waits_for_limits_and_tenants(run_node, webhooks, select):
    webhooks.set_limit(rate=1, per_s=1)
    webhooks.enqueue_batch([1, 2])
    webhooks.tenant("acme").set_limit(rate=1, per_s=1)
    webhooks.tenant("acme").enqueue_batch([3, 4, 5])
    notice = webhooks.tenant("__alkstore_notices").enqueue(6)
    assert run_node("await drain(() => {});") == ("", "")
    assert select("job_id", "jobs") == [(notice,)]


@on_postgres
def test_workers_and_producers_use_their_own_schemas(run_node, target, select):
    with psycopg.connect(target) as connection:
        connection.execute("SET alkstore.schema = 'My jobs'")
        connection.execute(installer("postgres"))
    code = """
        const stop = new AbortController();
        const seen = [];
        const workers = ["My jobs", undefined].map((schema) => work(target, "q", async (job) => {
          if (job.payload === '"split"') return job.createBatch(schema ?? "default", ["child"]);
          const client = await pool.connect();
          await client.query("BEGIN");
          await job.ack(client);
          await client.query("COMMIT");
          client.release();
          if (seen.push(`${schema}: ${job.payload}`) === 4) stop.abort();
        }, { schema, signal: stop.signal }));
        const pool = connect();
        for (const schema of ["My jobs", undefined]) {
          await enqueue(pool, "q", "split", { schema });
        }
        await Promise.all(workers);
        console.log(seen.sort().join("|"));"""
    expected = 'My jobs: "My jobs"|My jobs: "child"|undefined: "child"|undefined: "default"\n'
    assert run_node(code) == (expected, "")


@on_sqlite
def test_a_full_disk_ends_neither_the_worker_nor_an_ack(run_node, target, webhooks):
    """SQLite reports its page limit like a full disk."""
    job_id = webhooks.enqueue(1)
    with closing(sqlite3.connect(target)) as connection:
        connection.executescript(
            """CREATE TABLE ballast (data);
            CREATE TRIGGER grow BEFORE DELETE ON __alkstore_job_2
            BEGIN INSERT INTO ballast VALUES (zeroblob(5000000)); END"""
        )
    code = """
        const opened = [];
        const open = () => opened[opened.push(database()) - 1];
        const limit = (pages) => opened[0].pragma(`max_page_count = ${pages}`);
        const error = (text) => console.log(text) ?? limit(1e6);
        await runJobs(open, 1, () => limit(1), { logger: { warn: error, error } });"""
    error = "SqliteError: database or disk is full"
    assert run_node(code)[0] == f"queue webhooks: job {job_id}: ack failed: {error}\n"
    assert is_gone(webhooks, job_id)


@on_sqlite
def test_a_failed_disposal_does_not_hide_the_handlers_error(run_node, store, select):
    store.queue("webhooks", max_attempts=2, backoff_base_s=0).enqueue_batch(range(3))
    code = """
        const resource = { [Symbol.asyncDispose]: () => Promise.reject(new Error("cannot close")) };
        async function charge(error) {
          await using first = resource, second = resource;
          throw error;
        }
        const wrap = (cause) => Promise.reject(new Fail("wrapped", { cause }));
        await drain((job) => [
          () => charge(new Error("declined")),
          () => charge(new Fail("stolen")),
          () => charge(new Error("expired")).catch(wrap),
        ][job.data]());"""
    _, log = run_node(code)
    assert log.count("a disposal failed after an earlier error: Error: cannot close") == 6
    dead = select("attempts, last_error", "dead_jobs ORDER BY job_id")
    summaries = [(attempts, error.splitlines()[0]) for attempts, error in dead]
    assert summaries == [(2, "Error: declined"), (1, "stolen"), (1, "wrapped")]
    assert "Caused by: Error: expired" in dead[2][1]
