"""`createBatch` and the values that a Node.js job stores and reads."""

import json
from urllib.parse import urlsplit

import pytest

from alkstore import RawJson
from tests.harness.proxy import Proxy
from tests.python.helpers.tiers import on_postgres, on_sqlite
from tests.python.helpers.workers import execute


@pytest.fixture
def webhooks(store):
    return store.queue("webhooks", backoff_base_s=0)


def test_a_retry_finds_its_batches_even_if_it_resumes_in_the_middle(run_node, webhooks):
    webhooks.enqueue("split")
    code = """
        const [ids, ran] = [[], []];
        await drain(async (job) => {
          if (job.payload !== '"split"') return ran.push(JSON.parse(job.payload));
          for (const name of job.counted_attempt === 1 ? "abb" : "bbc") {
            ids.push(await job.createBatch(name.toUpperCase(), [name]));
          }
          if (job.counted_attempt === 1) throw new Error("a later step has failed");
        });
        assert.deepEqual(ids.slice(3, 5), ids.slice(1, 3));
        console.log(ran.sort().join(""));"""
    assert run_node(code)[0] == "ABBCabbc\n"


def test_a_cancelled_job_creates_no_batch(run_node, webhooks, select):
    webhooks.enqueue("split")
    code = """
        await runJobs(database, 1, async (job) => {
          await cancel(job);
          console.log(await job.createBatch(1, [2]).catch((error) => error.name));
        });"""
    assert run_node(code)[0] == "AbortError\n"
    assert select("job_id", "jobs") == []


def test_an_outer_parent_waits_for_a_childs_batch(run_node, webhooks):
    webhooks.enqueue("book")
    code = """
        await drain(async (job) => {
          console.log(JSON.parse(job.payload));
          if (job.payload === '"book"') await job.createBatch("bind", ["chapter"]);
          if (job.payload === '"chapter"') await job.createBatch("join", ["page"]);
        });"""
    assert run_node(code) == ("book\nchapter\npage\njoin\nbind\n", "")


def test_a_batch_gets_the_options_of_its_job(run_node, store, select):
    options = {"visibility_timeout_s": 31, "backoff_base_s": 7, "dead_letter_retention_s": 99}
    store.queue("webhooks", **options).tenant("acme").enqueue(0, priority=4, max_attempts=20)
    assert run_node("await runJobs(database, 1, (job) => job.createBatch(1, [2, 3]));") == ("", "")
    rows = select(f"queue, priority, max_attempts, {', '.join(options)}", "jobs")
    assert rows == [("webhooks/tenant=acme", 4, 20, 31, 7, 99)] * 3


def test_only_a_parent_with_always_runs_after_a_dead_child(run_node, webhooks, select):
    webhooks.enqueue("split")
    code = """
        await drain(async (job) => {
          if (job.payload === '"child"') throw new Fail("no");
          const batch = await job.getBatch();
          if (job.payload !== '"split"') return console.log(job.payload, batch?.dead);
          await job.createBatch("strict", ["child"]);
          await job.createBatch("always", ["child"], { always: true });
          await job.createBatch("empty", [], { always: true });
          await assert.rejects(job.createBatch(1, [], { allways: true }), /Unknown option allways/);
        });"""
    assert sorted(run_node(code)[0].splitlines()) == ['"always" 1', '"empty" undefined']
    assert select("count(*)", "dead_jobs WHERE attempts = 0") == [(1,)]


@on_postgres
def test_a_batch_whose_reply_is_late_is_created_once(run_node, target, webhooks, select):
    webhooks.enqueue("split", max_attempts=1)
    code = """
        const settings = { connectionString: target, query_timeout: 2000 };
        await runJobs(settings, 1, async (job) => console.log(await job.createBatch(1, [2, 3])));"""
    with Proxy("127.0.0.1", urlsplit(target).port) as proxy:
        proxy.hold_reply(lambda reply: b"enqueue_once" in reply.request.sql)
        printed, log = run_node(code, target=proxy.url(target))
    assert "createBatch failed: Error: the server did not respond for 2000 ms" in log
    assert select("job_id, total", "batches") == [(int(printed), 2)]
    assert select("count(*)", "jobs") == [(3,)]


def test_child_results_keep_large_integers(run_node, engine, store, webhooks):
    children = store.queue("children")
    children.set_history(keep_s=60)
    parent, child = webhooks.enqueue("parent"), children.enqueue("child")
    execute(
        store,
        f"SELECT alkstore.add_children('webhooks', {parent}, 'children', '{{{child}}}')"
        if engine == "postgres"
        else f"""INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id)
            VALUES ('webhooks', {parent}, 'children', {child})""",
    )
    text = r'[-9007199254740993, 9007199254740991, 100000000000000000000, 0.12345678901234567, "\" 9007199254740993"]'  # noqa: E501
    job = children.claim_one("python")
    job.set_result(RawJson(text))
    job.ack()
    code = r"""
        const expected = [-9007199254740993n, 2 ** 53 - 1, 1e20, 0.12345678901234567, '" 9007199254740993'];
        await drain(async (job) => console.log(assert.deepEqual(await job.childResults(), [expected])));"""  # noqa: E501
    assert run_node(code) == ("undefined\n", "")


@on_sqlite
def test_a_value_that_json_would_lose_is_refused(run_node, webhooks, select):
    webhooks.set_history(keep_s=60)
    job_id = webhooks.enqueue(1)
    code = """
        const lost = [new Map([[1, 2]]), new Set([1]), sleep(1), /a/, NaN, new Date(NaN), new Error("a")];
        await runJobs(database, 1, async (job) => {
          for (const order of lost) {
            const message = /Cannot store "order" as JSON/;
            await assert.rejects(job.setResult({ order }), message);
            await assert.rejects(job.setProgress([{ order }]), message);
            await assert.rejects(job.createBatch(1, [{ order }]), message);
            assert.throws(() => enqueue(connect(), "webhooks", { order }), message);
          }
          await job.setResult([new Date(0), new URL("a:b"), new (class {})(), {}, undefined]);
        });"""  # noqa: E501
    assert run_node(code) == ("", "")
    assert select("job_id", "jobs") == []
    expected = '["1970-01-01T00:00:00.000Z", "a:b", {}, {}, null]'
    assert webhooks.get_status(job_id).result == json.loads(expected)
