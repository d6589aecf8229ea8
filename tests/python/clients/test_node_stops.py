"""How the Node.js worker stops a handler at a time limit, a cancellation or a shutdown."""

import subprocess

import pytest

from tests.python.helpers.languages import ENVIRONMENT
from tests.python.helpers.nodejs import snippet
from tests.python.helpers.tiers import on_postgres, on_sqlite
from tests.python.helpers.workers import is_gone

# Its `logged` waits for a message.
LOGGER = """
const lines = [];
const logger = { warn: (line) => lines.push(line), error: (line) => lines.push(line) };
const logged = (text) => until(() => lines.some((line) => line.includes(text)));
"""


@pytest.fixture
def webhooks(store):
    return store.queue("webhooks", backoff_base_s=0)


def test_no_retry_runs_beside_a_handler_that_ignores_its_time_limit(run_node, webhooks, select):
    webhooks.enqueue_batch(["slow", "next"])
    code = """
        const started = [];
        await drain(async (job) => {
          started.push(job.payload);
          if (job.payload === '"slow"') await until(() => started.length > 1);
        }, { timeoutMs: 1, logger });
        console.log(...started, ...lines);"""
    printed, _ = run_node(LOGGER + code)
    assert printed.startswith('"slow" "next" queue webhooks: job ')
    assert printed.endswith(": the handler ignores job.signal; waiting for up to 300 s more\n")
    assert select("job_id", "jobs") == []  # Its late outcome has counted.


@on_sqlite
def test_a_hung_handler_is_given_up_after_five_minutes(run_node, webhooks, select):
    hung = webhooks.enqueue(1, max_attempts=1)
    code = """
        const { setTimeout } = globalThis;
        globalThis.setTimeout = (call, ms) => setTimeout(call, ms === 300_000 ? 1 : ms);
        let job;
        await drain((each) => new Promise(() => (job = each)), { timeoutMs: 500 });
        await assert.rejects(job.createBatch(1, []), { name: "TimeoutError" });"""
    assert "giving it up" in run_node(code)[1]
    assert webhooks.get_job(hung).last_error == "TimeoutError: the handler ran for more than 500 ms"
    assert select("job_id", "jobs") == [(hung,)]


def test_a_cancelled_job_keeps_its_key_until_its_handler_ends(run_node, store):
    """The handler outlasts its lease, and the next job starts without waiting for a lapse."""
    store.queue("webhooks", visibility_timeout_s=2).enqueue("short", serial_key="a")
    store.queue("webhooks").enqueue("long", serial_key="a")
    store.queue("webhooks").enqueue("last", serial_key="a")
    code = """
        await runJobs(database, 1, async (job) => {
          console.log("start", job.payload);
          if (job.payload === '"last"') return;
          await cancel(job);
          await assert.rejects(job.setProgress(1), { name: "AbortError" });
          if (job.payload === '"short"') await sleep(4500);
          console.log("end", job.payload);
          throw job.signal.reason;
        }, { concurrency: 3 });"""
    expected = ['start "short"', 'end "short"', 'start "long"', 'end "long"', 'start "last"']
    assert run_node(code)[0].splitlines() == expected


def test_progress_from_a_callback_survives_a_cancellation(run_node, webhooks, select):
    webhooks.set_history(keep_s=60)
    _, other = webhooks.enqueue_batch(["cancel", "other"])
    code = """
        await drain(async (job) => {
          if (job.payload === '"cancel"') await cancel(job);
          for (let percent = 1; percent <= 100; percent++) job.setProgress(percent);
          job.setResult("done");
          if (job.payload === '"cancel"') await until(() => job.signal.aborted);
          setTimeout(() => job.setProgress("too late"), 200);
        });"""
    assert run_node(code)[1].count("refused") == 1
    status = webhooks.get_status(other)
    assert (status.progress, status.result) == (100, "done")
    assert select("job_id", "jobs") == []


