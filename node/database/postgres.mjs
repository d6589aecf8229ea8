// The worker's SQL for PostgreSQL.

import { CRON_PREFIX, MIN_PLAN_S, MIN_RUNS } from "../common/cron.mjs";
import { BATCH_COUNTS, BATCH_KEY_TTL_S, INHERITED_OPTIONS, MAX_FIRED, MAX_PREFETCH_BYTES, NOTICES } from "./database.mjs";

/** @import { Database } from "./database.mjs" */

const INDEXES_MS = 60_000; // An upgrade or REINDEX CONCURRENTLY changes the OIDs of the indexes.
const GRANT_MS = 5000; // How soon a new grant to fire schedules takes effect.

/** @param {string} name */
export const quote = (name) => `"${name.replaceAll('"', '""')}"`;
/** @param {object} args */
const named = (args) => Object.keys(args).map((name, index) => `${name} => $${index + 1}`);

/** @param {string} [capacity] The parameter for the number of jobs that start at once, if there can be more. */
function jobColumns(capacity) {
  const fits = `count(*) OVER (ROWS UNBOUNDED PRECEDING) <= ${capacity}
    OR sum(octet_length(payload::text)) OVER (ROWS UNBOUNDED PRECEDING) <= ${MAX_PREFETCH_BYTES}`;
  return `queue, job_id, attempt, alone, limited, serial_key, counted_attempt, max_attempts, priority,
    date_part('epoch', claim_expires_at - claimed_at) AS timeout_s, date_part('epoch', created_at) AS created_s,
    date_part('epoch', claimed_at - created_at) AS age_s, date_part('epoch', claimed_at - greatest(run_at, created_at)) AS waited_s,
    ${capacity ? `CASE WHEN ${fits} THEN payload::text END` : "payload::text"} AS payload`;
}

/** @type {<T>(ms: number, load: () => Promise<T>) => () => Promise<T>} Returns a function that remembers a value for a while. */
function cached(ms, load) {
  /** @type {any} */
  let value;
  let expiresAt = 0;
  return async () => {
    if (performance.now() >= expiresAt) {
      value = await load();
      expiresAt = performance.now() + ms;
    }
    return value;
  };
}

/**
 * @param {import("./postgres-pool.mjs").PostgresPool} pool
 * @param {import("./postgres-listener.mjs").PostgresListener} listener
 * @param {string} schemaName
 * @returns {Database}
 */
