// Passes a worker's messages to the application's logger, and its events to the application's hooks.

import { shorten, summarize } from "../common/errors.mjs";

/** @typedef {{ warn(message: string): unknown, error(message: string): unknown }} Logger Such as `console`, pino or winston. */

const MAX_MESSAGE = 20_000;
const REPEAT_MS = 1000;

/** @type {Set<string>} The database errors that the process has just logged. In an outage, every call of every queue gets the same. */
const recentFailures = new Set();

export class Log {
  #queue;
  #settings;

  /** @param {string} queue @param {import("../common/options.mjs").Settings} settings */
  constructor(queue, settings) {
    this.#queue = queue;
    this.#settings = settings;
  }

  /** @param {string} text @param {string} queue For a job, the name with its tenant. */
  warn(text, queue = this.#queue) {
    this.#write("warn", `queue ${queue}: ${text}`);
  }

  /** @param {string} text @param {string} queue */
  error(text, queue = this.#queue) {
    this.#write("error", `queue ${queue}: ${text}`);
  }

  /** @type {(call: string, error: unknown) => void} Reports that a database call has failed. */
  failure(call, error) {
    const errors = error instanceof AggregateError ? error.errors : [error]; // A host with several addresses has an error for each.
    const summary = errors.map(summarize).join();
    if (recentFailures.has(summary)) return;
    recentFailures.add(summary);
    setTimeout(() => recentFailures.delete(summary), REPEAT_MS).unref();
    this.error(`${call} failed: ${summary}`);
    this.callOnError(error);
  }

  /** @param {unknown} error @param {import("../job/job.mjs").Job} [job] */
  callOnError(error, job) {
    this.#callHook("onError", () => this.#settings.onError?.(error, job));
  }

  callOnReady() {
    this.#callHook("onReady", () => this.#settings.onReady?.());
  }

  /** @param {string} name @param {() => unknown} hook */
  async #callHook(name, hook) {
    try {
      await hook();
    } catch (error) {
      this.error(`${name} failed: ${summarize(error)}`);
    }
  }

  /** @type {(level: keyof Logger, text: string) => void} */
  #write(level, text) {
    // A terminal would obey the control characters in a payload that an error quotes.
    const escaped = shorten(text, MAX_MESSAGE).replace(/(?![\n\t])\p{Cc}/gu, escapeCharacter);
    try {
      this.#settings.logger[level](escaped);
    } catch {
      console.error(escaped); // A broken logger must not cost a job its outcome.
    }
  }
}

/** @param {string} character */
const escapeCharacter = (character) => `\\x${character.charCodeAt(0).toString(16).padStart(2, "0")}`;
