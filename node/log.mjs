// Passes the worker's messages to the application's logger.

import { shorten, summarize } from "./errors.mjs";

/** @typedef {{ warn(message: string): unknown, error(message: string): unknown }} Logger Such as `console`, pino or winston. */

const MAX_MESSAGE = 20_000;

export class Log {
  #logger;

  /** @param {Logger} logger */
  constructor(logger) {
    this.#logger = logger;
  }

  /** @param {string} text */
  warn(text) {
    this.#write("warn", text);
  }

  /** @param {string} text */
  error(text) {
    this.#write("error", text);
  }

  /** @type {(call: string, error: unknown) => void} Logs that a database call has failed. */
  failure(call, error) {
    const errors = error instanceof AggregateError ? error.errors : [error]; // A host with several addresses has an error for each.
    this.error(`${call} failed: ${errors.map(summarize)}`);
  }

  /** @type {(level: keyof Logger, text: string) => void} */
  #write(level, text) {
    // A terminal would obey the control characters in a payload that an error quotes.
    const escaped = shorten(text, MAX_MESSAGE).replace(/(?![\n\t])\p{Cc}/gu, escapeCharacter);
    try {
      this.#logger[level](escaped);
    } catch {
      console.error(escaped); // A broken logger must not cost a job its outcome.
    }
  }
}

/** @param {string} character */
const escapeCharacter = (character) => `\\x${character.charCodeAt(0).toString(16).padStart(2, "0")}`;
