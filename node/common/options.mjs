// The options of `work`, with their defaults and checks.

import { inspect } from "node:util";

/**
 * @typedef {object} Settings
 * @property {number} concurrency The number of jobs that run at once.
 * @property {number} prefetch The most jobs to claim before a handler is free. Only a backlog of short jobs is prefetched.
 * @property {number} timeoutMs The time limit of each attempt.
 * @property {number} graceMs How long a shutdown lets handlers run before it aborts `job.signal`.
 * @property {number} pollMs How often to look for jobs that cause no wake-up, such as delayed ones.
 * @property {number} sweepMs How often to sweep expired jobs and prune history.
 * @property {boolean} listen Pass false behind a pooler in transaction or statement mode.
 * @property {boolean} schedules Whether to fire schedules, provided that the role may.
 * @property {boolean} burst Whether to return as soon as the queue has no job to run now.
 * @property {string} schema The PostgreSQL schema that alkstore is installed in.
 * @property {import("../worker/log.mjs").Logger} logger Receives the worker's messages.
 * @property {ErrorHook | undefined} onError Gets the error of each failed attempt with its job, and database errors without one.
 * @property {(() => unknown) | undefined} onReady Called once, when the first claim has succeeded.
 * @property {AbortSignal | undefined} signal Starts a shutdown, as SIGTERM does.
 * @property {boolean} handleSignals Pass false if the application ends the worker through `signal`.
 */
/** @typedef {{ [Name in keyof Settings]?: Settings[Name] | undefined }} Options */
/** @typedef {(error: unknown, job: import("../job/job.mjs").Job | undefined) => unknown} ErrorHook */
/** @typedef {{ expected: string, accepts: (value: any) => boolean }} Kind */

export const DEFAULT_SCHEMA = "alkstore";
const MAX_NUMBER = 2 ** 31 - 1; // Also the longest delay of a timer.

/** @type {(min: number) => Kind} */
const wholeNumber = (min) => ({
  expected: `a whole number from ${min} to ${MAX_NUMBER}`,
  accepts: (value) => Number.isInteger(value) && value >= min && value <= MAX_NUMBER,
});
/** @type {Record<string, Kind>} */
const KINDS = {
  count: wholeNumber(0),
  positive: wholeNumber(1),
  limit: { expected: `${wholeNumber(1).expected}, or Infinity`, accepts: (value) => value === Infinity || wholeNumber(1).accepts(value) },
  boolean: { expected: "true or false", accepts: (value) => typeof value === "boolean" },
  name: { expected: "a name", accepts: (value) => typeof value === "string" && value !== "" },
  hook: { expected: "a function", accepts: (value) => typeof value === "function" },
  signal: { expected: "an AbortSignal", accepts: (value) => value instanceof AbortSignal },
  logger: {
    expected: "an object with the methods warn and error",
    accepts: (value) => typeof value?.warn === "function" && typeof value.error === "function",
  },
};

/** @type {{ [Name in keyof Settings]: [Settings[Name], Kind] }} Each option's default, and the values that it takes. */
const OPTIONS = {
  concurrency: [1, KINDS.positive],
  prefetch: [200, KINDS.count],
  timeoutMs: [Infinity, KINDS.limit],
  graceMs: [25_000, KINDS.positive],
  pollMs: [1000, KINDS.positive],
  sweepMs: [60_000, KINDS.positive],
  listen: [true, KINDS.boolean],
  schedules: [true, KINDS.boolean],
  burst: [false, KINDS.boolean],
  schema: [DEFAULT_SCHEMA, KINDS.name],
  logger: [console, KINDS.logger],
  onError: [undefined, KINDS.hook],
  onReady: [undefined, KINDS.hook],
  signal: [undefined, KINDS.signal],
  handleSignals: [true, KINDS.boolean],
};

/** @type {(options: Options) => Settings} Adds the defaults, which `undefined` also selects. */
export function checkOptions(options) {
  checkNames(options, Object.keys(OPTIONS));
  const entries = Object.entries(OPTIONS).map(([name, [byDefault, kind]]) => {
    const value = options[/** @type {keyof Options} */ (name)];
    if (value === undefined) return [name, byDefault];
    if (kind.accepts(value)) return [name, value];
    const ErrorClass = typeof byDefault === "number" ? RangeError : TypeError;
    throw new ErrorClass(`Invalid ${name} ${inspect(value, { depth: -1 })}: expected ${kind.expected}.`);
  });
  return Object.fromEntries(entries);
}

/** @type {(name: string, value: unknown) => void} A driver would replace an unpaired surrogate, so that different keys became equal. */
export function checkText(name, value) {
  if (typeof value === "string" && !/\p{Cs}/u.test(value)) return;
  throw new TypeError(`Invalid ${name} ${inspect(value, { depth: -1 })}: expected a string of valid Unicode.`);
}

/** @type {(options: object, known: string[]) => void} */
export function checkNames(options, known) {
  const isObject = Object.prototype.toString.call(options) === "[object Object]"; // A Date or a Map has no keys, and would pass.
  if (!isObject) throw new TypeError(`Invalid options ${inspect(options)}: expected an object.`);
  const unknown = Object.keys(options).find((name) => !known.includes(name));
  if (unknown !== undefined) throw new TypeError(`Unknown option ${unknown}: expected one of ${known.join(", ")}.`);
}
