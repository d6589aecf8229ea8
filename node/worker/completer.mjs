// Sends outcomes, or heartbeats, in batches: those that arrive during one call share the next one, and its commit.

import { setTimeout as sleep, setImmediate as yieldToEventLoop } from "node:timers/promises";
import { backoffMs } from "../common/waiting.mjs";

/** @import { Database, Outcome, Settlement } from "../database/database.mjs" */
/** @import { Lease } from "./lease.mjs" */
/**
 * @typedef {Settlement & { lease: Lease, lockedMs: number, resolve: (isAccepted: boolean) => void, reject: (error: unknown) => void }} Entry
 */

const MIN_LOCKED_MS = 10;
const MAX_LOCKED_MS = 500;

export class Completer {
  #db;
  #log;
  /** @type {Entry[]} */
  #unsent = [];
  #isSending = false;

  /** @param {Database} db @param {import("./log.mjs").Log} log */
  constructor(db, log) {
    this.#db = db;
    this.#log = log;
  }

  /** @type {(lease: Lease, outcome: Outcome) => Promise<boolean>} Repeats the call while the lease lasts. False means refused. */
  send(lease, outcome) {
    return new Promise((resolve, reject) => this.#add({ claim: lease.claim, outcome, lease, lockedMs: MIN_LOCKED_MS, resolve, reject }));
  }

  /** @param {Entry} entry */
  #add(entry) {
    this.#unsent.push(entry);
    if (!this.#isSending) this.#sendAll();
  }

  async #sendAll() {
    this.#isSending = true;
    let failures = 0;
    while (this.#unsent.length > 0) {
      await yieldToEventLoop(); // Other handlers may be about to finish.
      const calls = groupByCall(this.#unsent.splice(0));
      try {
        await this.#makeCalls(calls);
        failures = 0;
      } catch (error) {
        this.#keepOrGiveUp(calls.flat(), error);
        if (this.#unsent.length > 0) await sleep(backoffMs(++failures));
      }
    }
    this.#isSending = false;
  }

  /** @param {Entry[][]} calls After a transient error, this still has the calls that were not answered. */
  async #makeCalls(calls) {
    while (calls.length > 0) {
      const [entries] = calls;
      try {
        const results = await this.#db.settle(entries);
        for (const [index, entry] of entries.entries()) this.#answer(entry, results[index]);
      } catch (error) {
        if (this.#db.isTransient(error)) throw error;
        // The error of one job, as from the application's trigger, must not fail the others.
        if (entries.length === 1) entries[0].reject(error);
        else calls.push(entries.slice(0, entries.length / 2), entries.slice(entries.length / 2));
      }
      calls.shift();
    }
  }

  /** @type {(entry: Entry, result: string) => void} */
  #answer(entry, result) {
    if (result !== "locked") {
      entry.resolve(result === "accepted");
    } else if (entry.lease.isOutOfTime()) {
      entry.reject(new Error("another transaction has locked the job"));
    } else {
      setTimeout(() => this.#add(entry), entry.lockedMs);
      entry.lockedMs = Math.min(2 * entry.lockedMs, MAX_LOCKED_MS);
    }
  }

  /** @type {(entries: Entry[], error: unknown) => void} */
  #keepOrGiveUp(entries, error) {
    const [{ claim, outcome }] = entries;
    this.#log.failure(`job ${claim.job_id}${entries.length > 1 ? ` and ${entries.length - 1} more` : ""}: ${outcome.outcome}`, error);
    // The call that has failed goes last, in case its own tenant is the cause.
    for (const entry of entries.reverse()) {
      if (entry.lease.mayRetry()) this.#unsent.push(entry);
      else entry.reject(error);
    }
  }
}

/** @param {Entry[]} entries The acks of all tenants share one call. Other outcomes need one for each tenant. */
function groupByCall(entries) {
  const hasTenants = entries.some(({ claim }) => claim.queue !== entries[0].claim.queue);
  if (!hasTenants) return [entries];
  return [...Map.groupBy(entries, ({ claim, outcome }) => (outcome.outcome === "ack" ? "" : claim.queue)).values()];
}
