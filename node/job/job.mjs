// What a handler receives.

import { createHash } from "node:crypto";
import { fromJson, toJson } from "../common/json.mjs";
import { checkNames } from "../common/options.mjs";

/** @import { Client, Result } from "../client/client.mjs" */
/** @import { Batch, Int64 } from "../database/database.mjs" */

/** @template [Data=unknown] The type of the parsed payload. */
export class Job {
  #calls;
  /** @type {unknown} Undefined until the payload has been parsed. */
  #data;
  /** @type {{ progress: string, stored?: Promise<void> } | undefined} The write of the progress that has not started yet. */
  #nextWrite;
  /** @type {string[]} A hash of the arguments of each `createBatch` in this attempt. */
  #batches = [];
  /** @type {string | undefined} Set this to count the attempt under a task name on the dashboard. */
  task;

  /**
   * @param {import("../database/database.mjs").ClaimedJob} claimed
   * @param {import("./job-calls.mjs").JobCalls} calls
   * @param {AbortSignal} signal
   */
  constructor(claimed, calls, signal) {
    this.#calls = calls;
    this.job_id = claimed.job_id;
    this.attempt = claimed.attempt;
    /** The attempt's number, from 1 to `max_attempts`. Unlike `attempt`, it leaves out releases, snoozes and declines. */
    this.counted_attempt = Number(claimed.counted_attempt);
    this.max_attempts = Number(claimed.max_attempts);
    /** Whether a failure moves the job to the dead-letter queue. */
    this.isLastAttempt = this.counted_attempt >= this.max_attempts;
    this.priority = Number(claimed.priority);
    this.timeout_s = claimed.timeout_s;
    this.created_at = new Date(claimed.created_s * 1000);
    this.queue = claimed.queue;
    this.tenant = /\/tenant=(.*)/s.exec(this.queue)?.[1];
    /** JSON text. */
    this.payload = /** @type {string} */ (claimed.payload);
    /** Aborts if the job is cancelled, loses its claim, exceeds `timeoutMs` or outlasts a shutdown's `graceMs`. */
    this.signal = signal;
    Object.defineProperty(this, "data", Job.#lazyData);
    /** @type {Data} The parsed payload. An integer that a number would round is a bigint. */
    this.data = /** @type {any} */ (undefined);
  }

  // Parses the payload on first use. `{ ...job }` would leave out a getter of the class, both at run time and in the types.
  static #lazyData = {
    enumerable: true,
    /** @this {Job} */
    get() {
      if (this.#data === undefined) this.#data = fromJson(this.payload);
      return this.#data;
    },
    /** @this {Job} @param {unknown} value */
    set(value) {
      this.#data = value;
    },
  };

  /**
   * Stores the job's progress. A callback may ignore the promise: its rejection does not end the process.
   * @param {unknown} progress
   * @returns {Promise<void>}
   */
  setProgress(progress) {
    let text;
    try {
      text = toJson(progress);
    } catch (error) {
      return this.#calls.optional(Promise.reject(error));
    }
    // A callback can report faster than the database stores, so the calls before a write's turn share that write.
    const write = this.#nextWrite ?? { progress: text };
    this.#nextWrite = write;
    write.progress = text;
    write.stored ??= this.#calls.optional(this.#storeProgress(write));
    return write.stored;
  }

  /** @param {{ progress: string }} write */
  async #storeProgress(write) {
    const stopSharing = () => {
      if (this.#nextWrite === write) this.#nextWrite = undefined;
    };
    const stored = this.#calls.write("set_progress", (db, claim) => {
      stopSharing();
      return db.call("set_progress", { ...claim, progress: write.progress });
    });
    await stored.finally(stopSharing);
  }

  /** @returns {Promise<unknown>} The latest progress, also of an earlier attempt, or null. */
  async getProgress() {
    return fromJson(await this.#calls.read("get_status", (db, claim) => db.getProgress(claim)));
  }

  /**
   * Stores a result, which becomes visible with the ack. The queue must have history.
   * @param {unknown} value
   * @returns {Promise<void>}
   */
  setResult(value) {
    return this.#calls.required(this.#storeResult(value));
  }

  /** @param {unknown} value */
  async #storeResult(value) {
    const result = toJson(value);
    await this.#calls.write("set_result", (db, claim) => db.call("set_result", { ...claim, result }));
  }

  /**
   * Enqueues children in this job's queue, and a parent that runs after them. Returns the parent's ID.
   * If an earlier attempt has made the same call, this adds nothing and returns the same ID.
   * @param {unknown} parent
   * @param {unknown[]} children
   * @param {{ always?: boolean | undefined }} [options] With `always`, the parent runs even if children died or were cancelled.
   * @returns {Promise<Int64>}
   */
  createBatch(parent, children, options = {}) {
    return this.#calls.required(this.#storeBatch(parent, children, options));
  }

  /** @type {(parent: unknown, children: unknown[], options: { always?: boolean | undefined }) => Promise<Int64>} */
  async #storeBatch(parent, children, options) {
    checkNames(options, ["always"]);
    if (!Array.isArray(children)) throw new TypeError("Invalid children: expected an array of payloads.");
    const payloads = { parent: toJson(parent), children: Array.from(children, toJson) };
    // A call's position alone would not identify it, because a later attempt can resume in the middle.
    const hash = createHash("sha256").update(`${payloads.parent}[${payloads.children}]`).digest("base64url");
    const key = `batch ${this.job_id} ${hash} ${this.#batches.filter((each) => each === hash).length}`;
    this.#batches.push(hash);
    try {
      return await this.#calls.write("createBatch", (db, claim) => db.createBatch(claim, { ...payloads, key, always: !!options.always }));
    } catch (error) {
      this.#batches.splice(this.#batches.indexOf(hash), 1); // It may have committed, so the handler's next try needs the same key.
      throw error;
    }
  }

  /** @returns {Promise<Batch | undefined>} The counts of this job's children, or undefined if it has none. */
  async getBatch() {
    return this.#calls.read("get_batch", (db, claim) => db.getBatch(claim));
  }

  /** @returns {Promise<unknown[]>} The results that this job's children stored, in ID order. */
  async childResults() {
    return (await this.#calls.read("get_child_results", (db, claim) => db.childResults(claim))).map(fromJson);
  }

  /**
   * Acks the job in the client's transaction, so that both commit together. If that does not commit, the job is retried.
   * Throws outside a transaction, or if the claim is no longer valid.
   * @template {Client} C
   * @param {C} db
   * @returns {Result<C, void>}
   */
  ack(db) {
    return this.#calls.ackOn(db);
  }
}
