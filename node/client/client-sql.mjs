// The SQL that runs on the application's connection, for both engines.

import { quote } from "../database/postgres.mjs";

/** @import { Steps } from "./client.mjs" */
/** @import { Claim, Int64 } from "../database/database.mjs" */
/** @typedef {{ [name: string]: string | number | Date | Date[] }} Arguments The arguments of a SQL call, by name. */
/**
 * @typedef {object} ClientSql
 * @property {(args: Arguments, schema: string) => Steps<Int64 | null>} enqueue
 * @property {(payloads: string[], args: Arguments, schema: string) => Steps<Int64[]>} enqueueBatch
 * @property {(queue: string, id: string, schema: string) => Steps<boolean>} cancel
 * @property {(queue: string, id: string, schema: string) => Steps<Record<string, string | null>>} getStatus
 * @property {(schema: string) => Steps<number>} now The database's Unix time.
 * @property {(args: Arguments, schema: string) => Steps<void>} setSchedule
 * @property {(name: string, schema: string) => Steps<boolean>} unschedule
 * @property {(schema: string) => Steps<Record<string, any>[]>} getSchedules
 * @property {(claim: Claim, schema: string) => Steps<boolean>} ack Throws outside a transaction.
 */

export const STATUS_TIMES = /** @type {const} */ (["created_at", "run_at", "started_at", "ended_at"]);
const STATUS_VALUES = ["state", "attempts", "error", "progress", "result"].map((name) => `'${name}', CAST(${name} AS text)`);
/** @param {string} [text] A JSON object. It follows "=", because ORMs' plugins parse text that looks like JSON. */
const parseRow = (text = "={}") => JSON.parse(text.slice(1));
const SCHEDULE_TIMES = ["next_run_at", "last_run_at"];
const SCHEDULE_VALUES = "'name', name, 'spec', spec, 'queue', queue, 'payload', CAST(payload AS text), 'paused', paused";
const NO_TRANSACTION = "job.ack needs an open transaction: pass the client or transaction that has the handler's writes, and not a pool.";

/** @type {(value: Arguments[string]) => { text: string, cast: string }} */
function toPostgres(value) {
  if (Array.isArray(value)) return { text: `{${value.map((date) => date.toISOString())}}`, cast: "::timestamptz[]" };
  if (typeof value === "object") return { text: value.toISOString(), cast: "::timestamptz" };
  return { text: String(value), cast: typeof value === "number" ? "::bigint" : "" };
}

/** @type {(schema: string, name: string, args: Arguments) => [string, string[]]} */
function postgresCall(schema, name, args) {
  const values = Object.values(args).map(toPostgres);
  const named = Object.keys(args).map((name, index) => `${name} => $${index + 1}::text${values[index].cast}`);
  const text = `SELECT first::text AS value FROM ${quote(schema)}.${name}(${named.join(", ")}) AS result (first)`;
  return [text, values.map((value) => value.text)];
}

/** @type {ClientSql} */
const postgres = {
  *enqueue(args, schema) {
    const [job_id] = yield postgresCall(schema, "idempotency_key" in args ? "enqueue_once" : "enqueue", args);
    return job_id;
  },

  *enqueueBatch(payloads, args, schema) {
    return yield postgresCall(schema, "enqueue_batch", { ...args, payloads: `[${payloads}]` });
  },

  *cancel(queue, id, schema) {
    const [done] = yield [`SELECT ${quote(schema)}.cancel($1::text, $2::text::bigint)::text AS value`, [queue, id]];
    return done === "true";
  },

  *getStatus(queue, id, schema) {
    const times = STATUS_TIMES.map((name) => `'${name}', date_part('epoch', ${name})::text`);
    const status = `${quote(schema)}.get_status($1::text, $2::text::bigint)`;
    const [text] = yield [`SELECT '=' || json_build_object(${STATUS_VALUES}, ${times}) AS value FROM ${status}`, [queue, id]];
    return parseRow(text);
  },

  *now(schema) {
    return Number((yield [`SELECT date_part('epoch', ${quote(schema)}._now())::text AS value`, []])[0]);
  },

  *setSchedule(args, schema) {
    yield postgresCall(schema, "set_schedule", args);
  },

  *unschedule(name, schema) {
    return (yield postgresCall(schema, "unschedule", { name }))[0] === "true";
  },

  *getSchedules(schema) {
    const times = SCHEDULE_TIMES.map((name) => `'${name}', date_part('epoch', ${name})`);
    const schedules = `${quote(schema)}.schedules JOIN ${quote(schema)}.schedule_status USING (name) ORDER BY name`;
    return (yield [`SELECT '=' || json_build_object(${SCHEDULE_VALUES}, ${times}) AS value FROM ${schedules}`, []]).map(parseRow);
  },

  // Two statements have the same transaction ID only if neither commits by itself.
  *ack({ queue, job_id, attempt }, schema) {
    const [xid] = yield ["SELECT pg_current_xact_id()::text AS value", []];
    const ack = `${quote(schema)}.ack($2::text, $3::text::bigint, $4::text::bigint)::text`;
    const text = `SELECT CASE WHEN pg_current_xact_id()::text = $1::text THEN ${ack} END AS value`;
    const [done] = yield [text, [xid, queue, String(job_id), String(attempt)]];
    if (done === null) throw new Error(NO_TRANSACTION);
    return done === "true";
  },
};

