// Runs the handler for one claim, stops it when necessary, and decides the job's outcome.

import { Decline, describe, Fail, Retry, Snooze, shorten, toText } from "../common/errors.mjs";
import { thisProcess } from "../worker/process.mjs";
import { declineOrRetry } from "./decline.mjs";
import { Job } from "./job.mjs";
import { JobCalls } from "./job-calls.mjs";

/** @import { Outcome } from "../database/database.mjs" */
/**
 * An attempt moves only down this list, and can skip states.
 * - running: `job.signal` has not aborted.
 * - aborted: it has, and the handler has CLEANUP_MS to react. A job with a serial key stays here until its handler ends.
 * - overdue: the handler has outlasted that time. It keeps its job, but other jobs no longer wait for it.
 * - abandoned: the handler runs on without its job.
 * - ended: the outcome is decided.
 * @typedef {"running" | "aborted" | "overdue" | "abandoned" | "ended"} State
 */

const CLEANUP_MS = 2000; // How long a handler has to react to `job.signal`.
const OVERDUE_MS = 300_000; // How long it then keeps its job, so that no retry runs beside it.
const EXIT_S = 10; // The time for this process to exit, before a job whose handler it has given up starts elsewhere.
const HALF_DONE = "the handler was stopped at shutdown; its work may be half done, and max_attempts=1 keeps it from starting again";
const NOT_COMMITTED = "the handler called job.ack, but its transaction did not commit";

/** @type {Outcome} */
const ACK = { outcome: "ack" };

export class Attempt {
  #lease;
  #context;
  #calls;
  #job;
  /** @type {State} */
  #state = "running";
  #aborted = new AbortController(); // `job.signal`
  #interrupted = new AbortController(); // The handler's second argument.
  /** @type {NodeJS.Timeout | undefined} The next step: the time limit, the end of the cleanup, or giving up. */
  #timer;
  #startedAt = performance.now();
  #giveUp = () => {};
  #onOverdue;

  /**
   * @param {import("../worker/lease.mjs").Lease} lease
   * @param {import("../worker/worker.mjs").Context} context
   * @param {() => void} onOverdue Called if the handler ignores `job.signal`, so that other jobs need not wait for it.
   */
  constructor(lease, context, onOverdue) {
    this.#lease = lease;
    this.#context = context;
    this.#onOverdue = onOverdue;
    this.#calls = new JobCalls(lease, context, this.#aborted.signal);
    this.#job = new Job(lease.job, this.#calls, this.#aborted.signal);
  }

