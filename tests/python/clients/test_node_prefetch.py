"""The Node.js worker's prefetching and batched outcomes."""

from collections import Counter
from urllib.parse import urlsplit

import pytest

from tests.harness.proxy import Proxy
from tests.python.helpers.tiers import on_postgres
from tests.python.helpers.workers import execute

# Prints the most jobs that were claimed at once. A handler that waits for that count is slow.
PEAK = """
let [handled, peak] = [0, 0];
await drain(async () => {
  if (++handled %% 10 > 0) return;
  const [{ n }] = await rowsOf("SELECT count(*) AS n FROM @jobs WHERE state = 'processing'");
  peak = Math.max(peak, Number(n));
}, %s);
console.log(peak);"""


@pytest.fixture
def webhooks(store):
    return store.queue("webhooks")


def count_calls(run_node, target, code):
    calls = Counter()

    def record(message):
        if message.request is None:
            calls.update(
                n for n in (b"claim_next", b"settle_batch", b"ack_jobs") if n in message.sql
            )

    with Proxy("127.0.0.1", urlsplit(target).port, observer=record) as proxy:
        assert run_node(code, target=proxy.url(target)) == ("", "")
    return calls


def test_a_backlog_is_prefetched_within_the_limit_and_in_order(run_node, webhooks, select):
    webhooks.enqueue_batch(range(300))
    assert 5 < int(run_node(PEAK % "{ prefetch: 20 }")[0]) <= 1 + 2 * 20
    webhooks.enqueue_batch(range(300))
    code = """
        const order = [];
        await drain((job) => order.push(Number(job.payload)));
        console.log(order.join() === [...Array(300).keys()].join());"""
    assert run_node(code) == ("true\n", "")
    assert select("job_id", "jobs") == []


@pytest.mark.parametrize("kind", ["option", "one attempt", "limit", "serial_key"])
def test_some_jobs_are_never_prefetched(kind, run_node, webhooks):
    if kind == "limit":
        webhooks.set_limit(concurrency=50)
    options = {"max_attempts": 1} if kind == "one attempt" else {}
    for number in range(40):
        webhooks.enqueue(
            number, serial_key=str(number) if kind == "serial_key" else None, **options
        )
    peak = int(run_node(PEAK % ("{ prefetch: 0 }" if kind == "option" else "{}"))[0])
    assert peak == 1


def test_a_last_attempt_waits_neither_for_a_handler_nor_for_its_ack(run_node, store):
    """Short jobs have earned a large prefetch when the last attempts arrive."""
    webhooks = store.queue("webhooks", max_attempts=2)
    webhooks.enqueue_batch(["last"] * 40)
    for job in webhooks.claim_batch("test", 40):
        job.retry(delay_s=0)
    webhooks.enqueue_batch(["first"] * 100, priority=1)
    code = """
        const claimed = "SELECT 1 FROM @jobs WHERE state = 'processing' AND attempts > 1 + released";
        const counts = new Set();
        await drain(async (job) => job.isLastAttempt && counts.add((await rowsOf(claimed)).length));
        console.log(...counts);"""  # noqa: E501
    assert run_node(code) == ("1\n", "")


@on_postgres
@pytest.mark.parametrize("tenants", [0, 50])
def test_a_backlog_needs_few_calls(tenants, run_node, target, webhooks):
    for queue in [webhooks.tenant(str(number)) for number in range(tenants)] or [webhooks]:
        queue.enqueue_batch(range(2000 // (tenants or 1)))
    calls = count_calls(run_node, target, "await drain(() => {}, { concurrency: 10 });")
    assert calls.total() < 200


@on_postgres
def test_a_lone_job_needs_one_claim_and_one_ack(run_node, target):
    code = """
        const isListening = "SELECT FROM pg_stat_activity WHERE datname = current_database() AND query ~ '^LISTEN'";
        const worker = runJobs(target, 20, undefined, { concurrency: 4, pollMs: 600_000 });
        await until(async () => (await rowsOf(isListening)).length);
        for (let number = 0; number < 20; number++) {
          await enqueue(observer, "webhooks", number);
          await until(async () => !(await rowsOf("SELECT FROM @jobs")).length);
        }
        await worker;"""  # noqa: E501
    calls = count_calls(run_node, target, code)
    assert calls[b"settle_batch"] == 20
    assert calls[b"claim_next"] <= 22  # One at the start, and one after LISTEN.


def test_jobs_behind_a_slow_one_or_at_a_shutdown_are_released(run_node, webhooks, select):
    webhooks.enqueue_batch(range(300))
    code = """
        const stop = new AbortController();
        const count = async (where) => (await rowsOf(`SELECT 1 FROM @jobs WHERE ${where}`)).length;
        await work(database, "webhooks", async (job) => {
          if (job.payload === "100") {
            await until(async () => (await count("released > 0")) && (await count("state = 'processing'")) === 1);
          }
          if (job.payload === "200") stop.abort();
        }, { signal: stop.signal });"""  # noqa: E501
    assert run_node(code) == ("", "")
    assert select("count(*), sum(attempts - released)", "jobs WHERE state = 'pending'") == [(99, 0)]


def test_prefetched_payloads_are_limited(run_node, webhooks):
    """Small jobs have earned a large prefetch when the large ones arrive."""
    webhooks.enqueue_batch(range(100))
    webhooks.enqueue_batch(["x" * 4_000_000] * 20)
    code = """
        import { Executor } from "./node_modules/alkstore/worker/executor.mjs";
        const { accept } = Executor.prototype;
        let [handled, peak] = [0, 0];
        Executor.prototype.accept = function (delivery) {
          peak = Math.max(peak, delivery.jobs.filter((job) => job.payload?.length > 1000).length);
          accept.call(this, delivery);
        };
        await drain((job) => (handled += typeof JSON.parse(job.payload) === "string"));
        console.log(handled, peak <= 5);"""
    assert run_node(code) == ("20 true\n", "")


def test_one_jobs_refused_ack_does_not_fail_the_others(run_node, engine, store, webhooks, select):
    refused = webhooks.enqueue_batch(range(9))[4]
    execute(
        store,
        f"CREATE TABLE pin AS SELECT {refused} AS id; ALTER TABLE pin ADD FOREIGN KEY (id) REFERENCES alkstore._job"  # noqa: E501
        if engine == "postgres"
        else f"""CREATE TRIGGER refuse BEFORE DELETE ON __alkstore_job_2 WHEN OLD.id = {refused}
            BEGIN SELECT RAISE(ABORT, 'refused'); END""",
    )
    _, log = run_node("await drain(() => {}, { concurrency: 9 });")
    assert log.startswith(f"queue webhooks: job {refused}: ack failed, giving up the claim")
    assert select("job_id", "jobs") == [(refused,)]
