// The SQL that runs on the application's connection, for both engines.

import { quote } from "../database/postgres.mjs";

/** @import { Steps } from "./client.mjs" */
/** @import { Claim, Int64 } from "../database/database.mjs" */
/** @typedef {{ [name: string]: string | number | Date }} Arguments The arguments of a SQL call, by name. */
/**
 * @typedef {object} ClientSql
 * @property {(args: Arguments, schema: string) => Steps<Int64 | null>} enqueue
 * @property {(payloads: string[], args: Arguments, schema: string) => Steps<Int64[]>} enqueueBatch
 * @property {(queue: string, id: string, schema: string) => Steps<boolean>} cancel
 * @property {(queue: string, id: string, schema: string) => Steps<Record<string, string | null>>} getStatus
 * @property {(claim: Claim, schema: string) => Steps<boolean>} ack Throws outside a transaction.
 */

export const STATUS_TIMES = /** @type {const} */ (["created_at", "run_at", "started_at", "ended_at"]);
const STATUS_VALUES = ["state", "attempts", "error", "progress", "result"].map((name) => `'${name}', CAST(${name} AS text)`);
/** @param {string} [text] A JSON object of strings. It follows "=", because ORMs' plugins parse text that looks like JSON. */
const parseStatus = (text = "={}") => JSON.parse(text.slice(1));
const NO_TRANSACTION = "job.ack needs an open transaction: pass the client or transaction that has the handler's writes, and not a pool.";

/** @type {(schema: string, name: string, args: Arguments) => [string, string[]]} */
function postgresCall(schema, name, args) {
  /** @param {unknown} value */
  const castOf = (value) => (typeof value === "string" ? "" : typeof value === "number" ? "::bigint" : "::timestamptz");
  const named = Object.entries(args).map(([name, value], index) => `${name} => $${index + 1}::text${castOf(value)}`);
  const values = Object.values(args).map((value) => (typeof value === "object" ? value.toISOString() : String(value)));
  return [`SELECT job_id::text AS value FROM ${quote(schema)}.${name}(${named.join(", ")}) AS result (job_id)`, values];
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
    return parseStatus(text);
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
  const places = Object.values(args).map((value) => (typeof value === "string" ? "?" : "CAST(? AS integer)"));
  const values = Object.values(args).map((value) => String(typeof value === "object" ? toSeconds(value) : value));
  return { names: Object.keys(args).join(), places: places.join(), values };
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
    return parseStatus(text);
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
