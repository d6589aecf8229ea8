"""The connections that the Node.js workers of one process share, and slow or broken ones."""

from urllib.parse import urlsplit

import psycopg

from tests.harness.pgbouncer import PgBouncer
from tests.harness.proxy import Proxy
from tests.python.helpers.tiers import on_postgres
from tests.python.helpers.workers import execute

# Claims of the queue "slow" wait for an advisory lock, and so do its jobs' calls.
STALL = """
    CREATE FUNCTION stall() RETURNS trigger LANGUAGE plpgsql SET lock_timeout = 0 AS
    $$ BEGIN PERFORM pg_advisory_xact_lock_shared(1); RETURN NEW; END $$;
    CREATE TRIGGER stall BEFORE UPDATE ON alkstore._job FOR EACH ROW WHEN (NEW.queue = 'slow')
    EXECUTE FUNCTION stall()"""


@on_postgres
def test_twenty_busy_queues_share_six_connections(run_node, target, store, select):
    for number in range(20):
        store.queue(f"q{number}").enqueue_batch(range(20))
    code = """
        await Promise.all(Array.from({ length: 20 }, (_, number) => {
          const settings = number % 2 ? target : { connectionString: target };
          return work(settings, `q${number}`, (job) => job.setProgress(1), { concurrency: 4, burst: true });
        }));"""  # noqa: E501
    with Proxy("127.0.0.1", urlsplit(target).port) as proxy:
        assert run_node(code, target=proxy.url(target)) == ("", "")
        assert proxy.connections <= 6
    assert select("job_id", "jobs") == []


@on_postgres
def test_a_slow_queue_holds_up_no_other(run_node, store):
    store.queue("slow").enqueue_batch(range(20))
    execute(store, STALL)
    code = """
        const holder = await connect().connect();
        const settings = { connectionString: target, query_timeout: 600_000 };
        const stop = new AbortController();
        let locked;
        const slow = work(settings, "slow", async (job) => {
          await (locked ??= holder.query("SELECT pg_advisory_lock(1), alkstore.enqueue('slow', '0')"));
          await job.createBatch(1, []);
        }, { concurrency: 30, signal: stop.signal });
        const waiting = `SELECT FROM pg_stat_activity
          WHERE datname = current_database() AND wait_event = 'advisory'`;
        await until(async () => (await rowsOf(waiting)).length === 3);
        await enqueue(observer, "webhooks", "fast");
        await runJobs(settings, 1, (job) => job.setProgress(1));
        assert.equal((await rowsOf("SELECT FROM @jobs WHERE queue = 'webhooks'")).length, 0);
        stop.abort();
        holder.release(true);
        await slow;"""  # noqa: E501
    assert run_node(code) == ("", "")


@on_postgres
def test_wake_ups_continue_when_another_worker_of_the_queue_ends(run_node):
    code = """
        const worker = runJobs(target, 1, (job) => console.log(job.payload), { pollMs: 600_000 });
        const stop = new AbortController();
        const others = ["webhooks", "other"].map((queue) =>
          work(target, queue, () => stop.abort(), { pollMs: 600_000, signal: stop.signal }));
        await until(async () => (await rowsOf("SELECT FROM @workers")).length === 3);
        await enqueue(observer, "other", 1);
        await Promise.all(others);
        await enqueue(observer, "webhooks", 2);
        await worker;"""
    assert run_node(code) == ("2\n", "")


@on_postgres
def test_a_session_that_ends_just_after_its_login_is_replaced(run_node, target, store):
    """The worker reads the login's reply and the error together, as a busy process does."""
    store.queue("webhooks").enqueue(1)
    code = r"""
        import net from "node:net";
        const fields = Buffer.from("SFATAL\0C57P01\0Mterminating connection\0\0");
        const fatal = Buffer.concat([Buffer.from([69, 0, 0, 0, fields.length + 4]), fields]);
        let victims = 6;
        const relay = net.createServer((client) => {
          const server = net.connect(new URL(target).port, "127.0.0.1");
          const isVictim = victims-- > 0;
          for (const end of [client, server]) end.on("error", () => {});
          client.pipe(server).on("data", (data) => {
            const isLoggedIn = data.subarray(-6).toString() === "Z\0\0\0\x05I";
            if (isVictim && isLoggedIn) client.end(Buffer.concat([data, fatal]));
            else client.write(data);
          });
        }).listen(0, "127.0.0.1").unref();
        await until(() => relay.listening);
        const url = Object.assign(new URL(target), { port: relay.address().port }).href;
        await runJobs(url, 1, (job) => console.log(job.payload));
        process.exit();"""
    assert run_node(code)[0] == "1\n"


@on_postgres
def test_a_claim_may_take_longer_than_the_timeout_while_payloads_arrive(run_node, target, store):
    store.queue("webhooks", max_attempts=1).enqueue_batch(["x" * 1_000_000] * 8)
    code = """
        import net from "node:net";
        const relay = net.createServer(async (client) => {
          for await (const data of client.pipe(net.connect(new URL(target).port, "127.0.0.1"))) {
            client.write(data);
            await sleep(data.length / 2000); // 2 MB/s
          }
        }).listen(0, "127.0.0.1").unref();
        await until(() => relay.listening);
        const url = Object.assign(new URL(target), { port: relay.address().port }).href;
        await runJobs({ connectionString: url, query_timeout: 2500 }, 8, undefined, { concurrency: 8 });
        process.exit();"""  # noqa: E501
    assert run_node(code) == ("", "")


@on_postgres
def test_a_claim_that_is_too_large_for_the_servers_timeout_shrinks(run_node, target, store):
    store.queue("webhooks", max_attempts=1).enqueue_batch(range(8))
    with psycopg.connect(target) as connection:
        connection.execute(
            """CREATE FUNCTION time_out() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
              IF (SELECT count(*) FROM changed) > 2 THEN RAISE query_canceled; END IF;
              RETURN NULL;
            END $$;
            CREATE TRIGGER time_out AFTER UPDATE ON alkstore._job REFERENCING NEW TABLE changed
            FOR EACH STATEMENT EXECUTE FUNCTION time_out()"""
        )
    assert "claim failed" in run_node("await runJobs(target, 8, undefined, { concurrency: 8 });")[1]


@on_postgres
def test_pgbouncer_works_with_a_lock_timeout_and_without_listen_false(run_node, target, store):
    url = urlsplit(target)
    store.queue("webhooks", max_attempts=1).enqueue_batch(range(20))
    code = """
        await runJobs({ connectionString: target, lock_timeout: 1000 }, 20);
        const refused = runJobs({ connectionString: target, statement_timeout: 30_000 }, 1);
        await assert.rejects(refused, /unsupported startup parameter/);"""
    with PgBouncer(url.port, "transaction") as pooler:
        assert "claim failed" not in run_node(code, target=pooler.url(url.path[1:]))[1]
    assert execute(store, "SELECT job_id FROM alkstore.jobs") == []
