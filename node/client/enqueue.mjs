// Enqueues jobs on the application's own connection.

import { inspect, types } from "node:util";
import { toJson } from "../common/json.mjs";
import { checkNames, checkText, DEFAULT_SCHEMA } from "../common/options.mjs";
import { callOn } from "./client.mjs";
import { CLIENT_SQL } from "./client-sql.mjs";

/** @import { Client, Id, Result } from "./client.mjs" */
/** @import { Arguments } from "./client-sql.mjs" */
/**
 * The options of the SQL calls `enqueue` and `enqueue_once`, which check their values.
 * @typedef {object} EnqueueOptions
 * @property {number | undefined} [delay_s] The seconds until the job is due.
 * @property {Date | { epochMilliseconds: number } | undefined} [run_at] The job does not start before this time, which can be a
 *   Temporal.Instant or a Temporal.ZonedDateTime. Beside `delay_s`, the later one counts.
 * @property {number | undefined} [priority] Higher values run first. The default is 0.
 * @property {number | undefined} [expires_s] The seconds after which the job no longer starts.
 * @property {number | undefined} [max_attempts] The default is 3.
 * @property {number | undefined} [visibility_timeout_s] The seconds until a crashed worker's job restarts. The default is 300.
 * @property {number | undefined} [backoff_base_s] The longest delay of the first retry, which then doubles. The default is 5.
 * @property {number | undefined} [dead_letter_retention_s] The seconds that a dead job is kept. By default it stays.
 * @property {string | undefined} [unique_key] No job is added while another with this key has not started.
 * @property {string | undefined} [serial_key] Jobs with this key run one at a time, in order.
 * @property {string | undefined} [idempotency_key] A repeated call adds nothing, and returns the first job's ID.
 * @property {number | undefined} [idempotency_ttl_s] How long that key lasts. The default is a day.
 * @property {string | undefined} [schema] The PostgreSQL schema that alkstore is installed in.
 */

/** @typedef {Omit<EnqueueOptions, "unique_key" | "idempotency_key" | "idempotency_ttl_s">} EnqueueBatchOptions */

/** The options that a schedule can also store. */
export const STORED_OPTIONS = [
  "priority",
  "expires_s",
  "max_attempts",
  "visibility_timeout_s",
  "backoff_base_s",
  "dead_letter_retention_s",
  "serial_key",
];
const BATCH_OPTIONS = ["delay_s", "run_at", ...STORED_OPTIONS];
const JOB_OPTIONS = [...BATCH_OPTIONS, "unique_key", "idempotency_key", "idempotency_ttl_s"];

/**
 * Adds a job in the client's transaction, if it has one. Returns its ID, or null for a duplicate of a `unique_key`.
 * @template {Client} C
 * @param {C} db
 * @param {string} queue
 * @param {unknown} payload Any value that JSON can hold.
 * @param {EnqueueOptions} [options]
 * @returns {Result<C, Id<C> | null>}
 */
export function enqueue(db, queue, payload, options = {}) {
  return callOn(db, function* (engine) {
    const args = { ...argumentsOf(queue, options, JOB_OPTIONS), payload: toJson(payload) };
    return yield* CLIENT_SQL[engine].enqueue(args, options.schema ?? DEFAULT_SCHEMA);
  });
}

/**
 * Adds a job for each payload, either all or none. Returns their IDs in the same order.
 * @template {Client} C
 * @param {C} db
 * @param {string} queue
 * @param {readonly unknown[]} payloads
 * @param {EnqueueBatchOptions} [options]
 * @returns {Result<C, Id<C>[]>}
 */
export function enqueueBatch(db, queue, payloads, options = {}) {
  return callOn(db, function* (engine) {
    if (!Array.isArray(payloads)) throw new TypeError("Invalid payloads: expected an array.");
    const args = argumentsOf(queue, options, BATCH_OPTIONS);
    return yield* CLIENT_SQL[engine].enqueueBatch(Array.from(payloads, toJson), args, options.schema ?? DEFAULT_SCHEMA);
  });
}

/** @type {(queue: string, options: EnqueueOptions, names: string[]) => Arguments} */
export function argumentsOf(queue, options, names) {
  checkText("queue", queue);
  checkNames(options, [...names, "schema"]);
  /** @type {Arguments} */
  const args = { queue };
  for (const name of names) {
    const value = options[/** @type {keyof EnqueueOptions} */ (name)];
    if (value === undefined || value === null) continue;
    args[name] = toArgument(name, value);
  }
  if (!("idempotency_key" in args)) delete args.idempotency_ttl_s;
  // In SQL, `delay_s` takes precedence, and the job would start before its `run_at`.
  if (Number(args.run_at) > Date.now() + Number(args.delay_s) * 1000) delete args.delay_s;
  return args;
}

/** @type {(name: string, value: any) => Arguments[string]} A driver would convert other types silently, such as NaN to NULL. */
function toArgument(name, value) {
  if (name === "run_at") return toDate(value);
  if (/_key$|^(time_zone|catch_up)$/.test(name)) checkText(name, value);
  else if (!Number.isSafeInteger(value)) throw new TypeError(`Invalid ${name} ${inspect(value, { depth: -1 })}: expected a whole number.`);
  return value;
}

/** @param {any} time Temporal's other types have no time zone, and therefore no `epochMilliseconds`. */
function toDate(time) {
  const date = new Date(types.isDate(time) ? time : time.epochMilliseconds);
  if (!Number.isNaN(date.getTime())) return date;
  throw new TypeError(`Invalid run_at ${inspect(time, { depth: -1 })}: expected a valid Date, Temporal.Instant or Temporal.ZonedDateTime.`);
}