export function postgres(pool, listener, schemaName) {
  const schema = quote(schemaName);
  const { lockTimeout } = pool;

  /** @type {(columns: string, name: string, args: object) => [string, unknown[]]} */
  const statement = (columns, name, args) => [
    `SELECT ${columns} FROM ${schema}.${name}(${named(args)}) AS value WHERE ${lockTimeout}`,
    Object.values(args),
  ];
  /** @type {(columns: string, name: string, args: object) => Promise<any[]>} */
  const select = (columns, name, args) => pool.query(...statement(columns, name, args));
  /** @type {(expression: string, ...values: unknown[]) => Promise<any>} */
  const evaluate = async (expression, ...values) =>
    (await pool.query(`SELECT ${expression} AS value WHERE ${lockTimeout}`, values))[0].value;

  const indexes = cached(INDEXES_MS, () =>
    evaluate("ARRAY(SELECT indexrelid FROM pg_stat_user_indexes WHERE schemaname = $1)", schemaName),
  );
  // A call without the grant would write an error to the server's log.
  const mayFire = cached(GRANT_MS, () => evaluate("has_function_privilege($1, 'EXECUTE')", `${schema}.fire_schedules(text, bigint)`));

  return {
    engine: "postgres",

    version: () => evaluate(`${schema}.version()`),

    async claim(call, { queue, worker_id, n, capacity, idle, instance, request }) {
      const args = { queue, worker_id, n, capacity, idle, instance, request };
      // The dead rows that the session has read in alkstore's indexes. Only differences are meaningful.
      const deadRows = `(SELECT sum(pg_stat_get_xact_tuples_returned(i) - pg_stat_get_xact_tuples_fetched(i))::float8
        FROM unnest($8::oid[]) AS i)`;
      // The outer join reads the counters before the claim, and returns a row even if the claim has none.
      const sql = `SELECT ${jobColumns(n > capacity ? "$4" : undefined)}, stopped_by, ${deadRows} - earlier.dead_rows AS dead_rows,
          1000 * date_part('epoch', clock_timestamp() - statement_timestamp()) AS server_ms
        FROM ${deadRows} AS earlier (dead_rows) LEFT JOIN ${schema}.${call}(${named(args)}) ON true WHERE ${lockTimeout}`;
      const rows = await pool.query(sql, [...Object.values(args), await indexes()]);
      return { jobs: rows.filter((row) => row.job_id !== null), stoppedBy: rows.at(-1).stopped_by, cost: rows[0] };
    },

    findClaims({ queue, instance, request }, capacity) {
      const sql = `SELECT ${jobColumns("$4")} FROM ${schema}.find_claims($1, $2, $3) WHERE ${lockTimeout}`;
      return pool.query(sql, [queue, instance, request, capacity]);
    },

    // Unlike ack or heartbeat, these calls do not hold a connection while another transaction has locked a job.
    async settle(settlements) {
      const queues = settlements.map(({ claim }) => claim.queue);
      const claims = { job_ids: settlements.map(({ claim }) => claim.job_id), attempts: settlements.map(({ claim }) => claim.attempt) };
      const call = queues.some((queue) => queue !== queues[0])
        ? statement("result", "ack_jobs", { queues, ...claims })
        : statement("result", "settle_batch", {
            queue: queues[0],
            ...claims,
            outcomes: settlements.map(({ outcome }) => outcome.outcome),
            errors: settlements.map(({ outcome }) => outcome.error),
            delays_s: settlements.map(({ outcome }) => outcome.delay_s),
          });
      return (await pool.queryUrgently(...call)).map((row) => row.result);
    },

    call: async (name, args) => (await select("value", name, args))[0].value !== false,

    async activeTenants(queue) {
      return (await select("value", "active_tenants", { queue })).map((row) => row.value).filter((name) => name !== queue + NOTICES);
    },

    // A claim postpones a parent by a second if its last children are just ending.
    hasBacklog: (queue) =>
      evaluate(
        `(${schema}.next_due($1) <= ${schema}._now()) IS TRUE
        OR EXISTS (SELECT FROM ${schema}.active_tenants($1, n => 2) AS tenant WHERE tenant <> $1 || '${NOTICES}')
        OR EXISTS (SELECT FROM ${schema}.limit_usage WHERE queue = $1 AND has_backlog)
        OR EXISTS (SELECT FROM ${schema}.shared_limits WHERE queue = $1 AND held_by IS NOT NULL)
        OR EXISTS (SELECT FROM ${schema}._postponed_parents WHERE $1 IN (queue, split_part(queue, '/tenant=', 1)))`,
        queue,
      ),

    sweep: async (queue, n) => Number((await select("greatest(expired, pruned) AS n", "sweep_expired", { queue, n }))[0].n) >= n,

    // The database stores the error of a single schedule.
    fireSchedules: async () => (await mayFire()) && (await select("job_id", "fire_schedules", { n: MAX_FIRED })).length > 0,

    mayExtendCalendars: () =>
      evaluate(
        "has_function_privilege($1, 'EXECUTE') AND has_table_privilege($2, 'SELECT') AND has_table_privilege($3, 'SELECT')",
        `${schema}.extend_calendar(text, text, timestamptz[], anycompatible)`,
        `${schema}.schedules`,
        `${schema}.schedule_details`,
      ),

    async cronSchedules(within_s) {
      const isSoon = `next_run_at NOT BETWEEN (SELECT ${schema}._now() + make_interval(secs => $1)) AND '9998-01-01'`;
      const sql = `SELECT name FROM ${schema}.schedules WHERE spec LIKE '${CRON_PREFIX}%' AND ($1::float8 IS NULL OR ${isSoon})
        AND ${lockTimeout} ORDER BY next_run_at`;
      return (await pool.query(sql, [within_s])).map((row) => row.name);
    },

    // Without a condition of its own, schedule_details would count the runs of all calendars.
    shortCalendars(names) {
      const sql = `WITH calendar AS MATERIALIZED (
          SELECT name, spec, runs_ahead::float8, date_part('epoch', planned_until) AS until_s, date_part('epoch', ${schema}._now()) AS now_s
          FROM ${schema}.schedules s JOIN ${schema}.schedule_details d USING (name)
          WHERE s.name = ANY ($1) AND d.name = ANY ($1) AND ${lockTimeout})
        SELECT * FROM calendar WHERE spec LIKE '${CRON_PREFIX}%' AND (runs_ahead < ${MIN_RUNS} OR until_s < now_s + ${MIN_PLAN_S})`;
      return pool.query(sql, [names]);
    },

    extendCalendar: (name, spec, times) =>
      select("value", "extend_calendar", { name, spec, run_times: times.map((time) => time.toISOString()) }),

    getProgress: async ({ queue, job_id }) => (await select("progress::text", "get_status", { queue, job_id }))[0]?.progress ?? null,

    getBatch: async ({ queue, job_id }) => (await select(BATCH_COUNTS, "get_batch", { queue, job_id }))[0],

    async childResults({ queue, job_id }) {
      return (await select("result::text", "get_child_results", { queue, job_id })).map((row) => row.result);
    },

    // The heartbeat checks the claim, and locks the job against a cancellation. Each later step reads the one before, which orders them.
    async createBatch({ queue, job_id, attempt }, { key, parent, children, always }) {
      const options = INHERITED_OPTIONS.map((name) => `${name} => job.${name}`);
      const childIds = `ARRAY(SELECT ${schema}.enqueue_batch($1, $6::text, ${options}))`;
      const runsAlways = always && children.length > 0; // `always` would give a childless parent an empty batch.
      const sql = `WITH claim AS MATERIALIZED (SELECT ${schema}.heartbeat($1, $2, $3) AS is_valid WHERE ${lockTimeout}),
          job AS MATERIALIZED (SELECT ${INHERITED_OPTIONS} FROM ${schema}.get_job($1, $2) WHERE (SELECT is_valid FROM claim))
        SELECT parent.job_id,
          CASE WHEN added THEN ${schema}.add_children($1, parent.job_id, $1, ${childIds}, ${runsAlways}) END,
          (SELECT ${schema}.add_children(parent_queue, parent_id, $1, ARRAY[parent.job_id]) FROM ${schema}.get_parent($1, $2) WHERE added)
        FROM job, ${schema}.enqueue_once($1, $4, $5::text, idempotency_ttl_s => ${BATCH_KEY_TTL_S}, ${options}) AS parent`;
      const [row] = await pool.query(sql, [queue, job_id, attempt, key, parent, `[${children}]`]);
      return row?.job_id ?? false;
    },

    listen: (queue, wake, log) => listener.subscribe({ schema, queue, wake, log }),

    isTransient: (error) => pool.isTransient(error),
  };
}
