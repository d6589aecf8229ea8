// The errors with which a handler chooses its job's outcome, and the text that is stored and logged for an error.

import { inspect } from "node:util";

const MAX_CAUSES = 10; // Causes can form a cycle.
const MAX_PART = 4000; // The characters of one message or stack, so that a long one does not displace the causes.
const MAX_DELAY_S = 2 ** 31 - 1;

/** Throw this to move the job to the dead-letter queue without further attempts. */
export class Fail extends Error {}

/** Throw this to retry the job after a delay of your choice. The attempt counts toward `max_attempts`. */
export class Retry extends Error {
  /**
   * @param {string} [message]
   * @param {{ delay_s?: number | undefined, cause?: unknown }} [options] Without `delay_s`, the job's backoff applies.
   */
  constructor(message, options = {}) {
    if (
      typeof message === "number" ||
      typeof options !== "object" ||
      Object.keys(options).some((name) => !/^(delay_s|cause)$/.test(name))
    ) {
      throw new TypeError(`Invalid arguments of Retry(${inspect(message)}): write new Retry("the reason", { delay_s: 900 }).`);
    }
    super(message, options);
    this.delay_s = options.delay_s === undefined ? undefined : wholeSeconds("delay_s", options.delay_s, this);
  }
}

/** Throw this to run the job again later, without counting the attempt. */
export class Snooze extends Error {
  /** @param {number} seconds */
  constructor(seconds) {
    super(`snoozed for ${seconds} s`);
    this.seconds = wholeSeconds("snooze", seconds);
  }
}

/** Throw this for a job that only another worker can run, such as an unknown task. `doctor` reports the message. */
export class Decline extends Error {}

/** @type {(name: string, seconds: number, cause?: Error) => number} */
function wholeSeconds(name, seconds, cause) {
  if (seconds >= 0 && seconds <= MAX_DELAY_S) return Math.ceil(seconds);
  throw new RangeError(`Invalid ${name} ${seconds}: expected 0 to ${MAX_DELAY_S} seconds.`, { cause });
}

/**
 * Returns an error's summary, stack and causes. Its other properties are left out, because they can hold credentials.
 * @param {unknown} error
 */
export function describe(error) {
  try {
    const isChosen = error instanceof Fail || error instanceof Retry;
    const parts = [isChosen ? shorten(error.message) : summarize(error) + stackOf(error)];
    const causes = causesOf(error);
    while (parts.length <= MAX_CAUSES && causes.length > 0) {
      const cause = causes.shift();
      parts.push(`Caused by: ${summarize(cause)}${stackOf(cause)}`);
      causes.push(...causesOf(cause));
    }
    return toText(parts.join("\n"));
  } catch {
    return "the handler threw a value that cannot be printed";
  }
}

/** @type {(error: any) => string} Returns an error's name and message. */
export function summarize(error) {
  if (Object(error) !== error) return shorten(String(error));
  // `stack` has the name and message from when the error was created.
  if (typeof error.message === "string") return shorten(Error.prototype.toString.call(error));
  // Of an object without a message, only the names of its properties and numbers such as a status are safe to show.
  const entries = Object.entries(error).map(([name, value]) => [name, typeof value === "number" ? value : "(omitted)"]);
  return shorten(inspect(Object.fromEntries(entries), { breakLength: Infinity }));
}

/** @type {(error: any) => string} */
function stackOf(error) {
  if (typeof error?.message !== "string") return "";
  const stack = String(error.stack).replace(error.message, "");
  return shorten(stack.match(/\n {4}at .*/g)?.join("") ?? "");
}

/** @type {(error: any) => unknown[]} */
function causesOf(error) {
  const causes = [error?.cause];
  if (error?.name === "AggregateError") causes.push(...error.errors.slice(0, MAX_CAUSES));
  if (error?.name === "SuppressedError") causes.push(error.suppressed, error.error);
  return causes.filter((cause) => cause !== undefined && cause !== null);
}

/** @type {(text: string, max?: number) => string} */
export const shorten = (text, max = MAX_PART) => (text.length > max ? `${text.slice(0, max)} [...]` : text);

/** @type {(value: unknown) => string} The database accepts neither NUL nor unpaired surrogates. */
export const toText = (value) => String(value).replace(/[\0\p{Cs}]/gu, "");
