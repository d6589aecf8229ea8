"""The pitfalls in docs/guides/other-languages.md: each fault is real, and its remedy works."""

import json
import math
from random import Random

import pytest

from tests.python.helpers.languages import GUIDE, output, snippet
from tests.python.helpers.tiers import on_postgres, on_sqlite
from tests.python.helpers.workers import execute

PRELUDE = """
import Database from "better-sqlite3";
import pg from "pg";
import postgres from "postgres";
const url = process.argv[2];
const print = (value) => process.stdout.write(JSON.stringify(value), () => process.exit());
async function until(condition) {
  for (const deadline = Date.now() + 60_000; !(await condition()); ) {
    if (Date.now() > deadline) throw new Error(`timed out: ${condition}`);
    await new Promise((resolve) => setTimeout(resolve, 10));
  }
}
"""
# Notifications arrive in commit order, so a marker shows that no wake-up is still pending.
# It goes to both of the queue's channels.
WAKES = """
const sql = postgres(url, { max: 1, max_lifetime: 0.2 });
const [{ secret }] = await sql`SELECT secret, alkstore.mute('webhooks')
  FROM alkstore.wake_channel('webhooks') AS secret`;
const heard = [];
const wake = (message) => heard.push(message?.payload ?? message);
async function enqueueWakes() {
  heard.length = 0;
  await sql`SELECT alkstore.enqueue('webhooks', '{}')`;
  for (const name of [secret, "webhooks"]) await sql.notify(name, "marker");
  await until(() => heard.includes("marker"));
  return heard.includes("");
}
async function poolIsReplaced() {
  const [{ pid }] = await sql`SELECT pg_backend_pid() AS pid`;
  await until(async () => !(await sql`SELECT 1 FROM pg_stat_activity WHERE pid = ${pid}`).length);
}
"""


@pytest.fixture
def node(node_project, target, store):
    """A function that runs a script and returns the value that it prints."""

    def node(script):
        (node_project / "script.mjs").write_text(PRELUDE + script)
        return json.loads(output("node", node_project / "script.mjs", target))

    return node


@on_postgres
def test_the_rails_query_cache_swallows_calls_unless_it_is_bypassed(target, store):
    script = f"""
        require "active_record"
        ActiveRecord::Base.establish_connection(ARGV[0])
        db = ActiveRecord::Base.connection
        enqueue = "SELECT alkstore.enqueue('webhooks', '{{}}')"
        claim = "SELECT job_id FROM alkstore.claim('webhooks', 'rails')"
        db.cache do
          p 3.times.map {{ db.select_value(enqueue) }}
          p 3.times.map {{ db.exec_query(enqueue).rows[0][0] }}
          p 3.times.map {{ {snippet("Rails query cache")} }}
          p 3.times.map {{ db.select_value(claim) }}
          p 3.times.map {{ db.exec_query(claim).rows[0][0] }}
        end"""
    results = [json.loads(line) for line in output("ruby", "-e", script, target).splitlines()]
    assert results == [[1, 1, 1], [2, 3, 4], [5, 6, 7], [1, 1, 1], [2, 3, 4]]


@on_postgres
def test_postgres_js_encodes_json_twice_only_with_a_cast(node):
    payloads = [{"to": "é"}, [1, 2], "text", 42]
    stored = node(f"""
        const sql = postgres(url);
        for (const payload of {json.dumps(payloads)}) {{ {snippet("JSON in postgres.js")} }}
        await sql`SELECT alkstore.enqueue('webhooks', ${{JSON.stringify({{ to: 7 }})}}::json)`;
        print((await sql`SELECT payload FROM alkstore.jobs ORDER BY job_id`).map((j) => j.payload));
    """)
    assert stored == [payload for payload in payloads for _ in range(2)] + ['{"to":7}']


@on_postgres
def test_postgres_js_loses_wake_ups_that_a_pooled_connection_requested(node):
    assert node(f"""{WAKES}
        const [{{ channel }}] = await sql`SELECT alkstore.wake_channel('webhooks') AS channel`;
        await sql.listen(channel, wake);
        await poolIsReplaced();
        const locks = () => sql`SELECT 1 FROM pg_locks JOIN pg_database d ON d.oid = database
          WHERE locktype = 'advisory' AND datname = current_database()`;
        await until(async () => !(await locks()).length);
        print([await enqueueWakes()]);
    """) == [False]


@on_postgres
def test_postgres_js_keeps_wake_ups_on_a_separate_client(node):
    code = snippet("Wake-ups in postgres.js").replace("(url,", '(url + "?application_name=wakes",')
    assert node(f"""{WAKES} {code}
        await until(() => heard.length);
        await poolIsReplaced();
        const before = await enqueueWakes();
        heard.length = 0;
        await sql`SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity
          WHERE application_name = 'wakes' AND datname = current_database()
          ORDER BY query ILIKE 'listen%'`;
        await until(() => heard.length);
        print([before, await enqueueWakes()]);
    """) == [True, True]


@on_postgres
def test_postgres_js_needs_only_listen_when_every_enqueue_notifies(node, store):
    setting, listen = "SELECT alkstore.set_notify_default('always')", 'sql.listen("webhooks", wake)'
    assert f"`{setting}`" in GUIDE
    assert f"`{listen}`" in GUIDE
    execute(store, setting)
    assert node(f"{WAKES} await {listen}; await poolIsReplaced(); print(await enqueueWakes());")


@on_postgres
def test_node_postgres_receives_wake_ups(node):
    assert node(f"{WAKES} {snippet('Wake-ups or polling')} print(await enqueueWakes());") is True


@on_sqlite
def test_only_returning_shows_whether_a_call_was_accepted(node, store):
    webhooks = store.queue("webhooks")
    webhooks.enqueue_batch([1, 2])
    webhooks.claim_batch("test", 2)
    assert node(f"""
        const db = new Database(url);
        const sql = "INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('webhooks', 1, 1)";
        const job = {{ job_id: 2, attempt: 1 }};
        const remedy = () => {{ {snippet("Changed-row counts on SQLite")} return accepted; }};
        print([db.prepare(sql).run().changes, db.prepare(sql).run().changes, remedy(), remedy()]);
    """) == [0, 0, True, False]
    assert [webhooks.get_job(1), webhooks.get_job(2)] == [None, None]


@on_sqlite
def test_a_javascript_number_is_stored_exactly_or_refused(node):
    random = Random(1)
    spelled = [42, -7, 0, 1.5, 19.99, 0.1 + 0.2, 4503599627370497, 2**53 - 1]
    doubles = [1e-20, math.pi, *(10 ** random.uniform(-20, 15.9) for _ in range(2000))]
    stored, errors = node(f"""
        const db = new Database(url);
        const enqueue = db.prepare(
          "INSERT INTO alkstore_enqueue(queue, payload, unique_key) VALUES ('q', ?, ?)");
        db.transaction(() => {{
          for (const number of [2n ** 62n, ...{spelled + doubles}]) enqueue.run(number, null);
        }})();
        const errors = [[2 ** 53, null], [1e-21, null], [NaN, null], [Infinity, null], [1, 42]].map(
          (row) => {{ try {{ enqueue.run(row); }} catch (error) {{ return error.message; }} }});
        const payloads = db.prepare("SELECT payload FROM alkstore_jobs ORDER BY job_id").pluck();
        print([payloads.all(), errors]);
    """)
    assert stored[: 1 + len(spelled)] == [str(number) for number in [2**62, *spelled]]
    assert [json.loads(text) for text in stored[1 + len(spelled) :]] == doubles
    assert [error[:5] for error in errors] == ["AK002"] * 4 + ["AK001"]
