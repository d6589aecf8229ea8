"""The Node.js worker inside an application: a job's fields, signals, and CommonJS."""

import json
import re
import subprocess
from datetime import UTC
from http.client import HTTPConnection

from tests.harness.server import free_port
from tests.python.helpers.languages import output
from tests.python.helpers.nodejs import section, snippet
from tests.python.helpers.tiers import on_postgres
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import is_gone

FIELDS = """
import Database from "better-sqlite3";
import { Job, Snooze, work } from "alkstore";
const target = process.argv[2];
const stop = new AbortController();
await work(target.startsWith("postgres") ? target : () => new Database(target), "emails", (job) => {
  if (Number(job.attempt) === 1) throw new Snooze(0);
  if (Number(job.attempt) < 4) throw new Error("again");
  const methods = Object.getOwnPropertyNames(Job.prototype).slice(1);
  const show = (_, value) => (typeof value === "bigint" ? `${value}n` : (value ?? null));
  console.log(JSON.stringify([{ ...job }, methods], show));
  stop.abort();
}, { signal: stop.signal });
"""
# Its response waits for SIGTERM, and then for a job.
WEB_SERVER = """
import { once } from "node:events";
import { createServer } from "node:http";
import { work } from "alkstore";
const [, , database, port] = process.argv;
const server = createServer(async (request, response) => {
  const signalled = once(process, "SIGTERM");
  console.log("request");
  await signalled;
  console.log("signalled");
  await handled;
  response.writeHead(204, { connection: "close" }).end();
}).listen(Number(port), "127.0.0.1", () => console.log("listening"));
let handle;
const handled = new Promise((resolve) => (handle = resolve));
"""


def test_a_job_has_the_fields_and_methods_of_the_guide(node_copy, engine, target, store):
    acme = store.queue("emails", backoff_base_s=0, visibility_timeout_s=30).tenant("acme")
    job_id = acme.enqueue("é", priority=-7, max_attempts=20)
    created_at = f"{acme.get_job(job_id).created_at.astimezone(UTC):%Y-%m-%dT%H:%M:%S}.000Z"
    (node_copy / "fields.mjs").write_text(FIELDS)
    fields, methods = json.loads(output("node", node_copy / "fields.mjs", target))
    suffix = "n" if engine == "sqlite" else ""
    assert json.loads(fields["payload"]) == "é"
    assert fields == {
        "job_id": f"{job_id}{suffix}",
        "attempt": f"4{suffix}",
        "counted_attempt": 3,
        "max_attempts": 20,
        "isLastAttempt": False,  # As strings, "3" is greater than "20".
        "created_at": created_at,
        "data": "é",
        "payload": fields["payload"],
        "queue": "emails/tenant=acme",
        "tenant": "acme",
        "priority": -7,
        "timeout_s": 30,
        "signal": {},
        "task": None,
    }
    listed = re.findall(r"^\| `(\w+)", section("The fields of a job"), re.MULTILINE)
    assert sorted(listed) == sorted([*fields, *methods])


@on_postgres
def test_beside_a_web_server_the_application_ends_the_worker(node_copy, target, store, select):
    """After SIGTERM, the server finishes a request that waits for a job."""
    (node_copy / "web.mjs").write_text(WEB_SERVER + snippet("Beside a web server"))
    port, webhooks = free_port(), store.queue("webhooks")
    command = ["node", node_copy / "web.mjs", target, str(port)]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as application:
        client = HTTPConnection("127.0.0.1", port, timeout=60)
        try:
            assert application.stdout.readline() == "listening\n"
            until(lambda: select("1", "workers"))
            client.request("GET", "/")
            assert application.stdout.readline() == "request\n"
            application.terminate()
            assert application.stdout.readline() == "signalled\n"
            job_id = webhooks.enqueue(1)
            assert client.getresponse().status == 204
            assert application.wait(60) == 0
        finally:
            client.close()
            application.kill()
    assert is_gone(webhooks, job_id)


def test_the_systems_node_can_require_the_worker(node_copy):
    script = 'console.log(Object.keys(require("alkstore")).join())'
    (node_copy / "exports.cjs").write_text(script)
    names = "Decline,Fail,Job,Retry,Snooze,cancel,enqueue,enqueueBatch,"
    names += "getSchedules,getStatus,install,schedule,unschedule,work"
    assert output("node", node_copy / "exports.cjs") == f"{names}\n"
