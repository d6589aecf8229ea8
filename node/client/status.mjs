// Cancels a job or reads its status, on the application's own connection.

import { inspect } from "node:util";
import { fromJson } from "../common/json.mjs";
import { checkNames, checkText, DEFAULT_SCHEMA } from "../common/options.mjs";
import { callOn } from "./client.mjs";
import { CLIENT_SQL, STATUS_TIMES } from "./client-sql.mjs";

/** @import { Client, Result } from "./client.mjs" */
/**
 * @typedef {object} Status
 * @property {"waiting" | "running" | "dead" | "succeeded" | "cancelled" | "unknown"} state A finished job is unknown without history.
 * @property {number | null} attempts
 * @property {string | null} error The first line of the latest error.
 * @property {unknown} progress
 * @property {unknown} result
 * @property {Date | null} created_at
 * @property {Date | null} run_at
 * @property {Date | null} started_at
 * @property {Date | null} ended_at
 */

/**
 * Cancels a waiting or running job. Returns false if the queue has no such job.
 * @template {Client} C
 * @param {C} db
 * @param {string} queue
 * @param {string | bigint | number} job_id
 * @param {{ schema?: string | undefined }} [options]
 * @returns {Result<C, boolean>}
 */
export function cancel(db, queue, job_id, options = {}) {
  return callOn(db, function* (engine) {
    return yield* CLIENT_SQL[engine].cancel(...argumentsOf(queue, job_id, options));
  });
}

/**
 * Returns a job's state, progress and result.
 * @template {Client} C
 * @param {C} db
 * @param {string} queue
 * @param {string | bigint | number} job_id
 * @param {{ schema?: string | undefined }} [options]
 * @returns {Result<C, Status>}
 */
export function getStatus(db, queue, job_id, options = {}) {
  return callOn(db, function* (engine) {
    const row = yield* CLIENT_SQL[engine].getStatus(...argumentsOf(queue, job_id, options));
    const times = STATUS_TIMES.map((name) => [name, row[name] ? new Date(Number(row[name]) * 1000) : null]);
    return {
      state: row.state ?? "unknown",
      attempts: row.attempts ? Number(row.attempts) : null,
      error: row.error ?? null,
      progress: fromJson(row.progress ?? null),
      result: fromJson(row.result ?? null),
      ...Object.fromEntries(times),
    };
  });
}

/** @type {(queue: string, job_id: string | bigint | number, options: { schema?: string | undefined }) => [string, string, string]} */
function argumentsOf(queue, job_id, options) {
  checkText("queue", queue);
  checkNames(options, ["schema"]);
  const isExact = typeof job_id !== "number" || Number.isSafeInteger(job_id);
  if (!isExact || !/^\d{1,19}$/.test(String(job_id))) {
    throw new TypeError(`Invalid job_id ${inspect(job_id, { depth: -1 })}: expected the ID that enqueue returned.`);
  }
  return [queue, String(job_id), options.schema ?? DEFAULT_SCHEMA];
}