  /** @returns {Promise<Outcome | undefined>} What to tell the database, if anything. */
  async run() {
    const { timeoutMs } = this.#context.settings;
    const timeOut = () => this.#abort(new DOMException(`the handler ran for more than ${timeoutMs} ms`, "TimeoutError"));
    if (timeoutMs < Infinity) this.#timer = setTimeout(timeOut, timeoutMs);
    this.#lease.startHeartbeats(() => this.#abort());
    let outcome = ACK;
    let thrown;
    try {
      await this.#waitForHandler();
    } catch (error) {
      thrown = error;
      outcome = this.#outcomeOf(error);
    }
    const wasAbandoned = this.#state === "abandoned";
    this.#state = "ended";
    clearTimeout(this.#timer);
    this.#calls.close();
    const tookMs = performance.now() - this.#startedAt;
    if (outcome === ACK && this.#calls.hasTriedAck) return this.#retryUnlessCommitted(tookMs);
    this.#record(outcome, tookMs, thrown);
    if (!this.#lease.isLost) return outcome;
    // Any outcome frees the key or slot that a cancelled job keeps, which must wait until the process has ended this handler.
    if (wasAbandoned && this.#context.stage() === "aborting") return undefined;
    return outcome.outcome === "release" ? { outcome: "retry" } : outcome; // A release would give back the attempt of a lapsed claim.
  }

  startShutdown() {
    this.#interrupted.abort();
  }

  endGracePeriod() {
    if (this.#state === "overdue") this.#giveUp();
    else this.#abort();
  }

  /** Settles like the handler, or rejects with the signal's reason when the handler is given up. */
  #waitForHandler() {
    const { promise, resolve, reject } = Promise.withResolvers();
    const handler = this.#callHandler();
    handler.then(resolve, reject);
    this.#giveUp = () => {
      this.#log("the handler ignores job.signal; giving it up");
      this.#state = "abandoned";
      thisProcess.abandon(handler, this.#context.log);
      reject(this.#aborted.signal.reason);
    };
    return promise;
  }

  async #callHandler() {
    try {
      await this.#context.handle(this.#job, this.#interrupted.signal);
    } catch (error) {
      await this.#calls.finish().catch(() => {}); // The handler's own error comes first.
      throw this.#withoutDisposalErrors(error);
    }
    if (this.#calls.hasPending()) await this.#calls.finish();
  }

  /** @type {(error: unknown) => unknown} If a block with `using` throws and its disposal fails too, the first error decides the outcome. */
  #withoutDisposalErrors(error) {
    if (!(error instanceof SuppressedError)) return error;
    this.#log(`a disposal failed after an earlier error: ${describe(error.error)}`);
    return this.#withoutDisposalErrors(error.suppressed);
  }

  /** @param {Error} [reason] By default an AbortError. */
  #abort(reason) {
    if (this.#state !== "running") return;
    this.#state = "aborted";
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.#endCleanup(), CLEANUP_MS);
    this.#aborted.abort(reason);
    this.#interrupted.abort(reason);
  }

  #endCleanup() {
    if (this.#lease.job.serial_key !== null) {
      // If the job ended, the next job of its key could run beside this handler.
      this.#log("the handler ignores job.signal; waiting, because the job has a serial_key");
    } else if (this.#context.stage() === "aborting") {
      this.#giveUp();
    } else {
      this.#log(`the handler ignores job.signal; waiting for up to ${OVERDUE_MS / 1000} s more`);
      this.#state = "overdue";
      this.#timer = setTimeout(this.#giveUp, OVERDUE_MS);
      this.#onOverdue();
    }
  }

  /** @type {(error: any) => Outcome} */
  #outcomeOf(error) {
    if (error instanceof Snooze) return { outcome: "release", delay_s: error.seconds };
    if (error instanceof Decline) return declineOrRetry(toText(shorten(error.message)), this.#lease.job);
    if (error instanceof Fail) return { outcome: "fail", error: describe(error) };
    if (error instanceof Retry) return { outcome: "retry", error: describe(error), delay_s: error.delay_s };
    const { reason } = this.#aborted.signal;
    const isAbort = this.#interrupted.signal.aborted && error instanceof Error && (error === reason || error.name === "AbortError");
    if (reason?.name === "TimeoutError") {
      // An overdue handler may never have noticed its time limit, and then its own error counts.
      return { outcome: "retry", error: this.#state === "overdue" && !isAbort ? describe(error) : toText(reason) };
    }
    if (!isAbort && this.#context.stage() === "serving") return { outcome: "retry", error: describe(error) };
    // A shutdown can cause any error: libraries have their own for an abort, pools close, and systemd ends child processes.
    if (this.#job.max_attempts === 1 && !this.#lease.isLost) {
      return { outcome: "fail", error: `${HALF_DONE}\nCaused by: ${describe(error)}` };
    }
    if (!isAbort) this.#log(`released after an error during the shutdown: ${describe(error)}`);
    return { outcome: "release", delay_s: this.#state === "abandoned" ? EXIT_S : undefined };
  }

  /** @type {(tookMs: number) => Outcome} The database refuses this outcome if the handler's own ack has committed. */
  #retryUnlessCommitted(tookMs) {
    /** @type {Outcome} */
    const retry = { outcome: "retry", error: NOT_COMMITTED };
    /** @param {boolean} isAccepted */
    const onAnswer = (isAccepted) => (isAccepted ? this.#record(retry, tookMs, new Error(NOT_COMMITTED)) : this.#record(ACK, tookMs));
    return { ...retry, onAnswer };
  }

  /** @type {(outcome: Outcome, tookMs: number, thrown?: unknown) => void} */
  #record({ outcome, error }, tookMs, thrown) {
    if (outcome === "release") return;
    if (outcome === "decline") {
      this.#log(`declined: ${error}`);
      return;
    }
    const counted = outcome === "retry" && this.#job.isLastAttempt ? "fail" : outcome;
    if (outcome !== "ack") {
      const { job_id, attempt, counted_attempt, queue } = this.#lease.job;
      if (counted !== "fail" || this.#lease.isLost) this.#log(`attempt ${attempt} failed: ${error}`);
      else this.#context.log.error(`job ${job_id}: failed permanently after attempt ${counted_attempt}: ${error}`, queue);
      this.#context.log.callOnError(thrown, this.#job);
    }
    const waitedMs = Math.max(0, this.#lease.job.waited_s * 1000) + (this.#startedAt - this.#lease.receivedAt);
    this.#context.statistics.record(this.#job.task ?? "", counted, Math.round(tookMs), Math.round(waitedMs));
  }

  /** @param {string} text */
  #log(text) {
    this.#context.log.warn(`job ${this.#lease.job.job_id}: ${text}`, this.#lease.job.queue);
  }
}
