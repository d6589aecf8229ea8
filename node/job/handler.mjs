// Calls the application's handler, and makes sure that its work has really run.

import { AsyncLocalStorage } from "node:async_hooks";
import { inspect, types } from "node:util";
import { Decline, Fail, Retry, Snooze } from "../common/errors.mjs";

/**
 * @template [Data=unknown]
 * @typedef {(job: import("./job.mjs").Job<Data>, signal: AbortSignal) => unknown} Handler
 *   `signal` is like `job.signal`, but also aborts as soon as a shutdown starts.
 */

const OUTCOME_CLASSES = [Decline, Fail, Retry, Snooze];
const LAZY_TYPES = /^(Generator|AsyncGenerator|Iterator Helper)$/;

/** @param {any} handle A worker with such a handler would use up the attempts of every job. */
export function checkHandler(handle) {
  if (typeof handle !== "function" || /Generator/.test(handle[Symbol.toStringTag])) {
    throw new TypeError(`Invalid handler ${inspect(handle, { depth: -1 })}: expected a function that is not a generator.`);
  }
}

/**
 * Returns a handler that settles when all of its work has ended. Each call starts with the AsyncLocalStorage values that the caller of
 * `work` had, and a value that it sets with `enterWith` reaches no other job.
 * @param {Handler<any>} handle
 * @returns {(...args: Parameters<Handler>) => Promise<void>}
 */
export function wrapHandler(handle) {
  const inCallersContext = AsyncLocalStorage.snapshot();
  /** @param {Parameters<Handler>} args */
  const run = async (...args) => finish(await handle(...args));
  return (...args) => inCallersContext(run, ...args);
}

/**
 * Waits for the promises in a handler's result, and throws if the result shows that the job must not be acked.
 * @param {any} result
 * @param {Set<unknown>} [outer] The collections that contain the result, in case one contains itself.
 * @returns {Promise<void> | undefined}
 */
function finish(result, outer) {
  if (Object(result) !== result) return undefined;
  if (OUTCOME_CLASSES.some((each) => result instanceof each)) throw result; // The handler has `return` instead of `throw`.
  if (OUTCOME_CLASSES.includes(result))
    throw new TypeError(`the handler returned the class ${result.name}: write throw new ${result.name}()`);
  if (LAZY_TYPES.test(result[Symbol.toStringTag]))
    throw new TypeError("the handler returned a generator or iterator, whose code has not run");
  if (outer?.has(result)) return undefined;
  const items = Array.isArray(result) ? result : valuesOf(result).filter(types.isPromise);
  return items.length > 0 ? finishAll(items, new Set(outer).add(result)) : undefined;
}

/** @type {(result: object) => unknown[]} Returns the values of a Set, a Map or a plain object. It calls no getter. */
function valuesOf(result) {
  if (types.isSet(result) || types.isMap(result)) return [...result.values()];
  const prototype = Object.getPrototypeOf(result);
  if (prototype !== null && Object.getPrototypeOf(prototype) !== null) return []; // An instance can hold a promise that never settles.
  return Object.values(Object.getOwnPropertyDescriptors(result)).map(({ value }) => value);
}

/** @type {(items: unknown[], outer: Set<unknown>) => Promise<void>} Even after a failure, no retry must start beside the other items. */
async function finishAll(items, outer) {
  const results = await Promise.allSettled(items.map(async (item) => finish(await item, outer)));
  for (const result of results) if (result.status === "rejected") throw result.reason;
}
