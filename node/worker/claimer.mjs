// Claims jobs, recovers those whose reply was lost, and decides how soon the next claim may follow.

import { setTimeout as sleep } from "node:timers/promises";
import { backoffMs, retry } from "../common/waiting.mjs";
import { OLDEST_SCHEMA } from "../database/database.mjs";
import { Cooldown } from "./cooldown.mjs";

/** @import { Claimed, ClaimedJob, Request } from "../database/database.mjs" */
/**
 * @typedef {object} Delivery
 * @property {ClaimedJob[]} jobs
 * @property {number} requestedAt
 * @property {boolean} hasMore Whether the claim has shown a backlog.
 * @property {number} againInMs When to claim again even without a wake-up, or Infinity.
 */

const HELD_MS = 250; // The pause while a job waits to run alone, or for a shared limit.
const MAX_LOCKED_CLAIMS = 5;

export class Claimer {
  /** Whether the last claim has returned a job that must run alone, or has stopped before one. */
  hasMetAlone = false;
  #context;
  #cooldown;
  #lastRequest = 0;
  /** @type {string[]} After a failed claim, these queues get one claim each, in case one tenant is the cause. */
  #suspects = [];
  #failures = 0;
  #maxJobs = Infinity; // Shrinks after a failure, in case the claim was too large for a timeout.
  #lockedClaims = 0;
  #isReady = false;

  /** @param {import("./worker.mjs").Context} context */
  constructor(context) {
    this.#context = context;
    this.#cooldown = new Cooldown(context.log);
  }

  /** Returns an error if the schema is too old. Throws like `claim`. */
  async checkSchema() {
    const version = await this.#repeat("version", () => this.#context.db.version());
    if (version.localeCompare(OLDEST_SCHEMA, "en", { numeric: true }) >= 0) return undefined;
    return new Error(
      `The database has alkstore ${version}, but the package needs ${OLDEST_SCHEMA} or later: call install, or apply its migration.`,
    );
  }

  cooldownMs() {
    return this.#cooldown.remainingMs();
  }

  /**
   * Throws a permanent error, and during a shutdown also a transient one.
   * @param {{ wanted: number, capacity: number, idle: boolean }} room With `idle`, a job that must run alone may be claimed.
   * @returns {Promise<Delivery>}
   */
  async claim({ wanted, capacity, idle }) {
    const { db, log, queue, instance, workerId } = this.#context;
    const suspect = this.#suspects.pop();
    const n = Math.min(Math.ceil(wanted / (this.#suspects.length + 1)), this.#maxJobs);
    const request = { queue: suspect ?? queue, instance, request: ++this.#lastRequest };
    const requestedAt = performance.now();
    let claimed;
    try {
      claimed = await db.claim(suspect ? "claim_with_capacity" : "claim_next", { ...request, worker_id: workerId, n, capacity, idle });
    } catch (error) {
      if (!db.isTransient(error)) throw error;
      log.failure("claim", error);
      this.#maxJobs = Math.ceil(n / 2);
      this.hasMetAlone = false;
      return { jobs: await this.#recover(request, capacity, !suspect), requestedAt, hasMore: false, againInMs: 0 };
    }
    if (!this.#isReady) log.callOnReady();
    this.#isReady = true;
    this.#failures = 0;
    this.#maxJobs *= 2;
    if (!suspect) this.#cooldown.record(claimed, n);
    const hasMore = claimed.jobs.length === n || claimed.stoppedBy === "more";
    const pauseMs = this.#pauseAfter(claimed);
    return { jobs: claimed.jobs, requestedAt, hasMore, againInMs: hasMore || suspect ? 0 : pauseMs };
  }

  /** @param {Claimed} claimed A claim that returned fewer jobs than requested. */
  #pauseAfter({ jobs, stoppedBy }) {
    const hadMetAlone = this.hasMetAlone;
    this.hasMetAlone = stoppedBy === "alone" || jobs.some((job) => job.alone);
    this.#lockedClaims = stoppedBy === "locked" && jobs.length === 0 ? this.#lockedClaims + 1 : 0;
    if (stoppedBy === "capacity" || jobs.some((job) => job.alone)) return 0; // The worker has no room until a handler is free.
    if (stoppedBy === "alone" && !hadMetAlone) return 0; // The process may be idle already.
    if (stoppedBy === "alone" || stoppedBy === "shared_limit") return HELD_MS;
    if (stoppedBy !== "locked") return Infinity;
    if (this.#lockedClaims <= MAX_LOCKED_CLAIMS) return 2 ** this.#lockedClaims;
    this.#lockedClaims = 0;
    return Infinity;
  }

  /**
   * Returns the jobs of a claim that failed. It may have committed, and they would then lapse without having run.
   * @param {Request} request
   * @param {number} capacity
   * @param {boolean} hasTenants Whether the claim also covered the queue's tenants.
   */
  async #recover(request, capacity, hasTenants) {
    const { db, queue, stage } = this.#context;
    await sleep(backoffMs(++this.#failures));
    const jobs = await this.#repeat("find_claims", () => db.findClaims(request, capacity));
    if (hasTenants && stage() === "serving") this.#suspects = [queue, ...(await db.activeTenants(queue).catch(() => []))];
    return jobs;
  }

  /** @type {<T>(name: string, call: () => Promise<T>) => Promise<T>} Repeats a call after transient errors, until a shutdown. */
  #repeat(name, call) {
    const { db, log, stage } = this.#context;
    return retry(call, (error) => {
      if (!db.isTransient(error) || stage() !== "serving") return false;
      log.failure(name, error);
      return true;
    });
  }
}
