"""What the Node.js workers of one process share: signals, fatal errors, and jobs that run alone."""

from urllib.parse import urlsplit

import pytest

from tests.python.helpers.tiers import on_postgres, on_sqlite
from tests.python.helpers.workers import execute

REFUSE_CLAIMS = {
    "postgres": """
        CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql
        AS $$ BEGIN RAISE 'no mail'; END $$;
        CREATE TRIGGER refuse BEFORE UPDATE ON alkstore._job FOR EACH ROW WHEN (NEW.queue = 'mail')
        EXECUTE FUNCTION refuse()""",
    "sqlite": """
        CREATE TRIGGER refuse BEFORE UPDATE ON __alkstore_job_2 WHEN NEW.queue = 'mail'
        BEGIN SELECT RAISE(ABORT, 'no mail'); END""",
}
# A handler that ends a while after the start of a shutdown.
FINISH_LATE = """
let hasStarted = false;
async function finishLate(job, signal) {
  hasStarted = true;
  await until(() => signal.aborted);
  await sleep(300);
}
"""


def add_poison_jobs(store, clock, count):
    """Add jobs whose claims have lapsed, so that their last attempts must run alone."""
    webhooks = store.queue("webhooks", visibility_timeout_s=60, max_attempts=2)
    webhooks.enqueue_batch(["poison"] * count)
    webhooks.claim_batch("crashed", count)
    clock.advance(61)


def test_a_fatal_error_lets_the_jobs_of_other_queues_end(run_node, engine, store, select):
    store.queue("reports").enqueue(1)
    execute(store, REFUSE_CLAIMS[engine])
    code = """
        const calls = [work(database, "reports", finishLate), work(database, "mail", () => {})];
        await until(() => hasStarted);
        await enqueue(connect(), "mail", 1);
        await assert.rejects(Promise.race(calls), /no mail/);
        assert.deepEqual(await rowsOf("SELECT queue FROM @jobs"), [{ queue: "mail" }]);
        for (const call of calls) await assert.rejects(call, /no mail/);
        await enqueue(observer, "webhooks", 1);
        await drain(() => console.log("a later call runs"));"""
    assert run_node(FINISH_LATE + code) == ("a later call runs\n", "")


@on_sqlite
def test_sigterm_ends_all_calls_together_and_stops_later_ones(run_node, store, select):
    store.queue("reports").enqueue(1)
    waiting = store.queue("webhooks").enqueue(1)
    code = """
        const calls = [work(database, "reports", finishLate), work(database, "idle", () => {})];
        await until(() => hasStarted);
        process.kill(process.pid, "SIGTERM");
        await Promise.race(calls);
        assert.deepEqual(await rowsOf("SELECT queue FROM @jobs"), [{ queue: "webhooks" }]);
        await drain(() => {});"""
    assert run_node(FINISH_LATE + code) == ("", "")
    assert select("job_id, attempts", "jobs") == [(waiting, 0)]


def test_a_possible_poison_job_runs_beside_no_job_of_another_queue(run_node, store, clock):
    add_poison_jobs(store, clock, 1)
    store.queue("reports").enqueue("before")
    code = """
        const stop = new AbortController();
        const options = { concurrency: 4, pollMs: 10, signal: stop.signal };
        let webhooks;
        async function handle(job) {
          console.log("start", job.data);
          if (job.data === "before") webhooks = work(database, "webhooks", handle, options);
          if (job.data === "poison") await enqueue(connect(), "reports", "after");
          if (job.data === "after") stop.abort();
          else await sleep(500); // The other worker has time to claim.
          console.log("end", job.data);
        }
        await work(database, "reports", handle, options);
        await webhooks;"""
    order = [
        f"{step} {name}" for name in ("before", "poison", "after") for step in ("start", "end")
    ]
    assert run_node(code)[0].splitlines() == order


@on_sqlite
def test_jobs_that_run_alone_wait_for_a_long_job_only_once(run_node, store, clock):
    add_poison_jobs(store, clock, 5)
    store.queue("webhooks", visibility_timeout_s=3600).enqueue("long", priority=1)
    code = """
        const now = performance.now.bind(performance);
        let [skippedMs, left] = [0, 5];
        performance.now = () => now() + skippedMs;
        const skipping = setInterval(() => (skippedMs += 5000), 300);
        const startedAt = [];
        await drain(async (job) => {
          if (job.data === "long") return until(() => left === 0);
          clearInterval(skipping);
          startedAt.push(performance.now());
          left--;
        }, { concurrency: 8 });
        console.log(startedAt[0] >= 10_000, startedAt[4] - startedAt[0] < 10_000);"""
    assert run_node(code) == ("true true\n", "")


