// The claim on one job: its heartbeats, its outcome, and whether the worker still has it.

import { summarize } from "../common/errors.mjs";

/** @import { ClaimedJob, Outcome } from "../database/database.mjs" */

const MAX_HEARTBEAT_MS = 10_000; // A heartbeat also detects that the job was cancelled.
export const LAST_RETRIES_MS = 5000; // How long a call is repeated after a shutdown's grace period.

/** @type {Outcome} */
const HEARTBEAT = { outcome: "heartbeat" };

export class Lease {
  receivedAt = performance.now();
  isLost = false;
  /** Whether the handler has acked the job in its own transaction. A refusal then only shows that this has committed. */
  isAcked = false;
  #context;
  #renewedAt;
  #givesUpAt = Infinity;
  #hasEnded = false;
  #onLost = () => {};
  /** @type {NodeJS.Timeout | undefined} */
  #timer;
  /** @type {Promise<void> | undefined} */
  #lastHeartbeat;

  /**
   * @param {ClaimedJob} job
   * @param {number} requestedAt When the worker sent the claim. The lease began no earlier.
   * @param {import("./worker.mjs").Context} context
   */
  constructor(job, requestedAt, context) {
    this.job = job;
    this.claim = { queue: job.queue, job_id: job.job_id, attempt: job.attempt };
    this.#renewedAt = requestedAt;
    this.#context = context;
    if (context.stage() === "aborting") this.endGracePeriod(); // The claim's reply came after the grace period.
  }

  /** The time until the next heartbeat. If it is not positive, the claim may already have been lost. */
  msUntilHeartbeat() {
    return this.#renewedAt + this.#intervalMs() - performance.now();
  }

  /** Whether a call that has failed is still worth repeating. */
  mayRetry() {
    return performance.now() < this.#renewedAt + this.job.timeout_s * 1000 && !this.isOutOfTime();
  }

  /** Whether a shutdown can no longer wait for this job. */
  isOutOfTime() {
    return performance.now() >= this.#givesUpAt;
  }

  endGracePeriod() {
    this.#givesUpAt = performance.now() + LAST_RETRIES_MS;
  }

  /**
   * Heartbeats continue after the claim is lost, because a cancelled job keeps its serial key and its limit's slot only that way.
   * @param {() => void} onLost
   */
  startHeartbeats(onLost) {
    this.#onLost = onLost;
    const beat = async () => {
      this.#lastHeartbeat = this.renew();
      await this.#lastHeartbeat;
      if (!this.#hasEnded) this.#timer = setTimeout(beat, this.#intervalMs());
    };
    this.#timer = setTimeout(beat, Math.max(1, Math.round(this.msUntilHeartbeat())));
  }

  async renew() {
    const sentAt = performance.now();
    if (await this.#send(this.#context.heartbeats, HEARTBEAT)) this.#renewedAt = sentAt;
  }

  /** @param {Outcome | undefined} outcome It is also sent for a lost claim, where it frees that key or slot. */
  async end(outcome) {
    this.#hasEnded = true;
    clearTimeout(this.#timer);
    if (this.#lastHeartbeat) await this.#lastHeartbeat; // A heartbeat that arrived after the ack would look like a lost claim.
    if (outcome) await this.#send(this.#context.outcomes, outcome);
  }

  /** @param {string} why */
  lose(why) {
    if (this.isLost) return;
    this.isLost = true;
    this.#context.log.error(`job ${this.job.job_id}: ${why}`, this.job.queue);
    this.#onLost();
  }

  #intervalMs() {
    return Math.min((this.job.timeout_s * 1000) / 3, MAX_HEARTBEAT_MS);
  }

  /** @type {(completer: import("./completer.mjs").Completer, outcome: Outcome) => Promise<boolean>} Returns whether it was answered. */
  async #send(completer, outcome) {
    try {
      const isAccepted = await completer.send(this, outcome);
      outcome.onAnswer?.(isAccepted);
      if (!isAccepted && !this.isAcked) this.lose(`${outcome.outcome} refused, the claim is no longer valid`);
      return true;
    } catch (error) {
      this.lose(`${outcome.outcome} failed, giving up the claim: ${summarize(error)}`);
      this.#context.log.callOnError(error);
      return false;
    }
  }
}
