// Holds every job from its claim until its outcome has been sent, and gives the jobs to at most `concurrency` handlers.

import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import { Attempt } from "../job/attempt.mjs";
import { Lease } from "./lease.mjs";
import { PrefetchPolicy } from "./prefetch.mjs";

/** @import { ClaimedJob, Outcome } from "../database/database.mjs" */

const TIME_SLICE_MS = 5; // Handlers that never wait would otherwise hold up timers, signals, other queues and the application.

/** @type {Outcome} */
const RELEASE = { outcome: "release" };

export class Executor {
  /** The handlers that have a job. An overdue handler does not count. */
  busy = 0;
  #context;
  #onChange;
  #policy;
  /** @type {Set<Lease>} */
  #leases = new Set();
  /** @type {Lease[]} The prefetched jobs, in the order of their claims. */
  #waiting = [];
  /** @type {Map<Attempt, Promise<void>>} Each running attempt, and its end. */
  #attempts = new Map();
  #unsent = 0; // The jobs whose outcomes are on their way.
  /** @type {Lease | undefined} A possible poison job, beside which nothing is claimed. */
  #alone;
  #lastStartAt = 0;
  /** @type {NodeJS.Timeout | undefined} */
  #staleTimer;

  /**
   * @param {import("./worker.mjs").Context} context
   * @param {(ended?: ClaimedJob) => void} onChange Called when there may be room for more jobs.
   */
  constructor(context, onChange) {
    this.#context = context;
    this.#onChange = onChange;
    this.#policy = new PrefetchPolicy(context.settings.prefetch, context.settings.concurrency);
  }

  isIdle() {
    return this.#leases.size === 0;
  }

  leases() {
    return [...this.#leases];
  }

  hasAloneJob() {
    return this.#alone !== undefined;
  }

  /** Returns how many jobs could start now. */
  capacity() {
    return this.#context.settings.concurrency - this.busy;
  }

  /** Returns how many jobs to claim now. Unsent outcomes count too, because a crash would repeat their jobs. */
  wanted() {
    const ahead = this.#policy.target();
    if (this.#alone || this.#waiting.length > ahead / 2) return 0;
    return this.capacity() + ahead - this.#waiting.length - Math.max(0, this.#unsent - ahead);
  }

  /** @param {import("./claimer.mjs").Delivery} delivery */
  accept({ jobs, requestedAt, hasMore }) {
    this.#policy.recordClaim(jobs, hasMore);
    const leases = jobs.map((job) => new Lease(job, requestedAt, this.#context));
    for (const lease of leases) this.#leases.add(lease); // First, because a handler can start a shutdown.
    for (const lease of leases) {
      if (lease.job.alone) this.#alone = lease;
      if (this.#context.stage() !== "serving" || lease.job.payload === null) this.#finish(lease, RELEASE);
      else if (this.capacity() > 0) this.#serve(lease);
      else this.#waiting.push(lease);
    }
    this.#watchWaiting();
  }

  startShutdown() {
    this.#releaseWaiting();
    for (const attempt of this.#attempts.keys()) attempt.startShutdown();
  }

  /** Returns when every handler has ended or was given up. */
  async endGracePeriod() {
    for (const lease of this.#leases) lease.endGracePeriod();
    for (const attempt of this.#attempts.keys()) attempt.endGracePeriod();
    await Promise.all(this.#attempts.values());
  }

  /** @param {Lease} first Runs this job on a free handler, and then prefetched ones until none is left. */
  async #serve(first) {
    this.busy++;
    let yieldedAt = performance.now();
    for (let lease = /** @type {Lease | undefined} */ (first); lease; lease = this.#takeWaiting()) {
      await this.#run(lease);
      if (this.#waiting.length > 0 && performance.now() - yieldedAt > TIME_SLICE_MS) {
        this.#onChange();
        await yieldToEventLoop();
        yieldedAt = performance.now();
      }
    }
    this.busy--;
    this.#onChange();
  }

  /** @param {Lease} lease Returns when the handler is free again. */
  async #run(lease) {
    // After a lost reply, a slow claim or a blocked event loop, another worker may have the job by now.
    if (lease.msUntilHeartbeat() <= 0) await lease.renew();
    if (this.#context.stage() !== "serving" || lease.isLost) {
      this.#finish(lease, RELEASE);
      return;
    }
    const startedAt = performance.now();
    this.#lastStartAt = startedAt;
    const { promise: handlerIsFree, resolve: freeHandler } = /** @type {PromiseWithResolvers<void>} */ (Promise.withResolvers());
    const attempt = new Attempt(lease, this.#context, () => {
      if (this.#alone === lease) this.#alone = undefined;
      freeHandler();
    });
    const ended = attempt.run().then((outcome) => {
      this.#attempts.delete(attempt);
      this.#finish(lease, outcome);
      freeHandler();
    });
    this.#attempts.set(attempt, ended);
    if (this.#context.stage() !== "serving") attempt.startShutdown(); // The handler itself has started it.
    await handlerIsFree;
    this.#policy.recordFinished(performance.now() - startedAt);
  }

  /** @type {(lease: Lease, outcome: Outcome | undefined) => Promise<void>} */
  async #finish(lease, outcome) {
    this.#unsent++;
    await lease.end(outcome);
    this.#unsent--;
    this.#leases.delete(lease);
    if (this.#alone === lease) this.#alone = undefined;
    this.#onChange(lease.job);
  }

  #takeWaiting() {
    // A synchronous handler can have kept the timer from firing.
    if (this.#waiting.length > 0 && performance.now() >= this.#policy.staleAt(this.#waiting[0])) this.#releaseWaiting();
    return this.#waiting.shift();
  }

  /** Releases the prefetched jobs once they wait behind slow ones, because another worker may be idle. */
  #watchWaiting() {
    clearTimeout(this.#staleTimer);
    const [oldest] = this.#waiting;
    if (!oldest) return;
    const overdueAt = this.#policy.overdueAt(Math.max(this.#lastStartAt, oldest.receivedAt));
    const remainingMs = Math.min(overdueAt, this.#policy.staleAt(oldest)) - performance.now();
    if (remainingMs > 0) this.#staleTimer = setTimeout(() => this.#watchWaiting(), Math.ceil(remainingMs));
    else this.#releaseWaiting();
  }

  #releaseWaiting() {
    clearTimeout(this.#staleTimer);
    this.#policy.restart();
    for (const lease of this.#waiting.splice(0)) this.#finish(lease, RELEASE);
  }
}
