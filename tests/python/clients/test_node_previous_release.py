"""The previous release's npm package keeps running through an upgrade of the schema."""

import re
import shutil
import subprocess

import pytest

import alkstore
from tests.harness.releases import extract_folder, releases
from tests.python.helpers.languages import ENVIRONMENT
from tests.python.helpers.nodejs import PRELUDE
from tests.python.helpers.releases import run_release
from tests.python.helpers.waiting import until

PREVIOUS = releases()[-1]

# Holds its first job until stdin is closed. The jobs then use every call and outcome.
PROGRAM = """
import { text } from "node:stream/consumers";
const db = connect();
const own = isPostgres ? await db.connect() : db;
const execute = (sql) => (isPostgres ? own.query(sql) : own.exec(sql));
const add = (queue, payload, options) =>
  enqueue(db, queue, payload, { backoff_base_s: 0, ...options });
const handlers = {
  async held(job) {
    console.log("started");
    await text(process.stdin);
    await add("work", "snoozed", { unique_key: "u" });
    await add("work", "failed", { idempotency_key: "i" });
    await add("work/tenant=acme", "retried", { serial_key: "s" });
    await add("work/tenant=acme", "acked", { serial_key: "s" });
    await job.createBatch("parent", ["child"]);
  },
  async child(job) {
    await job.setProgress(7);
    await job.setResult(await job.getProgress());
  },
  async parent(job) {
    await job.setResult([(await job.getBatch()).succeeded, await job.childResults()]);
  },
  snoozed(job) {
    if (Number(job.attempt) === 1) throw new Snooze(0);
  },
  retried(job) {
    if (job.counted_attempt === 1) throw new Retry("again");
  },
  failed() {
    throw new Fail("never");
  },
  async acked(job) {
    await execute(isPostgres ? "BEGIN" : "BEGIN IMMEDIATE");
    await job.ack(own);
    await execute("COMMIT");
  },
};
await add("work", "held");
await work(database, "work", (job) => {
  job.task = JSON.parse(job.payload);
  return handlers[job.task](job);
}, { concurrency: 2, logger: { warn: console.log, error: console.log } });
if (isPostgres) own.release();
"""
SET_UP = """
import sys, alkstore
alkstore.install(sys.argv[1])
with alkstore.open(sys.argv[1]) as store:
    store.queue("work").set_history(3600)
    store.queue("work").set_shared_limit(concurrency=1)
"""


@pytest.fixture
def program(node_copy):
    package = node_copy / "node_modules/alkstore"
    shutil.rmtree(package)
    extract_folder(PREVIOUS, "node", package)
    (node_copy / "program.mjs").write_text(PRELUDE + PROGRAM)
    return node_copy / "program.mjs"


def test_the_previous_worker_and_producer_keep_running_after_an_upgrade(engine, request, program):
    url = str(request.getfixturevalue("sqlite_path" if engine == "sqlite" else "empty_pg_url"))
    run_release(PREVIOUS, "-c", SET_UP, url)
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    with subprocess.Popen(["node", program, url], env=ENVIRONMENT, text=True, **pipes) as worker:
        try:
            assert worker.stdout.readline() == "started\n"
            assert alkstore.install(url)
            worker.stdin.close()
            with alkstore.open(url) as store:
                queue = store.queue("work")
                until(lambda: not queue.live_jobs())
                ended = [queue.get_status(job_id) for job_id in range(1, 8)]
        finally:
            worker.terminate()
        log = worker.stdout.read()
    assert worker.returncode == 0
    errors = [re.sub(r".*attempt 1( failed)?: ", "", line) for line in log.splitlines()]
    assert sorted(errors) == ["again", "never"], log
    assert [each.state for each in ended] == ["succeeded"] * 2 + ["dead"] + ["succeeded"] * 4
    assert [each.result for each in ended[-2:]] == [[1, [7]], 7]