/** @type {(args: Arguments) => { names: string, places: string, values: string[] }} */
function sqliteColumns(args) {
  const places = Object.values(args).map((value) => (typeof value === "string" || Array.isArray(value) ? "?" : "CAST(? AS integer)"));
  const values = Object.values(args).map(toSqlite);
  return { names: Object.keys(args).join(), places: places.join(), values };
}

/** @param {Arguments[string]} value */
function toSqlite(value) {
  if (Array.isArray(value)) return `[${value.map(toSeconds)}]`;
  return String(typeof value === "object" ? toSeconds(value) : value);
}

/** @param {Date} date A job must not start early, and a job for the present must be ready at once. */
function toSeconds(date) {
  const seconds = date.getTime() / 1000;
  return date.getTime() > Date.now() ? Math.ceil(seconds) : Math.floor(seconds);
}

/** @type {ClientSql} */
const sqlite = {
  *enqueue(args) {
    const { names, places, values } = sqliteColumns(args);
    const [call, id] = "idempotency_key" in args ? ["enqueue_once", "(SELECT job_id FROM alkstore_enqueued_once)"] : ["enqueue", "job_id"];
    const [job_id] = yield [`INSERT INTO alkstore_${call}(${names}) VALUES (${places}) RETURNING CAST(${id} AS text) AS value`, values];
    return job_id ? BigInt(job_id) : null;
  },

  *enqueueBatch(payloads, args) {
    const { names, places, values } = sqliteColumns(args);
    const select = `SELECT ${places}, value FROM json_each(?) ORDER BY key`;
    const text = `INSERT INTO alkstore_enqueue(${names}, payload) ${select} RETURNING CAST(job_id AS text) AS value`;
    const ids = yield [text, [...values, JSON.stringify(payloads)]];
    return ids.map(BigInt).sort((a, b) => Number(a - b)); // RETURNING promises no order.
  },

  *cancel(queue, id) {
    const text = "INSERT INTO alkstore_cancel(queue, job_id) VALUES (?, CAST(? AS integer)) RETURNING '' AS value";
    return (yield [text, [queue, id]]).length > 0;
  },

  *getStatus(queue, id) {
    const times = STATUS_TIMES.map((name) => `'${name}', CAST(${name} AS text)`);
    const status = "alkstore_status WHERE queue = ? AND job_id = CAST(? AS integer)";
    const [text] = yield [`SELECT '=' || json_object(${STATUS_VALUES}, ${times}) AS value FROM ${status}`, [queue, id]];
    return parseRow(text);
  },

  // biome-ignore lint/correctness/useYield: The clock is this machine's, and after a read, a transaction cannot wait for the write lock.
  *now() {
    return Date.now() / 1000;
  },

  *setSchedule(args) {
    const { names, places, values } = sqliteColumns(args);
    yield [`INSERT INTO alkstore_set_schedule(${names}) VALUES (${places}) RETURNING '' AS value`, values];
  },

  *unschedule(name) {
    return (yield ["INSERT INTO alkstore_unschedule(name) VALUES (?) RETURNING '' AS value", [name]]).length > 0;
  },

  *getSchedules() {
    const times = SCHEDULE_TIMES.map((name) => `'${name}', ${name}`);
    const schedules = "alkstore_schedules JOIN alkstore_schedule_status USING (name) ORDER BY name";
    return (yield [`SELECT '=' || json_object(${SCHEDULE_VALUES}, ${times}) AS value FROM ${schedules}`, []]).map(parseRow);
  },

  *ack({ queue, job_id, attempt }) {
    if (!(yield* isInSqliteTransaction())) throw new Error(NO_TRANSACTION);
    const text =
      "INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES (?, CAST(? AS integer), CAST(? AS integer)) RETURNING '' AS value";
    return (yield [text, [queue, String(job_id), String(attempt)]]).length > 0;
  },
};

/** @returns {Steps<boolean>} SQL has no other way to ask. The failed BEGIN leaves the transaction as it is. */
function* isInSqliteTransaction() {
  try {
    yield ["BEGIN", []];
  } catch (error) {
    if (/within a transaction/.test(`${error} ${Object(error).cause}`)) return true;
    throw error;
  }
  yield ["COMMIT", []];
  return false;
}

export const CLIENT_SQL = { postgres, sqlite };