def test_a_shutdown_does_not_give_back_a_jobs_only_attempt(run_node, webhooks):
    once, twice, child = (webhooks.enqueue(n, max_attempts=n) for n in (1, 2, 3))
    code = """
        import { execSync } from "node:child_process";
        const stop = new AbortController();
        await work(database, "webhooks", (job, signal) => {
          if (job.payload !== "3") return sleep(600_000, undefined, { signal });
          stop.abort();
          execSync("kill -TERM $$");
        }, { concurrency: 3, signal: stop.signal });"""
    run_node(code)
    assert "max_attempts=1 keeps it from starting again" in webhooks.get_job(once).last_error
    for job in map(webhooks.get_job, (twice, child)):
        assert (job.condition, job.released) == ("ready", 1)


@on_sqlite
def test_any_error_during_a_shutdown_releases_the_job(run_node, webhooks):
    wrapped, chosen = webhooks.enqueue_batch(["wrapped", "chosen"])
    code = """
        const stop = new AbortController();
        await work(database, "webhooks", async (job, signal) => {
          if (job.data === "chosen") stop.abort();
          await until(() => signal.aborted);
          if (job.data === "chosen") throw new Fail("bad data");
          throw Object.assign(new Error("canceled"), { name: "CanceledError" }); // As from axios.
        }, { concurrency: 2, signal: stop.signal });"""
    assert "during the shutdown: CanceledError: canceled" in run_node(code)[1]
    job = webhooks.get_job(wrapped)
    assert (job.condition, job.released) == ("ready", 1)
    assert webhooks.get_job(chosen).last_error == "bad data"


@on_sqlite
def test_progress_that_is_not_awaited_keeps_one_pending_value(run_node, webhooks):
    webhooks.enqueue(1)
    code = """
        await drain(async (job) => {
          const writes = new Set(Array.from({ length: 1000 }, (_, step) => job.setProgress(step)));
          console.log(writes.size, await job.getProgress());
        });"""
    assert run_node(code) == ("2 999\n", "")  # The first write has started at once.


@on_sqlite
def test_a_job_whose_claim_lapsed_behind_a_blocking_handler_does_not_start(run_node, store):
    _, second = store.queue("webhooks", visibility_timeout_s=1).enqueue_batch([1, 2])
    code = """
        await drain((job) => {
          console.log(job.payload);
          if (job.payload !== "1") return;
          Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2200);
          connect().exec(`
            INSERT INTO alkstore_cancel(queue, job_id) VALUES ('webhooks', ${job.job_id});
            INSERT INTO alkstore_claim(queue, worker_id) VALUES ('webhooks', 'other');
            INSERT INTO alkstore_ack(queue, job_id, attempt)
            VALUES ('webhooks', ${job.job_id + 1n}, 2)`);
        }, { concurrency: 2 });"""
    assert run_node(code)[0] == "1\n"
    assert is_gone(store.queue("webhooks"), second)


@on_postgres
def test_the_guides_recipe_lets_a_job_finish_in_a_host_that_exits_at_sigterm(
    node_copy, target, store, receiver
):
    """The host does what `next start` does, which is too large to install here."""
    host = """
        import { createServer } from "node:http";
        import { register } from "./instrumentation.js";
        const server = createServer().listen(0, "127.0.0.1");
        const exit = () => server.close(() => process.exit(0));
        if (!process.env.NEXT_MANUAL_SIG_HANDLE) process.on("SIGTERM", exit);
        process.on("SIGTERM", () => console.log("signalled"));
        await register();"""
    post = f'fetch("{receiver.url}", {{ method: "POST", body: job.payload }})'
    (node_copy / "package.json").write_text('{"type": "module"}')
    (node_copy / "host.js").write_text(host)
    (node_copy / "instrumentation.js").write_text(snippet("In Next.js"))
    (node_copy / "jobs.js").write_text(f"export const handle = (job) => {post};")
    variables = {"NEXT_MANUAL_SIG_HANDLE": "true", "NEXT_RUNTIME": "nodejs", "DATABASE_URL": target}
    job_id = store.queue("emails").enqueue(1)
    command, environment = ["node", node_copy / "host.js"], ENVIRONMENT | variables
    with subprocess.Popen(command, env=environment, stdout=subprocess.PIPE, text=True) as server:
        try:
            request = receiver.next()
            server.terminate()
            assert server.stdout.readline() == "signalled\n"
            request.answer(200)
            assert server.wait(60) == 0
        finally:
            server.kill()
    assert is_gone(store.queue("emails"), job_id)
