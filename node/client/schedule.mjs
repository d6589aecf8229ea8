// Stores, deletes and lists schedules, on the application's own connection.

import { checkZone, fromSpec, runTimes, toSpec } from "../common/cron.mjs";
import { fromJson, toJson } from "../common/json.mjs";
import { checkNames, checkText, DEFAULT_SCHEMA } from "../common/options.mjs";
import { callOn } from "./client.mjs";
import { CLIENT_SQL } from "./client-sql.mjs";
import { argumentsOf, STORED_OPTIONS } from "./enqueue.mjs";

/** @import { Client, Result } from "./client.mjs" */
/**
 * @typedef {object} TimingOptions
 * @property {string | undefined} [time_zone] The IANA zone of a cron expression. The default is UTC.
 * @property {"merge" | "latest" | "all" | undefined} [catch_up] What follows missed runs. The default, merge, makes them one job.
 */
/** @typedef {TimingOptions & Omit<import("./enqueue.mjs").EnqueueOptions, "delay_s" | "run_at" | `idempotency_${string}`>} ScheduleOptions */
/**
 * @typedef {object} Schedule
 * @property {string} name
 * @property {string} when For a calendar that another client maintains, its description.
 * @property {string | null} time_zone
 * @property {string} queue
 * @property {unknown} payload
 * @property {boolean} paused
 * @property {Date | null} next_run_at
 * @property {Date | null} last_run_at
 */

const NO_RUN_S = Date.UTC(9999, 0) / 1000; // The next run of a calendar that has none.

/**
 * Creates or replaces a schedule that enqueues `payload`. It is safe to repeat, as at each start.
 * @template {Client} C
 * @param {C} db
 * @param {string} name
 * @param {string} when A cron expression, or an interval such as `@every 5m`.
 * @param {string} queue
 * @param {unknown} payload Any value that JSON can hold.
 * @param {ScheduleOptions} [options]
 * @returns {Result<C, void>}
 */
export function schedule(db, name, when, queue, payload, options = {}) {
  return callOn(db, function* (engine) {
    checkText("name", name);
    checkText("when", when);
    const given = argumentsOf(queue, options, ["time_zone", "catch_up", ...STORED_OPTIONS, "unique_key"]);
    const { time_zone = "UTC", ...args } = /** @type {typeof given} */ ({ name, spec: when, catch_up: "merge", ...given });
    args.payload = toJson(payload);
    const zone = checkZone(String(time_zone));
    const schema = options.schema ?? DEFAULT_SCHEMA;
    if (!when.startsWith("@every")) {
      args.spec = toSpec(when, zone);
      // The times replace the planned ones, so a clock that is ahead of the database's would delete a run.
      args.run_times = runTimes(args.spec, { now_s: yield* CLIENT_SQL[engine].now(schema) });
    }
    yield* CLIENT_SQL[engine].setSchedule(args, schema);
  });
}

/**
 * Deletes a schedule, but not the jobs that it has enqueued. Returns false if there is none.
 * @template {Client} C
 * @param {C} db
 * @param {string} name
 * @param {{ schema?: string | undefined }} [options]
 * @returns {Result<C, boolean>}
 */
export function unschedule(db, name, options = {}) {
  return callOn(db, function* (engine) {
    checkText("name", name);
    checkNames(options, ["schema"]);
    return yield* CLIENT_SQL[engine].unschedule(name, options.schema ?? DEFAULT_SCHEMA);
  });
}

/**
 * Lists all schedules of the database, in the order of their names.
 * @template {Client} C
 * @param {C} db
 * @param {{ schema?: string | undefined }} [options]
 * @returns {Result<C, Schedule[]>}
 */
export function getSchedules(db, options = {}) {
  return callOn(db, function* (engine) {
    checkNames(options, ["schema"]);
    const rows = yield* CLIENT_SQL[engine].getSchedules(options.schema ?? DEFAULT_SCHEMA);
    return rows.map(({ name, spec, queue, payload, paused, next_run_at, last_run_at }) => ({
      name,
      ...fromSpec(spec),
      queue,
      payload: fromJson(payload),
      paused: Boolean(paused),
      next_run_at: next_run_at < NO_RUN_S ? new Date(next_run_at * 1000) : null,
      last_run_at: last_run_at === null ? null : new Date(last_run_at * 1000),
    }));
  });
}