@on_postgres
@pytest.mark.parametrize("silent_from", ["start", "ready"])
def test_a_silent_server_does_not_hold_up_a_shutdown(run_node, target, store, silent_from):
    """The program must also exit by itself, so no connection may be left."""
    code = f"""
        import net from "node:net";
        let [connections, ready] = [0, {20 if silent_from == "start" else 0}];
        const relay = net.createServer((near) => {{
          connections++;
          const far = net.connect({urlsplit(target).port}, "127.0.0.1");
          for (const [from, to] of [[near, far], [far, near]]) {{
            from.unref().on("error", () => {{}}).on("data", (data) => ready < 20 && to.write(data));
          }}
        }}).listen(0, "127.0.0.1").unref();
        await until(() => relay.listening);
        const url = Object.assign(new URL(target), {{ port: relay.address().port }}).href;
        const never = {{ query_timeout: "600000", connectionTimeoutMillis: "600000" }};
        const stop = new AbortController();
        const options = {{ signal: stop.signal, graceMs: 25, onReady: () => ready++ }};
        const calls = Array.from({{ length: 20 }}, (_, number) =>
          work({{ connectionString: url, ...never }}, `q${{number}}`, () => {{}}, options));
        await until(() => ready === 20 && connections > 0);
        stop.abort();
        await Promise.all(calls);"""
    assert "shutdown failed: Error: the database has not answered in time" in run_node(code)[1]


@on_postgres
def test_a_claim_that_outlasts_the_grace_period_does_not_keep_the_process_alive(run_node, store):
    """The claim is slow, and the release of its job always fails with a transient error."""
    store.queue("webhooks").enqueue(1)
    trigger = """
        CREATE FUNCTION obstruct() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
          IF NEW.attempts = OLD.attempts THEN RAISE serialization_failure; END IF;
          PERFORM pg_sleep(2);
          RETURN NEW;
        END $$;
        CREATE TRIGGER obstruct BEFORE UPDATE ON alkstore._job
        FOR EACH ROW EXECUTE FUNCTION obstruct()"""
    execute(store, trigger)
    code = """
        const stop = new AbortController();
        const options = { signal: stop.signal, graceMs: 25 };
        const working = work(database, "webhooks", () => console.log("started"), options);
        const sleepers = `SELECT FROM pg_stat_activity
          WHERE wait_event = 'PgSleep' AND datname = current_database()`;
        await until(async () => (await rowsOf(sleepers)).length > 0);
        stop.abort();
        await working;
        setTimeout(() => assert.fail("the process is still running"), 15_000).unref();"""
    printed, log = run_node(code)
    assert printed == ""
    assert "release failed, giving up the claim" in log


@on_postgres
def test_an_outage_is_logged_once_for_all_queues(run_node):
    code = """
        const lines = [];
        const logger = { warn: (line) => lines.push(line), error: (line) => lines.push(line) };
        const stop = new AbortController();
        const settings = { connectionString: target, onConnect() { throw new Error("down"); } };
        const startedAt = performance.now();
        const calls = Array.from({ length: 20 }, (_, number) =>
          work(settings, `q${number}`, () => {}, { logger, signal: stop.signal }));
        await until(() => lines.length > 0);
        stop.abort();
        await Promise.all(calls);
        assert.ok(lines.length <= 2 + (performance.now() - startedAt) / 1000, lines.join());
        for (const line of lines) assert.match(line, /^queue q\\d+: .* failed: Error: down$/);"""
    assert run_node(code) == ("", "")


@on_sqlite
def test_the_applications_signal_does_not_keep_a_finished_worker_in_memory(run_node):
    code = """
        const { signal } = (globalThis.stop = new AbortController());
        const handlers = Array.from({ length: 5 }, () => () => {});
        const references = handlers.map((each) => new WeakRef(each));
        while (handlers.length > 0) await drain(handlers.pop(), { signal });
        await until(() => gc() ?? references.some((each) => each.deref() === undefined));"""
    assert run_node(code, NODE_OPTIONS="--expose-gc") == ("", "")
