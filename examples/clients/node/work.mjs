// A worker loop for Node.js, on PostgreSQL (node-postgres) or SQLite (better-sqlite3). See worker.mjs.

import { hostname } from "node:os";
import { setImmediate as yieldToEventLoop, setTimeout as sleep } from "node:timers/promises";

async function postgres(url) {
  const { default: pg } = await import("pg");
  const pool = new pg.Pool({ connectionString: url, max: 1 }); // One connection keeps heartbeats and acks in order.
  pool.on("error", console.error); // An idle connection was lost; the pool opens another.
  const query = async (sql, values) => (await pool.query(sql, values)).rows[0];
  return {
    claim: (...values) =>
      query(
        `SELECT job_id, attempt, payload::text, extract(epoch FROM claim_expires_at - claimed_at) AS timeout_s
         FROM alkstore.claim($1, $2)`,
        values,
      ),
    async call(name, args) {
      const named = Object.keys(args).map((key, index) => `${key} => $${index + 1}`);
      return (await query(`SELECT alkstore.${name}(${named}) AS accepted`, Object.values(args))).accepted;
    },
    close: () => pool.end(),
  };
}

async function sqlite(path) {
  const { default: Database } = await import("better-sqlite3");
  const db = new Database(path, { fileMustExist: true, timeout: 30_000 });
  db.defaultSafeIntegers(); // Job ids have 64 bits.
  const claim = db.prepare(
    `INSERT INTO alkstore_claim(queue, worker_id) VALUES (?, ?) RETURNING
       (SELECT job_id FROM alkstore_claimed) AS job_id, (SELECT attempt FROM alkstore_claimed) AS attempt,
       (SELECT payload FROM alkstore_claimed) AS payload,
       (SELECT claim_expires_at - claimed_at FROM alkstore_claimed) AS timeout_s`,
  );
  return {
    claim: async (...values) => claim.all(values).find((job) => job.job_id !== null),
    async call(name, args) {
      const keys = Object.keys(args);
      const sql = `INSERT INTO alkstore_${name}(${keys}) VALUES (${keys.map((key) => `:${key}`)}) RETURNING job_id`;
      return db.prepare(sql).all(args).length > 0;
    },
    close: () => db.close(),
  };
}

// Runs handle(job, signal) for one job at a time, until SIGTERM or SIGINT. The signal tells the handler of the shutdown.
export async function work(target, queue, handle) {
  const stop = new AbortController();
  for (const name of ["SIGTERM", "SIGINT"]) process.once(name, () => stop.abort());
  const db = await (/^postgres(ql)?:/.test(target) ? postgres : sqlite)(target);

  while (!stop.signal.aborted) {
    const job = await db.claim(queue, `${hostname()}:${process.pid}`);
    if (!job) {
      await sleep(500);
      continue;
    }
    const call = async (name, more) => {
      const accepted = await db.call(name, { queue, job_id: job.job_id, attempt: job.attempt, ...more });
      if (!accepted) console.error(`job ${job.job_id}: ${name} refused, the claim is no longer valid`);
    };
    const heartbeats = setInterval(call, Math.min(Number(job.timeout_s) / 3, 60) * 1000, "heartbeat");
    let outcome = ["ack"];
    try {
      await handle(job, stop.signal);
    } catch (error) {
      const interrupted = stop.signal.aborted && error?.name === "AbortError";
      outcome = interrupted ? ["release"] : ["retry", { error: String(error).replaceAll("\0", "") }];
    }
    clearInterval(heartbeats);
    await call(...outcome);
    await yieldToEventLoop(); // better-sqlite3 is synchronous, so a backlog could otherwise delay signals.
  }
  await db.close();
}
