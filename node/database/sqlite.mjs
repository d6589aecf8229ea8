// The worker's SQL for SQLite.

import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import { CRON_PREFIX, MIN_PLAN_S, MIN_RUNS } from "../common/cron.mjs";
import { Periodic } from "../common/waiting.mjs";
import { BATCH_COUNTS, BATCH_KEY_TTL_S, INHERITED_OPTIONS, MAX_FIRED, MAX_PREFETCH_BYTES, NOTICES } from "./database.mjs";
import { all, insert, isTransient } from "./sqlite-connection.mjs";

/** @import { ClaimedJob, Database } from "./database.mjs" */
/** @import { SqliteFile } from "./sqlite-connection.mjs" */

const WATCH_MS = 50;
// JSON.parse would round the IDs in alkstore_claimed_json. This view leaves out large payloads.
const CLAIMED_JOBS = `SELECT queue, job_id, attempt, payload, alone, limited, serial_key, counted_attempt, max_attempts, priority,
  CAST(claim_expires_at - claimed_at AS float) AS timeout_s, CAST(created_at AS float) AS created_s,
  CAST(claimed_at - created_at AS float) AS age_s, CAST(claimed_at - max(run_at, created_at) AS float) AS waited_s
  FROM alkstore_claimed_brief`;
const IS_DUE = "SELECT 1 FROM alkstore_next_due WHERE queue = ? AND next_due <= (SELECT now FROM __alkstore_clock)";
const ACTIVE_TENANTS = `SELECT tenant_queue FROM alkstore_active_tenants WHERE queue = ? AND tenant_queue <> queue || '${NOTICES}'`;

/** @type {(file: SqliteFile) => Database} */
export function sqlite(file) {
  const { db } = file;
  /** @type {Database["call"]} */
  const call = (name, args) => file.write(() => insert(db, name, args).length > 0);

  /** @type {(jobs: ClaimedJob[], capacity: number) => void} */
  function readLargePayloads(jobs, capacity) {
    let bytes = 0;
    for (const [index, job] of jobs.entries()) {
      if (index >= capacity && bytes > MAX_PREFETCH_BYTES) return;
      job.payload ??= all(db, "SELECT payload FROM alkstore_jobs WHERE job_id = ?", job.job_id)[0].payload;
      bytes += job.payload?.length ?? 0;
    }
  }

  return {
    engine: "sqlite",

    version: async () => (await file.read("SELECT version FROM alkstore_version"))[0].version,

    claim: (name, args) =>
      file.write(() => {
        insert(db, name, { ...args, idle: Number(args.idle) });
        const jobs = all(db, CLAIMED_JOBS);
        readLargePayloads(jobs, args.capacity);
        return { jobs, stoppedBy: all(db, "SELECT stopped_by FROM alkstore_claim_stop")[0]?.stopped_by };
      }),

    findClaims: async () => [], // A claim that failed was rolled back: there is no network to lose its reply.

    settle(settlements) {
      const sql =
        "INSERT INTO alkstore_settle_batch(queue, job_id, attempt, outcome, error, delay_s) VALUES (?, ?, ?, ?, ?, ?) RETURNING 1";
      return file.write(() =>
        settlements.map(({ claim, outcome: { outcome, error = null, delay_s = null } }) => {
          const rows = all(db, sql, claim.queue, claim.job_id, claim.attempt, outcome, error, delay_s);
          return rows.length > 0 ? "accepted" : "rejected";
        }),
      );
    },

    call,

    activeTenants: async (queue) => (await file.read(ACTIVE_TENANTS, queue)).map((row) => row.tenant_queue),

    async hasBacklog(queue) {
      const sql = `${IS_DUE} UNION ALL ${ACTIVE_TENANTS}
        UNION ALL SELECT 1 FROM alkstore_limit_usage WHERE queue = ? AND has_backlog
        UNION ALL SELECT 1 FROM alkstore_shared_limits WHERE queue = ? AND held_by IS NOT NULL LIMIT 1`;
      return (await file.read(sql, queue, queue, queue, queue)).length > 0;
    },

    sweep: (queue, n) =>
      file.write(() => insert(db, "sweep_expired", { queue, n }, "(SELECT max(expired, pruned) FROM alkstore_swept) AS n")[0].n >= n),

    // Each schedule is fired by name, because the error of one would roll back all of them.
    async fireSchedules(onError) {
      const sql = "SELECT name FROM alkstore_schedules WHERE next_run_at <= unixepoch() ORDER BY next_run_at LIMIT ?";
      const due = await file.read(sql, MAX_FIRED);
      for (const { name } of due) {
        await call("fire_schedules", { name }).catch((error) => {
          if (isTransient(error)) throw error;
          onError(`schedule ${name}`, error);
        });
        await yieldToEventLoop();
      }
      return due.length > 0;
    },

    mayExtendCalendars: async () => true,

    async cronSchedules(within_s) {
      const isSoon = "next_run_at NOT BETWEEN (SELECT now + ? FROM __alkstore_clock) AND unixepoch('9998-01-01')";
      const sql = `SELECT name FROM alkstore_schedules WHERE spec GLOB '${CRON_PREFIX}*' AND (? IS NULL OR ${isSoon}) ORDER BY +next_run_at`;
      return (await file.read(sql, within_s ?? null, within_s ?? null)).map((row) => row.name);
    },

    shortCalendars(names) {
      const sql = `SELECT name, spec, CAST(runs_ahead AS float) AS runs_ahead, CAST(planned_until AS float) AS until_s, CAST(now AS float) AS now_s
        FROM alkstore_schedules JOIN alkstore_schedule_details USING (name), __alkstore_clock
        WHERE name IN (SELECT value FROM json_each(?)) AND spec GLOB '${CRON_PREFIX}*'
          AND (runs_ahead < ${MIN_RUNS} OR planned_until < now + ${MIN_PLAN_S})`;
      return file.read(sql, JSON.stringify(names));
    },

    extendCalendar: (name, spec, times) => call("extend_calendar", { name, spec, run_times: times.map((time) => time.getTime() / 1000) }),

    async getProgress({ job_id }) {
      return (await file.read("SELECT progress FROM alkstore_status WHERE job_id = ?", job_id))[0]?.progress ?? null;
    },

    async getBatch({ queue, job_id }) {
      return (await file.read(`SELECT ${BATCH_COUNTS} FROM alkstore_batches WHERE queue = ? AND job_id = ?`, queue, job_id))[0];
    },

    async childResults({ queue, job_id }) {
      const sql = "SELECT result FROM alkstore_child_results WHERE parent_queue = ? AND parent_id = ? ORDER BY job_id";
      return (await file.read(sql, queue, job_id)).map((row) => row.result);
    },

    createBatch: (claim, { key, parent, children, always }) =>
      file.write(() => {
        if (insert(db, "heartbeat", claim).length === 0) return false;
        const { queue } = claim;
        const [options] = all(db, `SELECT ${INHERITED_OPTIONS} FROM alkstore_jobs WHERE job_id = ?`, claim.job_id);
        insert(db, "enqueue_once", { queue, idempotency_key: key, idempotency_ttl_s: BATCH_KEY_TTL_S, payload: parent, ...options });
        const [{ job_id, added }] = all(db, "SELECT job_id, added FROM alkstore_enqueued_once");
        if (!added) return job_id;
        for (const payload of children) {
          const [child] = insert(db, "enqueue", { queue, payload, ...options }, "job_id");
          insert(db, "add_children", { queue, job_id, child_queue: queue, child_id: child.job_id, always: Number(always) });
        }
        const outer = "SELECT parent_queue AS queue, parent_id AS job_id FROM alkstore_parents WHERE queue = ? AND job_id = ?";
        for (const each of all(db, outer, queue, claim.job_id))
          insert(db, "add_children", { ...each, child_queue: queue, child_id: job_id });
        return job_id;
      }),

    // SQLite has no notifications, but data_version changes when another connection commits.
    listen(queue, wake, log) {
      /** @type {unknown} */
      let seen;
      async function watch() {
        const [{ data_version }] = await file.read("PRAGMA data_version");
        if (data_version === seen) return;
        seen = data_version;
        if ((await file.read(IS_DUE, queue)).length > 0) wake();
      }
      const watcher = new Periodic(WATCH_MS, () => watch().catch((error) => log.failure("listen", error)));
      return { isActive: false, end: () => watcher.stop() };
    },

    isTransient,
  };
}
